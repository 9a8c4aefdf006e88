/* Ends the timed waits of threads when the simulated clock says so. */
#include "../preload.h"
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <threads.h>

#define NS_PER_MS INT64_C(1000000)

/* The deadline of this thread's wait. */
THREAD_LOCAL struct deadline own_deadline;

/*
 * The timeout that the real call gets, as a length or as a time: centuries, or 0 once the deadline has
 * passed. The C library's locks retry an interrupted wait themselves, and then read this again.
 */
THREAD_LOCAL struct timespec real_timeout;

/* Whether WAKE_SIGNAL has interrupted the call, which the program must not notice. */
THREAD_LOCAL volatile bool was_woken;

static void update_real_timeout(void) {
    real_timeout = (struct timespec){.tv_sec = has_passed(own_deadline) ? 0 : INT64_C(8000000000)};
}

static void on_wake(int signal) {
    (void)signal;
    int saved_errno = errno;
    bool has_run_handler = fire_timers();
    was_woken = !has_run_handler;
    update_real_timeout();
    errno = saved_errno;
}

/* Programs reset handlers and block all signals, so this is repeated before every wait. */
void listen_for_wakes(void) {
    struct sigaction action = {.sa_handler = on_wake, .sa_flags = SA_RESTART | SA_ONSTACK};
    sigaction(WAKE_SIGNAL, &action, NULL);
    uint64_t signals = UINT64_C(1) << (WAKE_SIGNAL - 1);
    raw_syscall(SYS_rt_sigprocmask, SIG_UNBLOCK, (long)&signals, 0, sizeof signals, 0, 0);
}

struct wait {
    struct entry *entry;
    /* A signal handler can wait inside another wait. */
    struct deadline outer;
};

static struct wait begin_wait(struct deadline deadline) {
    if (has_passed(deadline)) {
        count_poll();
    }
    struct wait wait = {.outer = own_deadline};
    own_deadline = deadline;
    update_real_timeout();
    if (!has_passed(deadline)) {
        listen_for_wakes();
    }
    if (ns_until(deadline) > 0) {
        wait.entry = claim(THREAD_WAIT, raw_syscall(SYS_gettid, 0, 0, 0, 0, 0, 0), 0);
        wait.entry->deadline = deadline;
    }
    return wait;
}

static void end_wait(struct wait wait) {
    if (wait.entry) {
        release(wait.entry);
    }
    own_deadline = wait.outer;
    update_real_timeout();
}

/* Evaluates `call`, which must use real_timeout, until it returns for another reason than WAKE_SIGNAL. */
#define UNTIL(deadline, call)                                                                                          \
    ({                                                                                                                 \
        struct wait wait = begin_wait(deadline);                                                                       \
        __typeof__(call) returned;                                                                                     \
        do {                                                                                                           \
            was_woken = false;                                                                                         \
            returned = (call);                                                                                         \
        } while (returned == -1 && errno == EINTR && was_woken);                                                       \
        end_wait(wait);                                                                                                \
        returned;                                                                                                      \
    })

/* The program has not asked for this sleep, so it must not allocate, change errno or let the thread be cancelled. */
void sleep_through_signals(int64_t length_ns) {
    struct wait wait = begin_wait(deadline_after(length_ns));
    while (!has_passed(own_deadline)) {
        raw_syscall(SYS_ppoll, 0, 0, (long)&real_timeout, 0, 0, 0);
    }
    end_wait(wait);
}

/* Whether a call with this timeout waits on the simulated clock. NULL is no timeout. */
static bool is_simulated_wait(const struct timespec *length) { return length ? is_convertible(length) : is_simulated(); }

static struct deadline after(const struct timespec *length) { return length ? deadline_after(to_ns(length)) : NEVER; }

/* Converts a timeout in milliseconds, which is negative if there is none. */
#define FROM_MS(ms) ((ms) < 0 ? NULL : &(struct timespec){(ms) / 1000, (ms) % 1000 * NS_PER_MS})

