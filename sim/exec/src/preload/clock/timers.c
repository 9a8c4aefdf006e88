/*
 * Runs the kernel's timers on the simulated clock.
 *
 * The real timer stays disarmed until its deadline has passed, and is then set to expire at once. An alarm
 * has no real timer: Groundhog sends SIGALRM itself.
 */
#include "../preload.h"
#include <limits.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#include <sys/timerfd.h>

/* TFD_IOC_SET_TICKS, whose header conflicts with those of the C library. */
#define SET_EXPIRATIONS _IOW('T', 0, uint64_t)

static const struct itimerspec DISARMED;
static const struct itimerspec LONG_AGO = {.it_value.tv_nsec = 1};

static struct entry *find_timer(enum kind kind, int64_t handle) {
    pid_t process = getpid();
    for (int64_t index = 0; is_simulated() && index < shared->used; index++) {
        struct entry *entry = &shared->entries[index];
        bool has_kind = entry->kind == kind || (kind == POSIX_TIMER && entry->kind == SILENT_TIMER);
        if (entry->owner == process && has_kind && entry->handle == handle) {
            return entry;
        }
    }
    return NULL;
}

static struct entry *find_or_claim(enum kind kind, int64_t handle) {
    struct entry *timer = find_timer(kind, handle);
    return timer ? timer : claim(kind, getpid(), handle);
}

static void forget_timer(enum kind kind, int64_t handle) {
    struct entry *timer = find_timer(kind, handle);
    if (timer) {
        release(timer);
    }
}

/* The first expiration in the future. A periodic timer keeps its phase, however late it is noticed. */
static struct deadline next_expiration(const struct entry *timer) {
    if (!has_passed(timer->deadline)) {
        return timer->deadline;
    }
    if (timer->interval_ns == 0) {
        return NEVER;
    }
    int64_t late_ns = ns_since(timer->deadline);
    int64_t latest_ns = timer->deadline.ns + late_ns - late_ns % timer->interval_ns;
    return (struct deadline){add_ns(latest_ns, timer->interval_ns), timer->deadline.is_wall};
}

static int get_setting(const struct entry *timer, struct itimerspec *setting) {
    count_clock_read();
    *setting = (struct itimerspec){to_timespec(timer->interval_ns), to_timespec(ns_until(next_expiration(timer)))};
    return 0;
}

static bool is_convertible_setting(const struct itimerspec *setting) {
    return setting && is_convertible(&setting->it_value) && is_convertible(&setting->it_interval);
}

static int set_timer(struct entry *timer, bool is_absolute, const struct itimerspec *setting, struct itimerspec *previous) {
    struct itimerspec requested = *setting;
    if (previous) {
        get_setting(timer, previous);
    }
    int64_t value_ns = to_ns(&requested.it_value);
    /* Only a descriptor keeps its interval while it is disarmed. */
    timer->interval_ns = value_ns != 0 || timer->kind == DESCRIPTOR_TIMER ? to_ns(&requested.it_interval) : 0;
    timer->overruns = 0;
    timer->deadline = value_ns == 0 ? NEVER
                      : is_absolute ? deadline_at((clockid_t)timer->clock, &requested.it_value)
                                    : deadline_after(value_ns);
    listen_for_wakes();
    if (has_passed(timer->deadline)) {
        fire_timers();
    }
    return 0;
}

/* Adds to the count that a read of the descriptor returns. */
static void fire_descriptor(struct entry *timer, uint64_t expirations) {
    struct itimerspec setting;
    if (raw_syscall(SYS_timerfd_gettime, timer->handle, (long)&setting, 0, 0, 0, 0) < 0) {
        /* The descriptor has been closed. */
        release(timer);
        return;
    }
    struct pollfd input = {.fd = (int)timer->handle, .events = POLLIN};
    uint64_t unread = 0;
    if (raw_syscall(SYS_ppoll, (long)&input, 1, (long)&(struct timespec){0}, 0, 0, 0) > 0) {
        raw_syscall(SYS_read, timer->handle, (long)&unread, sizeof unread, 0, 0, 0);
    }
    expirations += unread;
    /* A kernel without CONFIG_CHECKPOINT_RESTORE can report only one expiration. */
    if (raw_syscall(SYS_ioctl, timer->handle, SET_EXPIRATIONS, (long)&expirations, 0, 0, 0) < 0) {
        raw_syscall(SYS_timerfd_settime, timer->handle, TFD_TIMER_ABSTIME, (long)&LONG_AGO, 0, 0, 0);
    }
}

