/* Routes the other ways of making a call to this library's function: syscall(), and _FORTIFY_SOURCE. */
#include "../preload.h"
#include <poll.h>
#include <sched.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/timerfd.h>

long syscall(long number, ...) {
    long a[6];
    va_list list;
    va_start(list, number);
    for (int index = 0; index < 6; index++) {
        a[index] = va_arg(list, long);
    }
    va_end(list);
    switch (number) {
    case SYS_clock_gettime:
        return clock_gettime((clockid_t)a[0], (void *)a[1]);
    case SYS_gettimeofday:
        return gettimeofday((void *)a[0], (void *)a[1]);
#ifdef SYS_time
    case SYS_time:
        return time((void *)a[0]);
#endif
    case SYS_nanosleep:
        return nanosleep((void *)a[0], (void *)a[1]);
    case SYS_clock_nanosleep:
        return with_errno(-clock_nanosleep((clockid_t)a[0], (int)a[1], (void *)a[2], (void *)a[3]));
    case SYS_ppoll:
        return ppoll((void *)a[0], (nfds_t)a[1], (void *)a[2], (void *)a[3]);
    case SYS_epoll_pwait:
        return epoll_pwait((int)a[0], (void *)a[1], (int)a[2], (int)a[3], (void *)a[4]);
    case SYS_EPOLL_PWAIT2:
        return epoll_pwait2((int)a[0], (void *)a[1], (int)a[2], (void *)a[3], (void *)a[4]);
    case SYS_sched_yield:
        return sched_yield();
    case SYS_timerfd_create:
        return timerfd_create((int)a[0], (int)a[1]);
    case SYS_timerfd_gettime:
        return timerfd_gettime((int)a[0], (void *)a[1]);
    case SYS_timerfd_settime:
        return timerfd_settime((int)a[0], (int)a[1], (void *)a[2], (void *)a[3]);
    case SYS_getrandom:
        return fill_randomly((void *)a[0], (size_t)a[1], (unsigned)a[2]);
    case SYS_futex:
        return wait_for_futex(a);
    default:
        return with_errno(raw_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]));
    }
}

/* The fortified functions get the real size of the buffer as well. */
static size_t checked(size_t size, size_t capacity) {
    if (size > capacity) {
        abort();
    }
    return size;
}

int __poll_chk(struct pollfd *fds, nfds_t count, int ms, size_t capacity) {
    return poll(fds, checked(count, capacity / sizeof *fds), ms);
}

int __ppoll_chk(struct pollfd *fds, nfds_t count, const struct timespec *length, const sigset_t *mask, size_t capacity) {
    return ppoll(fds, checked(count, capacity / sizeof *fds), length, mask);
}

ssize_t __read_chk(int fd, void *bytes, size_t size, size_t capacity) { return read(fd, bytes, checked(size, capacity)); }

ssize_t __recv_chk(int fd, void *bytes, size_t size, size_t capacity, int flags) {
    return recv(fd, bytes, checked(size, capacity), flags);
}