/* A copy of `mask` in `storage` that does not block WAKE_SIGNAL. */
static const sigset_t *letting_wakes_in(const sigset_t *mask, sigset_t *storage) {
    if (!mask) {
        return NULL;
    }
    sigemptyset(storage);
    /* The kernel's sets, which syscall() passes on, end after the first word. */
    storage->__val[0] = mask->__val[0];
    sigdelset(storage, WAKE_SIGNAL);
    return storage;
}

/* Descriptors */

int ppoll(struct pollfd *fds, nfds_t count, const struct timespec *length, const sigset_t *mask) {
    if (!is_simulated_wait(length)) {
        return NEXT(ppoll)(fds, count, length, mask);
    }
    sigset_t storage;
    return UNTIL(after(length), NEXT(ppoll)(fds, count, &real_timeout, letting_wakes_in(mask, &storage)));
}

int poll(struct pollfd *fds, nfds_t count, int ms) { return ppoll(fds, count, FROM_MS(ms), NULL); }

int pselect(int count, fd_set *in, fd_set *out, fd_set *errors, const struct timespec *length, const sigset_t *mask) {
    if (!is_simulated_wait(length)) {
        return NEXT(pselect)(count, in, out, errors, length, mask);
    }
    sigset_t storage;
    return UNTIL(after(length), NEXT(pselect)(count, in, out, errors, &real_timeout, letting_wakes_in(mask, &storage)));
}

int select(int count, fd_set *in, fd_set *out, fd_set *errors, struct timeval *timeout) {
    if (!timeout) {
        return pselect(count, in, out, errors, NULL, NULL);
    }
    struct timespec length = {timeout->tv_sec + timeout->tv_usec / 1000000, timeout->tv_usec % 1000000 * 1000};
    if (!is_convertible(&length)) {
        return NEXT(select)(count, in, out, errors, timeout);
    }
    struct deadline deadline = after(&length);
    int result = pselect(count, in, out, errors, &length, NULL);
    struct timespec left = to_timespec(ns_until(deadline));
    *timeout = (struct timeval){left.tv_sec, left.tv_nsec / 1000};
    return result;
}

int epoll_pwait2(int epoll, struct epoll_event *events, int count, const struct timespec *length, const sigset_t *mask) {
    if (!is_simulated_wait(length)) {
        return (int)with_errno(raw_syscall(SYS_EPOLL_PWAIT2, epoll, (long)events, count, (long)length, (long)mask, _NSIG / 8));
    }
    sigset_t storage;
    return UNTIL(after(length),
                 NEXT(epoll_pwait)(epoll, events, count, real_timeout.tv_sec ? -1 : 0, letting_wakes_in(mask, &storage)));
}

int epoll_pwait(int epoll, struct epoll_event *events, int count, int ms, const sigset_t *mask) {
    if (!is_simulated()) {
        return NEXT(epoll_pwait)(epoll, events, count, ms, mask);
    }
    return epoll_pwait2(epoll, events, count, FROM_MS(ms), mask);
}

int epoll_wait(int epoll, struct epoll_event *events, int count, int ms) { return epoll_pwait(epoll, events, count, ms, NULL); }

/* Sleeping */

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *remaining) {
    if (!is_replaced(clock) || !is_convertible(time)) {
        return (int)-raw_syscall(SYS_clock_nanosleep, clock, flags, (long)time, (long)remaining, 0, 0);
    }
    if (clock == CLOCK_REALTIME_COARSE || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_MONOTONIC_RAW) {
        return ENOTSUP;
    }
    bool is_absolute = flags & TIMER_ABSTIME;
    struct deadline deadline = is_absolute ? deadline_at(clock, time) : after(time);
    if (UNTIL(deadline, NEXT(ppoll)(NULL, 0, &real_timeout, NULL)) == 0) {
        return 0;
    }
    if (remaining && !is_absolute) {
        *remaining = to_timespec(ns_until(deadline));
    }
    return EINTR;
}

int nanosleep(const struct timespec *length, struct timespec *remaining) {
    return (int)with_errno(-clock_nanosleep(CLOCK_MONOTONIC, 0, length, remaining));
}

