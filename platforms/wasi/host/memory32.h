/* How a 32-bit program reaches the guest's memory. The building puts this into wasm2c's header, after its own macros.

   64-bit programs reserve all that an address can reach and let the processor notice what is beyond the memory. There is no
   room for that here, so every address is compared. The compiler makes a single comparison of it because both numbers are
   constants, and no register is needed for the place. wasm2c's own check took two loads and a 64-bit comparison. */
#if UINTPTR_MAX == 0xffffffff

/* Room that is free in every process: the program and its heap end below it. All else is at the top, or begins at 0x40000000
   (Linux with an unlimited stack, qemu), or just below that (the first stack under Wine). */
#define MEMORY32_PLACE 0x06000000u
#define MEMORY32_SIZE 0x38000000u

#undef MEM_ADDR_MEMOP
#define MEM_ADDR_MEMOP(memory, address, size) ((uint8_t *)(MEMORY32_PLACE + (uint32_t)(address)))

/* What is reserved and not yet the guest's faults. A trap is an instruction that faults, too: no call, no text. */
#undef MEMCHECK_DEFAULT32
#define MEMCHECK_DEFAULT32(memory, local_size, address, type) \
  if (UNLIKELY((address) > (uint64_t)MEMORY32_SIZE - sizeof(type))) __builtin_trap();

#endif
