/* What the C library does not do, or not well, where programs expect it. All files get a quicker strchr and memchr.
   Those that include this last get, too:

   - the root with the task's folders, which the host does not have
   - times() in the unit that sysconf(_SC_CLK_TCK) tells: the C library counts nanoseconds
   - log2() and log10() with all their digits below 2**-1022: Zig's lose half of such a number */
#ifndef PYMW_SYSTEM_H
#define PYMW_SYSTEM_H

#include <dirent.h>
#include <fcntl.h>
#include <math.h>
#include <sys/stat.h>
#include <sys/times.h>
#include <unistd.h>

int pymw_open(const char *path, int flags, ...);
int pymw_stat(const char *path, struct stat *status);
int pymw_lstat(const char *path, struct stat *status);
DIR *pymw_opendir(const char *path);
struct dirent *pymw_readdir(DIR *folder);
int pymw_closedir(DIR *folder);
clock_t pymw_times(struct tms *process);
double pymw_log2(double x);
double pymw_log10(double x);

/* Only calls are replaced: `struct stat` stays as it is. */
#define open(...) pymw_open(__VA_ARGS__)
#define stat(path, status) pymw_stat(path, status)
#define lstat(path, status) pymw_lstat(path, status)
#define opendir(path) pymw_opendir(path)
#define readdir(folder) pymw_readdir(folder)
#define closedir(folder) pymw_closedir(folder)
#define times(process) pymw_times(process)
#define log2(x) pymw_log2(x)
#define log10(x) pymw_log10(x)

#endif
