/* Maps the file that the process shares with Groundhog, and manages the entries in it. */
#include "../preload.h"
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

struct shared *shared;

/*
 * Makes a system call on x86-64 or AArch64 without the C library. Returns the result or a negated error
 * number.
 */
long raw_syscall(long number, long a, long b, long c, long d, long e, long f) {
#if defined(__x86_64__)
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;
    long result;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return result;
#else
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    register long x4 __asm__("x4") = e;
    register long x5 __asm__("x5") = f;
    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5) : "memory");
    return x0;
#endif
}

/* Converts the kernel's result, in which -4095 to -1 are errors, to the C library's convention. */
long with_errno(long result) {
    if (result < 0 && result > -4096) {
        errno = (int)-result;
        return -1;
    }
    return result;
}

/* Before glibc 2.36, dlsym() returns the obsolete versions of these functions. */
void *find_next(const char *name) {
    void *function = NULL;
    if (strcmp(name, "pthread_cond_timedwait") == 0) {
        function = dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2");
    } else if (strncmp(name, "timer_", strlen("timer_")) == 0) {
        function = dlvsym(RTLD_NEXT, name, "GLIBC_2.3.3");
    }
    return function ? function : dlsym(RTLD_NEXT, name);
}

/* Maps the file at the first call. Returns false if this process has no simulated clocks. */
bool is_simulated(void) {
    if (shared) {
        return true;
    }
    const char *path = getenv("GROUNDHOG_CLOCK");
    if (!path) {
        return false;
    }
    long descriptor = raw_syscall(SYS_openat, AT_FDCWD, (long)path, O_RDWR | O_CLOEXEC, 0, 0, 0);
    long address = raw_syscall(SYS_mmap, 0, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    raw_syscall(SYS_close, descriptor, 0, 0, 0, 0, 0);
    if (address < 0) {
        return false;
    }
    shared = (struct shared *)address;
    return true;
}

static bool has_ended(int64_t owner) { return raw_syscall(SYS_sched_getscheduler, owner, 0, 0, 0, 0, 0) == -ESRCH; }

/* A thread or a process can end without releasing its entries. */
static void release_abandoned_entries(void) {
    for (int64_t index = 0; index < shared->used; index++) {
        struct entry *entry = &shared->entries[index];
        int64_t owner = entry->owner;
        /* Another process may be doing the same, so take the entry first. An owner of -1 is nobody. */
        if (owner > 0 && has_ended(owner) && __sync_bool_compare_and_swap(&entry->owner, owner, -1)) {
            release(entry);
        }
    }
}

/* Returns NULL if no entry is free. */
static struct entry *try_claim(enum kind kind, int64_t owner, int64_t handle) {
    for (int64_t index = 0; index < ENTRY_COUNT; index++) {
        struct entry *entry = &shared->entries[index];
        if (entry->owner == 0 && __sync_bool_compare_and_swap(&entry->owner, 0, owner)) {
            entry->deadline = NEVER;
            entry->interval_ns = 0;
            entry->overruns = 0;
            entry->kind = kind;
            entry->handle = handle;
            for (int64_t used; (used = shared->used) <= index;) {
                __sync_bool_compare_and_swap(&shared->used, used, index + 1);
            }
            return entry;
        }
    }
    return NULL;
}

/* Takes a free entry. It has no deadline yet. */
struct entry *claim(enum kind kind, int64_t owner, int64_t handle) {
    struct entry *entry = try_claim(kind, owner, handle);
    if (!entry) {
        release_abandoned_entries();
        entry = try_claim(kind, owner, handle);
    }
    if (entry) {
        return entry;
    }
    static const char message[] = "groundhog: too many processes, timers and waits for the simulated clock; try --real-clock\n";
    raw_syscall(SYS_write, STDERR_FILENO, (long)message, sizeof message - 1, 0, 0, 0);
    abort();
}

void release(struct entry *entry) {
    entry->deadline = NEVER;
    entry->kind = 0;
    entry->owner = 0;
}

/*
 * Reports that this process reads the simulated clocks. The inode tells Groundhog if it later executes a
 * program that ignores the library.
 */
static void shake_hands(void) {
    release_abandoned_entries();
    struct stat executable;
    if (stat("/proc/self/exe", &executable) == 0) {
        claim(HANDSHAKE, getpid(), (int64_t)executable.st_ino);
    }
}

/* Runs before the program can start threads or overwrite its environment. */
__attribute__((constructor)) static void load(void) {
    if (!is_simulated()) {
        return;
    }
    /* This call is resolved like the program's own, so it shows whether another library comes first. */
    struct timespec seen = {0};
    clock_gettime(CLOCK_MONOTONIC, &seen);
    if (llabs(to_ns(&seen) - shared->readings[0].monotonic_ns) < 3600 * NS_PER_S) {
        shake_hands();
        pthread_atfork(NULL, NULL, shake_hands);
    }
}