int thrd_sleep(const struct timespec *length, struct timespec *remaining) {
    return nanosleep(length, remaining) == 0 ? 0 : errno == EINTR ? -1 : -2;
}

int usleep(useconds_t microseconds) {
    struct timespec length = to_timespec(microseconds * INT64_C(1000));
    return nanosleep(&length, NULL);
}

unsigned sleep(unsigned seconds) {
    struct timespec length = {seconds, 0};
    return nanosleep(&length, &length) ? (unsigned)length.tv_sec : 0;
}

/* Signals. WAKE_SIGNAL must reach a thread that waits for another one, and must not end that wait. */

int sigsuspend(const sigset_t *mask) { return ppoll(NULL, 0, NULL, mask); }

int pause(void) { return ppoll(NULL, 0, NULL, NULL); }

int sigtimedwait(const sigset_t *set, siginfo_t *info, const struct timespec *length) {
    if (!is_simulated_wait(length)) {
        return NEXT(sigtimedwait)(set, info, length);
    }
    sigset_t storage;
    return UNTIL(after(length), NEXT(sigtimedwait)(letting_wakes_in(set, &storage), info, &real_timeout));
}

int sigwaitinfo(const sigset_t *set, siginfo_t *info) { return sigtimedwait(set, info, NULL); }

/* Locks */

/*
 * The clock that a condition variable was created with. The bit that records it moves between versions of the
 * C library, but it is the only one that is set in a new variable.
 */
static clockid_t clock_of(const pthread_cond_t *cond) {
    pthread_condattr_t attributes;
    pthread_cond_t monotonic = PTHREAD_COND_INITIALIZER;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(&monotonic, &attributes);
    for (size_t index = 0; index < sizeof monotonic; index++) {
        if (monotonic.__size[index] & cond->__size[index]) {
            return CLOCK_MONOTONIC;
        }
    }
    return CLOCK_REALTIME;
}

#define UNPARENTHESISED(...) __VA_ARGS__

/*
 * Wraps a function whose last parameter is a deadline on `clock`. `parameters` and `arguments` are the
 * parenthesised lists of what precedes it.
 */
#define WITH_DEADLINE(name, clock, parameters, arguments)                                                              \
    int name(UNPARENTHESISED parameters, const struct timespec *time) {                                                \
        if (!is_convertible(time)) {                                                                                   \
            return NEXT(name)(UNPARENTHESISED arguments, time);                                                        \
        }                                                                                                              \
        return UNTIL(deadline_at(clock, time), NEXT(name)(UNPARENTHESISED arguments, &real_timeout));                  \
    }

WITH_DEADLINE(pthread_cond_timedwait, clock_of(cond), (pthread_cond_t *cond, pthread_mutex_t *mutex), (cond, mutex))
WITH_DEADLINE(pthread_cond_clockwait, clock, (pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock), (cond, mutex, clock))
WITH_DEADLINE(pthread_mutex_timedlock, CLOCK_REALTIME, (pthread_mutex_t *mutex), (mutex))
WITH_DEADLINE(pthread_mutex_clocklock, clock, (pthread_mutex_t *mutex, clockid_t clock), (mutex, clock))
WITH_DEADLINE(pthread_rwlock_timedrdlock, CLOCK_REALTIME, (pthread_rwlock_t *lock), (lock))
WITH_DEADLINE(pthread_rwlock_timedwrlock, CLOCK_REALTIME, (pthread_rwlock_t *lock), (lock))
WITH_DEADLINE(pthread_rwlock_clockrdlock, clock, (pthread_rwlock_t *lock, clockid_t clock), (lock, clock))
WITH_DEADLINE(pthread_rwlock_clockwrlock, clock, (pthread_rwlock_t *lock, clockid_t clock), (lock, clock))
WITH_DEADLINE(pthread_timedjoin_np, CLOCK_REALTIME, (pthread_t thread, void **result), (thread, result))
WITH_DEADLINE(pthread_clockjoin_np, clock, (pthread_t thread, void **result, clockid_t clock), (thread, result, clock))
WITH_DEADLINE(sem_timedwait, CLOCK_REALTIME, (sem_t *semaphore), (semaphore))
WITH_DEADLINE(sem_clockwait, clock, (sem_t *semaphore, clockid_t clock), (semaphore, clock))
WITH_DEADLINE(cnd_timedwait, CLOCK_REALTIME, (cnd_t *cond, mtx_t *mutex), (cond, mutex))
WITH_DEADLINE(mtx_timedlock, CLOCK_REALTIME, (mtx_t *mutex), (mutex))

