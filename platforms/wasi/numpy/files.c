/* Gives numpy's tofile and fromfile a stream over a descriptor that stays open when the stream is closed.
   Elsewhere numpy duplicates the descriptor, which WASI cannot. */
#define _GNU_SOURCE
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

static ssize_t read_some(void *fd, char *buffer, size_t size) { return read((int)(intptr_t)fd, buffer, size); }

static ssize_t write_some(void *fd, const char *buffer, size_t size) {
    return write((int)(intptr_t)fd, buffer, size);
}

static int seek_to(void *fd, off_t *offset, int whence) {
    *offset = lseek((int)(intptr_t)fd, *offset, whence);
    return *offset < 0 ? -1 : 0;
}

FILE *pymw_open_descriptor(int fd, const char *mode) {
    cookie_io_functions_t functions = {read_some, write_some, seek_to, NULL};
    return fopencookie((void *)(intptr_t)fd, mode, functions);
}