/* Whether this thread would run a handler for the signal. */
static bool is_handled(int signal) {
    sigset_t blocked;
    struct sigaction action;
    return sigprocmask(SIG_BLOCK, NULL, &blocked) == 0 && sigismember(&blocked, signal) == 0 &&
           sigaction(signal, NULL, &action) == 0 && action.sa_handler != SIG_IGN && action.sa_handler != SIG_DFL;
}

/* Notifies the program once, and counts the other expirations as overruns. Returns whether a handler has run. */
static bool fire_posix_timer(struct entry *timer, int64_t expirations) {
    timer_t id = (timer_t)timer->handle;
    int signal = (int)timer->signal;
    sigset_t pending;
    bool is_pending = signal && sigpending(&pending) == 0 && sigismember(&pending, signal) == 1;
    timer->overruns = is_pending ? add_ns(timer->overruns, expirations) : expirations - 1;
    bool runs_handler = signal && is_handled(signal);
    NEXT(timer_settime)(id, TIMER_ABSTIME, &LONG_AGO, NULL);
    /* The kernel fires it from an interrupt. Until then, the process must not appear to be asleep. */
    struct itimerspec real;
    while (NEXT(timer_gettime)(id, &real) == 0 && real.it_value.tv_nsec != 0) {
    }
    return runs_handler;
}

/* Lets the timers of this process that are due expire. Returns whether this thread has run a signal handler. */
bool fire_timers(void) {
    bool has_run_handler = false;
    pid_t process = getpid();
    for (int64_t index = 0; index < shared->used; index++) {
        struct entry *timer = &shared->entries[index];
        bool is_timer = timer->kind == DESCRIPTOR_TIMER || timer->kind == POSIX_TIMER;
        if (!is_timer || timer->owner != process || !has_passed(timer->deadline)) {
            continue;
        }
        int64_t expirations = 1 + (timer->interval_ns ? ns_since(timer->deadline) / timer->interval_ns : 0);
        timer->deadline = next_expiration(timer);
        if (timer->kind == POSIX_TIMER) {
            has_run_handler |= fire_posix_timer(timer, expirations);
        } else {
            fire_descriptor(timer, (uint64_t)expirations);
        }
    }
    return has_run_handler;
}

/* Descriptors */

int timerfd_create(int clock, int flags) {
    int descriptor = NEXT(timerfd_create)(clock, flags);
    forget_timer(DESCRIPTOR_TIMER, descriptor);
    return descriptor;
}

/*
 * Asks the kernel for the clock of a descriptor, which may be inherited or a duplicate. The time left until a
 * distant deadline reveals what that clock shows. This leaves the real timer armed.
 */
static clockid_t clock_of(int descriptor) {
    const time_t distant_s = 8000000000;
    struct itimerspec left = {.it_value.tv_sec = distant_s};
    struct timespec real_wall = {0};
    raw_syscall(SYS_timerfd_settime, descriptor, TFD_TIMER_ABSTIME, (long)&left, 0, 0, 0);
    raw_syscall(SYS_timerfd_gettime, descriptor, (long)&left, 0, 0, 0, 0);
    raw_syscall(SYS_clock_gettime, CLOCK_REALTIME, (long)&real_wall, 0, 0, 0, 0);
    time_t shown_s = distant_s - left.it_value.tv_sec;
    return shown_s > real_wall.tv_sec / 2 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
}

int timerfd_settime(int descriptor, int flags, const struct itimerspec *setting, struct itimerspec *previous) {
    if (!is_convertible_setting(setting)) {
        return NEXT(timerfd_settime)(descriptor, flags, setting, previous);
    }
    bool is_absolute = flags & TFD_TIMER_ABSTIME;
    clockid_t clock = is_absolute ? clock_of(descriptor) : CLOCK_MONOTONIC;
    /* This checks the arguments, and discards expirations that were not read. */
    if (NEXT(timerfd_settime)(descriptor, flags, &DISARMED, NULL) < 0) {
        return -1;
    }
    struct entry *timer = find_or_claim(DESCRIPTOR_TIMER, descriptor);
    timer->clock = clock;
    return set_timer(timer, is_absolute, setting, previous);
}

