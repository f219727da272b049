/* The translated module as the host sees it. Only this file knows what wasm2c writes; it also gives the module
   what wasm2c's own runtime would: memory, the table of functions, and the way out of a trap. */
#include "py.h"

#include "memory32.h"

/* The host's side, in Zig. */
uint8_t *host_reserve(size_t place, size_t size);
bool host_commit(uint64_t from, uint64_t bytes);
void *host_table(size_t bytes);
void host_refused(void);
WASM_RT_NO_RETURN void host_trap(int reason);

/* PYMW_MODULE: the SHA-256 of the module, in hexadecimal digits. */
const char module_hash[] = PYMW_MODULE;
uint64_t module_page_limit;

/* Not static: the module's own functions know its address where registers are few. */
w2c_py pymw_program;

static uint8_t *place;

/* Comes first of all: what else the process needs could take the place. */
void module_reserve(void) {
#ifdef MEMORY32_PLACE
  uint64_t most = MEMORY32_SIZE / WASM_DEFAULT_PAGE_SIZE;
  if (module_page_limit > most) module_page_limit = most;
  place = host_reserve(MEMORY32_PLACE, MEMORY32_SIZE);
#else
  /* As far as an address and an offset can reach: the processor notices what is beyond the memory. */
  place = host_reserve(0, (size_t)8 << 30);
#endif
}

void module_create(void) { wasm2c_py_instantiate(&pymw_program, NULL); }
void module_initialize(void) { w2c_py_0x5Finitialize(&pymw_program); }
uint32_t module_stop_address(void) { return w2c_py_pymw_stop_address(&pymw_program); }
uint32_t module_start(void) { return w2c_py_pymw_start(&pymw_program); }
uint32_t module_go(void) { return w2c_py_pymw_go(&pymw_program); }
uint32_t *module_stack_pointer(void) { return w2c_py_0x5F_stack_pointer(&pymw_program); }
uint64_t module_pages(void) { return pymw_program.w2c_memory.pages; }
bool module_grow(uint64_t pages) { return wasm_rt_grow_memory(&pymw_program.w2c_memory, pages) != UINT64_MAX; }

void wasm_rt_trap(wasm_rt_trap_t reason) { host_trap(reason); }
bool wasm_rt_is_initialized(void) { return true; }

void wasm_rt_allocate_memory(wasm_rt_memory_t *memory, uint64_t pages, uint64_t most, bool is64, uint32_t page_size) {
  memory->data = place;
  memory->page_size = page_size;
  memory->max_pages = most;
  memory->is64 = is64;
  memory->pages = memory->size = 0;
  if (wasm_rt_grow_memory(memory, pages) == UINT64_MAX) host_trap(WASM_RT_TRAP_NONE);
}

uint64_t wasm_rt_grow_memory(wasm_rt_memory_t *memory, uint64_t pages) {
  uint64_t before = memory->pages;
  uint64_t most = memory->max_pages < module_page_limit ? memory->max_pages : module_page_limit;
  if (before > most || pages > most - before || !host_commit(memory->size, pages * memory->page_size)) {
    host_refused();
    return UINT64_MAX;
  }
  memory->pages += pages;
  memory->size = memory->pages * memory->page_size;
  return before;
}

void wasm_rt_free_memory(wasm_rt_memory_t *memory) { (void)memory; }

void wasm_rt_allocate_funcref_table(wasm_rt_funcref_table_t *table, uint32_t elements, uint32_t most) {
  /* The table is filled once and then only read. */
  table->data = host_table((size_t)elements * sizeof *table->data);
  table->size = elements;
  table->max_size = most;
}

void wasm_rt_free_funcref_table(wasm_rt_funcref_table_t *table) { (void)table; }
