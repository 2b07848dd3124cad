/* Shifts the wall clock, and blocks threads or writes to standard error, in a running process.

   PARTIAL_FAULTS_CONTROL names a file with a `struct control`, which partial.py changes. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* `hits` counts the calls that a nonzero `value` has affected. */
struct knob { _Atomic int64_t value, hits; };
struct control { struct knob clock_offset_s, threads_blocked, stderr_blocked; };

static struct control no_faults, *control = &no_faults;
static int (*real_clock_gettime)(clockid_t, struct timespec *);

static void wait_while(struct knob *knob) {
    int saved = errno;
    if (knob->value) knob->hits++;
    while (knob->value) usleep(10000);
    errno = saved;
}

static void block_thread(int number) { wait_while(&control->threads_blocked); }

__attribute__((constructor)) static void start(void) {
    const char *path = getenv("PARTIAL_FAULTS_CONTROL");
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    if (path == NULL) return;
    int file = open(path, O_RDWR | O_CLOEXEC);
    control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (control == MAP_FAILED) abort();
    close(file);
    sigaction(SIGUSR2, &(struct sigaction){.sa_handler = block_thread, .sa_flags = SA_RESTART}, NULL);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = real_clock_gettime ? real_clock_gettime(clock, time) : syscall(SYS_clock_gettime, clock, time);
    if (clock == CLOCK_REALTIME && control->clock_offset_s.value) {
        time->tv_sec += control->clock_offset_s.value;
        control->clock_offset_s.hits++;
    }
    return result;
}

/* The deadline is on the shifted clock, and the kernel's is not. Python's locks use this if built for an old glibc. */
int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    struct timespec real = {deadline->tv_sec - control->clock_offset_s.value, deadline->tv_nsec};
    int (*real_sem_timedwait)(sem_t *, const struct timespec *) = dlsym(RTLD_NEXT, "sem_timedwait");
    return real_sem_timedwait(semaphore, &real);
}

ssize_t write(int fd, const void *bytes, size_t count) {
    if (fd == STDERR_FILENO) wait_while(&control->stderr_blocked);
    return syscall(SYS_write, fd, bytes, count);
}
