/* See system.h. */
#define _WASI_EMULATED_PROCESS_CLOCKS /* for times() */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/times.h>
#include <unistd.h>
#include <wasi/api.h>

/* The root has the task's folders. The host does not have it. */
static int is_root(const char *path) { return path[0] != '\0' && path[strspn(path, "/")] == '\0'; }

int pymw_open(const char *path, int flags, ...) {
    va_list more;
    va_start(more, flags);
    int mode = flags & O_CREAT ? va_arg(more, int) : 0;
    va_end(more);
    if (flags & O_CREAT && *path != '\0' && path[strlen(path) - 1] == '/') { /* which the host would ignore */
        errno = EISDIR;
        return -1;
    }
    return open(path, flags, mode);
}

int pymw_stat(const char *path, struct stat *status) {
    if (!is_root(path)) {
        return stat(path, status);
    }
    *status = (struct stat){.st_mode = S_IFDIR | 0555, .st_nlink = 1, .st_blksize = 4096};
    return 0;
}

int pymw_lstat(const char *path, struct stat *status) {
    return is_root(path) ? pymw_stat(path, status) : lstat(path, status);
}

/* The root while it is read. The host's folders have the descriptors from 3 on, and names such as "/task". Its address,
   which is even, becomes odd: so it differs from those of the C library's folders. */
typedef struct {
    int next;
    _Alignas(struct dirent) char entry[sizeof(struct dirent) + NAME_MAX + 1];
} Root;

static Root *root_of(DIR *folder) { return (uintptr_t)folder & 1 ? (Root *)((uintptr_t)folder - 1) : NULL; }

DIR *pymw_opendir(const char *path) {
    if (!is_root(path)) {
        return opendir(path);
    }
    Root *root = calloc(1, sizeof *root);
    if (root == NULL) {
        return NULL;
    }
    root->next = 3;
    return (DIR *)((uintptr_t)root + 1);
}

struct dirent *pymw_readdir(DIR *folder) {
    Root *root = root_of(folder);
    if (root == NULL) {
        return readdir(folder);
    }
    __wasi_prestat_t found;
    if (__wasi_fd_prestat_get(root->next, &found) != 0 || found.u.dir.pr_name_len > NAME_MAX) {
        return NULL;
    }
    char name[NAME_MAX + 1] = "";
    __wasi_fd_prestat_dir_name(root->next++, (uint8_t *)name, found.u.dir.pr_name_len);
    struct dirent *entry = (struct dirent *)root->entry;
    entry->d_type = DT_DIR;
    strcpy(entry->d_name, name + strspn(name, "/"));
    return entry;
}

int pymw_closedir(DIR *folder) {
    Root *root = root_of(folder);
    if (root == NULL) {
        return closedir(folder);
    }
    free(root);
    return 0;
}

#define NANOSECONDS 10000000 /* in a hundredth of a second */

clock_t pymw_times(struct tms *process) {
    clock_t now = times(process);
    process->tms_utime /= NANOSECONDS;
    process->tms_stime /= NANOSECONDS;
    return now / NANOSECONDS;
}

#define SMALLEST 0x1p-1022 /* of the numbers in the usual form */

double pymw_log2(double x) { return x > 0 && x < SMALLEST ? log2(x * 0x1p54) - 54 : log2(x); }

double pymw_log10(double x) {
    return x > 0 && x < SMALLEST ? log10(x * 0x1p54) - 0x1.041704c068eefp+4 /* log10(2**54) */ : log10(x);
}

/* Zig's reads the whole text before it looks for the character. Python's parser asks for the end of each line so. */
char *strchr(const char *text, int character) {
    for (; *text != (char)character; text++) {
        if (*text == '\0') {
            return NULL;
        }
    }
    return (char *)text;
}

#define ONES 0x0101010101010101

/* Zig's looks at one byte after the other. Here eight are passed at once if a subtraction shows that none is it. */
void *memchr(const void *bytes, int byte, size_t size) {
    const unsigned char *place = bytes, *end = place + size;
    uint64_t wanted = ONES * (unsigned char)byte;
    for (; end - place >= 8; place += 8) {
        uint64_t others;
        memcpy(&others, place, sizeof others);
        others ^= wanted; /* 0 where it is the byte */
        if ((others - ONES) & ~others & ONES << 7) {
            break;
        }
    }
    for (; place < end; place++) {
        if (*place == (unsigned char)byte) {
            return (void *)place;
        }
    }
    return NULL;
}
