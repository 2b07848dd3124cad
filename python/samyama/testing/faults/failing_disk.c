/* Makes disk calls fail on demand. The library is preloaded into a node and replaces functions of the C library.

   FAILING_DISK_BELOW   only files below this directory count
   FAILING_DISK_CONTROL a file that names the call to fail: "CALL ERRNO", for example "fdatasync 5"
   FAILING_DISK_REPORT  a file; a line "CALL DESCRIPTOR" for every call that failed

   CALL is fdatasync, fsync or pwrite. Once the file exists, all such calls fail, as on a dead disk.
   With "CALL -MILLISECONDS" they succeed, after this delay or when the file is removed. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int is_below(int fd) {
    char link[64], path[4096];
    const char *below = getenv("FAILING_DISK_BELOW");
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 2);
    if (below == NULL || length < 0) return 0;
    strcpy(path + length, "/");
    return strncmp(path, below, strlen(below)) == 0;
}

/* Returns the error with which the call must fail, or 0 if it must not fail. */
static int ordered(const char *call, int fd) {
    char text[64], wanted[32];
    const char *control = getenv("FAILING_DISK_CONTROL"), *report = getenv("FAILING_DISK_REPORT");
    int number = 0;
    if (control == NULL || !is_below(fd)) return 0;
    int file = open(control, O_RDONLY | O_CLOEXEC);
    if (file < 0) return 0;
    ssize_t length = read(file, text, sizeof text - 1);
    close(file);
    text[length < 0 ? 0 : length] = 0;
    if (sscanf(text, "%31s %d", wanted, &number) != 2 || strcmp(wanted, call) != 0) return 0;
    if (number < 0) {
        for (; number < 0 && access(control, F_OK) == 0; number += 10) usleep(10000);
        return 0;
    }
    if (report != NULL && (file = open(report, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)) >= 0) {
        int written = snprintf(text, sizeof text, "%s %d\n", call, fd);
        if (write(file, text, written) < 0) abort();
        close(file);
    }
    return number;
}

#define REAL(name, type) ((type)dlsym(RTLD_NEXT, name))

int fdatasync(int fd) {
    int error = ordered("fdatasync", fd);
    if (error) { errno = error; return -1; }
    return REAL("fdatasync", int (*)(int))(fd);
}

int fsync(int fd) {
    int error = ordered("fsync", fd);
    if (error) { errno = error; return -1; }
    return REAL("fsync", int (*)(int))(fd);
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t offset) {
    int error = ordered("pwrite", fd);
    if (error) { errno = error; return -1; }
    return REAL("pwrite64", ssize_t (*)(int, const void *, size_t, off64_t))(fd, bytes, count, offset);
}

ssize_t pwrite(int fd, const void *bytes, size_t count, off_t offset) {
    return pwrite64(fd, bytes, count, offset);
}