int timerfd_gettime(int descriptor, struct itimerspec *setting) {
    int result = NEXT(timerfd_gettime)(descriptor, setting);
    struct entry *timer = find_timer(DESCRIPTOR_TIMER, descriptor);
    return result == 0 && timer ? get_setting(timer, setting) : result;
}

/* POSIX timers. Those on a CPU-time clock get no entry, and stay real. */

int timer_create(clockid_t clock, struct sigevent *event, timer_t *id) {
    int result = NEXT(timer_create)(clock, event, id);
    if (result == 0 && is_replaced(clock)) {
        /* An entry may be left from before execve(). */
        forget_timer(POSIX_TIMER, (int64_t)*id);
        int notify = event ? event->sigev_notify : SIGEV_SIGNAL;
        struct entry *timer = claim(notify == SIGEV_NONE ? SILENT_TIMER : POSIX_TIMER, getpid(), (int64_t)*id);
        timer->clock = clock;
        timer->signal = notify == SIGEV_THREAD ? 0 : event ? event->sigev_signo : SIGALRM;
    }
    return result;
}

int timer_delete(timer_t id) {
    forget_timer(POSIX_TIMER, (int64_t)id);
    return NEXT(timer_delete)(id);
}

int timer_settime(timer_t id, int flags, const struct itimerspec *setting, struct itimerspec *previous) {
    struct entry *timer = find_timer(POSIX_TIMER, (int64_t)id);
    if (timer && is_convertible_setting(setting)) {
        return set_timer(timer, flags & TIMER_ABSTIME, setting, previous);
    }
    return NEXT(timer_settime)(id, flags, setting, previous);
}

int timer_gettime(timer_t id, struct itimerspec *setting) {
    struct entry *timer = find_timer(POSIX_TIMER, (int64_t)id);
    return timer ? get_setting(timer, setting) : NEXT(timer_gettime)(id, setting);
}

int timer_getoverrun(timer_t id) {
    struct entry *timer = find_timer(POSIX_TIMER, (int64_t)id);
    if (!timer) {
        return NEXT(timer_getoverrun)(id);
    }
    return timer->overruns < INT_MAX ? (int)timer->overruns : INT_MAX;
}

/* Alarms */

static void to_itimerval(const struct itimerspec *setting, struct itimerval *converted) {
    TIMESPEC_TO_TIMEVAL(&converted->it_interval, &setting->it_interval);
    TIMESPEC_TO_TIMEVAL(&converted->it_value, &setting->it_value);
}

int setitimer(__itimer_which_t which, const struct itimerval *value, struct itimerval *previous_value) {
    struct itimerspec setting = DISARMED;
    if (value) {
        TIMEVAL_TO_TIMESPEC(&value->it_interval, &setting.it_interval);
        TIMEVAL_TO_TIMESPEC(&value->it_value, &setting.it_value);
    }
    if (which != ITIMER_REAL || !is_convertible_setting(&setting)) {
        return NEXT(setitimer)(which, value, previous_value);
    }
    struct itimerspec previous;
    set_timer(find_or_claim(ALARM, 0), false, &setting, &previous);
    if (previous_value) {
        to_itimerval(&previous, previous_value);
    }
    return 0;
}

int getitimer(__itimer_which_t which, struct itimerval *value) {
    struct entry *timer = which == ITIMER_REAL ? find_timer(ALARM, 0) : NULL;
    if (!timer) {
        return NEXT(getitimer)(which, value);
    }
    struct itimerspec setting;
    get_setting(timer, &setting);
    to_itimerval(&setting, value);
    return 0;
}

unsigned alarm(unsigned seconds) {
    struct itimerval previous = {0};
    setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_sec = seconds}, &previous);
    /* Linux rounds to the nearest second, but returns 0 only if no alarm was set. */
    struct timeval left = previous.it_value;
    return (unsigned)left.tv_sec + (left.tv_usec >= 500000 || (left.tv_sec == 0 && left.tv_usec > 0));
}