/* Implements futex(address, operation, value, timeout, ...). The timeout of FUTEX_WAIT_BITSET is absolute. */
long wait_for_futex(const long arguments[6]) {
    const long *a = arguments;
    const struct timespec *time = (const struct timespec *)a[3];
    int command = (int)a[1] & FUTEX_CMD_MASK;
    if ((command != FUTEX_WAIT && command != FUTEX_WAIT_BITSET) || !is_convertible(time)) {
        return with_errno(raw_syscall(SYS_futex, a[0], a[1], a[2], a[3], a[4], a[5]));
    }
    clockid_t clock = a[1] & FUTEX_CLOCK_REALTIME ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    return UNTIL(command == FUTEX_WAIT ? after(time) : deadline_at(clock, time),
                 with_errno(raw_syscall(SYS_futex, a[0], a[1], a[2], (long)&real_timeout, a[4], a[5])));
}

/* Sockets with a receive timeout */

int setsockopt(int socket, int level, int option, const void *value, socklen_t length) {
    if (level == SOL_SOCKET && option == SO_RCVTIMEO && is_simulated()) {
        shared->has_socket_timeouts = true;
    }
    return NEXT(setsockopt)(socket, level, option, value, length);
}

/* Waits for input if the call would block with a timeout. Returns false and sets errno if none has arrived. */
static bool await_input(int socket, int flags) {
    struct timeval timeout = {0};
    socklen_t size = sizeof timeout;
    if (!shared || !shared->has_socket_timeouts || (flags & MSG_DONTWAIT)) {
        return true;
    }
    raw_syscall(SYS_getsockopt, socket, SOL_SOCKET, SO_RCVTIMEO, (long)&timeout, (long)&size, 0);
    if ((timeout.tv_sec == 0 && timeout.tv_usec == 0) || (fcntl(socket, F_GETFL) & O_NONBLOCK)) {
        return true;
    }
    struct pollfd input = {.fd = socket, .events = POLLIN};
    int ready = ppoll(&input, 1, &(struct timespec){timeout.tv_sec, timeout.tv_usec * 1000}, NULL);
    if (ready == 0) {
        errno = EAGAIN;
    }
    return ready > 0;
}

/* Wraps a function whose first parameter is the descriptor `fd`. */
#define RECEIVES(type, name, parameters, arguments, flags)                                                             \
    type name parameters { return await_input(fd, flags) ? NEXT(name) arguments : -1; }

ssize_t read(int fd, void *bytes, size_t size) {
    if (is_seeded_device(fd)) {
        return fill_randomly(bytes, size, 0);
    }
    return await_input(fd, 0) ? NEXT(read)(fd, bytes, size) : -1;
}

RECEIVES(ssize_t, readv, (int fd, const struct iovec *parts, int count), (fd, parts, count), 0)
RECEIVES(ssize_t, recv, (int fd, void *bytes, size_t size, int flags), (fd, bytes, size, flags), flags)
RECEIVES(ssize_t, recvmsg, (int fd, struct msghdr *message, int flags), (fd, message, flags), flags)
RECEIVES(ssize_t, recvfrom, (int fd, void *bytes, size_t size, int flags, __SOCKADDR_ARG from, socklen_t *length),
         (fd, bytes, size, flags, from, length), flags)
RECEIVES(int, accept, (int fd, __SOCKADDR_ARG from, socklen_t *length), (fd, from, length), 0)
RECEIVES(int, accept4, (int fd, __SOCKADDR_ARG from, socklen_t *length, int flags), (fd, from, length, flags), 0)
