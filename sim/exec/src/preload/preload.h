/*
 * The library that makes a dynamically linked program live on the clocks of its simulated node.
 *
 * Groundhog writes both clocks to the file named by GROUNDHOG_CLOCK, which every process maps. The clocks do
 * not move in between. A timed wait enters its deadline in that file, and then blocks without a timeout.
 * Once the deadline has passed, Groundhog interrupts it with WAKE_SIGNAL. A thread that spins is made to wait
 * in the same way.
 *
 * Allocators read the clock and call syscall() while they start, before any constructor. Those paths must
 * therefore not allocate, which also rules out dlsym().
 */
#define _GNU_SOURCE
#undef _FORTIFY_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S INT64_C(1000000000)

/* Unlike the default model, this one does not allocate. */
#define THREAD_LOCAL static __thread __attribute__((tls_model("initial-exec")))

/* Linux never sends this signal, and programs do not use it. */
#define WAKE_SIGNAL SIGSTKFLT

/* Headers before glibc 2.35 lack this call. Its number is the same on every architecture. */
#define SYS_EPOLL_PWAIT2 441
int epoll_pwait2(int epoll, struct epoll_event *events, int count, const struct timespec *length, const sigset_t *mask);

/* The layout of the file. `clock/table.rs` has the same one. */

#define ENTRY_COUNT 4096

struct reading {
    int64_t wall_ns;
    int64_t monotonic_ns;
};

/* A time on one of the clocks in the file. 0 is never. */
struct deadline {
    int64_t ns;
    int64_t is_wall;
};

/* A SILENT_TIMER is a POSIX timer with SIGEV_NONE, which wakes nobody. */
enum kind { HANDSHAKE = 1, THREAD_WAIT, ALARM, DESCRIPTOR_TIMER, POSIX_TIMER, SILENT_TIMER };

struct entry {
    /* The waiting thread, or else the process. 0 if the entry is free. */
    _Atomic int64_t owner;
    int64_t kind;
    /* Identifies a timer. In a handshake, it is the inode of the executable. */
    int64_t handle;
    int64_t interval_ns;
    struct deadline deadline;
    /* Of a POSIX timer: its clock, its signal or 0, and the result of timer_getoverrun(). */
    int64_t clock;
    int64_t signal;
    int64_t overruns;
};

enum disk_call { FILE_WRITE = 1, FILE_FLUSH, DIRECTORY_FLUSH };

struct disk_errors {
    /* Set by Groundhog: the calls of this kind with numbers from `first` to before `end` fail, unless `error` is 0. */
    volatile int64_t call;
    volatile int64_t first;
    volatile int64_t end;
    volatile int64_t traces_flush;
    volatile int64_t error;
    /* Set by the library: the number of the next such call, and the failures with the latest one's path. */
    _Atomic int64_t calls;
    _Atomic int64_t failures;
    char path[64];
};

struct shared {
    /* The copies differ only while Groundhog is writing. */
    volatile struct reading readings[2];
    /* No entry from this index on has ever been used. */
    _Atomic int64_t used;
    _Atomic int64_t has_socket_timeouts;
    struct disk_errors disk_errors;
    struct entry entries[ENTRY_COUNT];
};

/* The memory that holds a copy of a write's data. It is all zeros if there is none. */
struct snapshot {
    long mapping;
    size_t size;
};

#define NEVER ((struct deadline){0})

/* The function that this library's `name` replaces. */
#define NEXT(name)                                                                                                     \
    ({                                                                                                                 \
        static __typeof__(name) *_Atomic next;                                                                         \
        if (!next) {                                                                                                   \
            next = (__typeof__(name) *)find_next(#name);                                                               \
        }                                                                                                              \
        next;                                                                                                          \
    })

#pragma GCC visibility push(hidden)

/* clock/shared.c */
extern struct shared *shared;
long raw_syscall(long number, long a, long b, long c, long d, long e, long f);
long with_errno(long result);
void *find_next(const char *name);
bool is_simulated(void);
struct entry *claim(enum kind kind, int64_t owner, int64_t handle);
void release(struct entry *entry);

/* clock/time.c */
bool is_replaced(clockid_t clock);
bool is_convertible(const struct timespec *time);
int64_t to_ns(const struct timespec *time);
struct timespec to_timespec(int64_t ns);
int64_t add_ns(int64_t first, int64_t second);
struct reading published(void);
struct deadline deadline_after(int64_t length_ns);
struct deadline deadline_at(clockid_t clock, const struct timespec *time);
int64_t ns_since(struct deadline deadline);
int64_t ns_until(struct deadline deadline);
bool has_passed(struct deadline deadline);

/* clock/spins.c */
void count_clock_read(void);
void count_poll(void);

/* clock/waits.c */
void listen_for_wakes(void);
void sleep_through_signals(int64_t length_ns);
long wait_for_futex(const long arguments[6]);

/* clock/timers.c */
bool fire_timers(void);

/* random/preload.c */
ssize_t fill_randomly(char *buffer, size_t length, unsigned flags);
bool is_seeded_device(int descriptor);

/* writes/snapshot.c */
const struct iovec *snapshot_parts(struct snapshot *snapshot, int descriptor, const struct iovec *parts, int count);
const void *snapshot_bytes(struct snapshot *snapshot, int descriptor, const void *bytes, size_t size);
void drop_snapshot(struct snapshot *snapshot);

#pragma GCC visibility pop
