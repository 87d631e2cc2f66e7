/* Preloaded into a process, it gives that process a system clock, a name server and a disk of its own.
 *
 * TEST_CLOCK  a file with the seconds by which the clock is ahead
 * TEST_NAMES  a directory with a file for each name that ends in ".test", which holds its address
 * TEST_STALL  a file that makes syncs wait as long as it exists
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static int read_text(const char *path, char *text, size_t size) {
    int file = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0) return 0;
    ssize_t length = read(file, text, size - 1);
    close(file);
    text[length > 0 ? length : 0] = 0;
    return length > 0;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*next)(clockid_t, struct timespec *);
    if (!next) next = dlsym(RTLD_NEXT, "clock_gettime");
    int result = next(clock, time);
    char seconds[32];
    if (result == 0 && clock == CLOCK_REALTIME && read_text(getenv("TEST_CLOCK"), seconds, sizeof seconds))
        time->tv_sec += atol(seconds);
    return result;
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    int (*next)(const char *, const char *, const struct addrinfo *, struct addrinfo **) = dlsym(RTLD_NEXT, "getaddrinfo");
    if (!name || !strstr(name, ".test")) return next(name, service, hints, found);
    char path[1024], address[64];
    snprintf(path, sizeof path, "%s/%s", getenv("TEST_NAMES"), name);
    return read_text(path, address, sizeof address) ? next(address, service, hints, found) : EAI_AGAIN;
}

static int sync_by(const char *function, int file) {
    const char *stall = getenv("TEST_STALL");
    while (stall && access(stall, F_OK) == 0) usleep(10000);
    return ((int (*)(int))dlsym(RTLD_NEXT, function))(file);
}

int fsync(int file) { return sync_by("fsync", file); }

int fdatasync(int file) { return sync_by("fdatasync", file); }
