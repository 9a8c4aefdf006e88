/*
 * Makes every call that the clock library replaces, and writes the results to the file in its argument. They
 * must be the same with the real and the simulated clocks. It then accepts every packet of `groundhog exec`.
 *
 * Times are compared with bounds that hold on a busy machine too. A violation is printed as WRONG.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <threads.h>
#include <unistd.h>

#define NS_PER_S 1000000000L
#define SHORT_NS 10000000L
#define LATE_NS (20 * NS_PER_S)

enum value { ZERO, SHORT, PAST, INVALID, DECADES, LARGEST, VALUE_COUNT };
static const char *const VALUE_NAMES[] = {"zero", "short", "past", "invalid", "decades", "largest"};

static FILE *out;
static clockid_t tested_clock;
static volatile sig_atomic_t notifications;

#define SHOW(expression) (errno = 0, show(#expression, (long)(expression)))
#define CHECK(condition) fprintf(out, "%s: %s\n", #condition, (condition) ? "true" : "WRONG")

static void show(const char *text, long result) { fprintf(out, "%s = %ld, errno %d\n", text, result, result < 0 ? errno : 0); }

static long ns_of(struct timespec time) { return time.tv_sec * NS_PER_S + time.tv_nsec; }
static struct timespec from_ns(long ns) { return (struct timespec){ns / NS_PER_S, ns % NS_PER_S}; }
static struct timeval timeval_of(struct timespec time) { return (struct timeval){time.tv_sec, time.tv_nsec / 1000}; }
static int ms_of(struct timespec time) { return time.tv_sec > 1 ? INT_MAX : time.tv_sec < 0 ? 0 : time.tv_nsec / 1000000 % 1000; }

static long now_ns(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, tested_clock, &now);
    return ns_of(now);
}

static struct timespec time_for(enum value value, bool is_absolute) {
    long base_ns = is_absolute ? now_ns() : 0;
    struct timespec past = is_absolute ? from_ns(base_ns / 8) : (struct timespec){-1, 0};
    return (struct timespec[]){{0, 0},        from_ns(base_ns + SHORT_NS),             past,
                               {0, NS_PER_S}, from_ns(base_ns + 999999999 * NS_PER_S), {LONG_MAX, 0}}[value];
}

/* A wait that should not end is made in a child. Returns whether this process makes the call. */
static bool makes_call(enum value value) {
    if (value < DECADES) {
        return true;
    }
    pid_t child = fork();
    if (child == 0) {
        return true;
    }
    usleep(SHORT_NS / 1000);
    CHECK(waitpid(child, NULL, WNOHANG) == 0);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    return false;
}

static void show_wait(enum value value, long started_ns, long result) {
    if (value >= DECADES) {
        _exit(0);
    }
    show("result", result);
    long waited_ns = now_ns() - started_ns;
    CHECK(waited_ns >= (value == SHORT ? SHORT_NS : 0) && waited_ns < LATE_NS);
}

/* Evaluates `call` with each value as `t`. */
#define WAIT(is_absolute, call)                                                                                        \
    for (enum value value = ZERO; value < VALUE_COUNT; value++) {                                                      \
        fprintf(out, "clock %d, %s, %s\n", tested_clock, VALUE_NAMES[value], #call);                                   \
        long started_ns = now_ns();                                                                                    \
        struct timespec t = time_for(value, is_absolute);                                                              \
        if (makes_call(value)) {                                                                                       \
            show_wait(value, started_ns, (call));                                                                      \
        }                                                                                                              \
    }
#define FOR(call) WAIT(false, call)
#define UNTIL(call) WAIT(true, call)

static void *idle(void *unused) { return pause(), unused; }
static void *lock_for_writing(void *lock) { return pthread_rwlock_wrlock(lock), NULL; }
static void count_signal(int signal) { notifications += signal != 0; }
static void count_thread(union sigval unused) { notifications += !unused.sival_int; }

static pthread_t start(void *(*function)(void *), void *argument) {
    pthread_t thread;
    pthread_create(&thread, NULL, function, argument);
    return thread;
}

static void test_deadlines(clockid_t clock) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&mutex);
    pthread_rwlock_t lock = PTHREAD_RWLOCK_INITIALIZER;
    pthread_join(start(lock_for_writing, &lock), NULL);
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, clock);
    pthread_cond_t cond;
    pthread_cond_init(&cond, &attributes);
    sem_t semaphore;
    sem_init(&semaphore, 0, 0);
    int futex_wait = FUTEX_WAIT_BITSET | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);

    FOR(clock_nanosleep(clock, 0, &t, NULL));
    UNTIL(clock_nanosleep(clock, TIMER_ABSTIME, &t, NULL));
    UNTIL(syscall(SYS_futex, &(int){0}, futex_wait, 0, &t, NULL, FUTEX_BITSET_MATCH_ANY));
    UNTIL(pthread_cond_timedwait(&cond, &mutex, &t));
    UNTIL(pthread_cond_clockwait(&cond, &mutex, clock, &t));
    UNTIL(pthread_mutex_clocklock(&mutex, clock, &t));
    UNTIL(pthread_rwlock_clockrdlock(&lock, clock, &t));
    UNTIL(pthread_rwlock_clockwrlock(&lock, clock, &t));
    UNTIL(sem_clockwait(&semaphore, clock, &t));
    /* The C library ignores an invalid time in a join, and waits forever. */
    UNTIL(value == INVALID ? 0 : pthread_clockjoin_np(start(idle, NULL), NULL, clock, &t));
    if (clock != CLOCK_REALTIME) {
        return;
    }
    UNTIL(pthread_mutex_timedlock(&mutex, &t));
    UNTIL(pthread_rwlock_timedrdlock(&lock, &t));
    UNTIL(pthread_rwlock_timedwrlock(&lock, &t));
    UNTIL(sem_timedwait(&semaphore, &t));
    UNTIL(value == INVALID ? 0 : pthread_timedjoin_np(start(idle, NULL), NULL, &t));
    UNTIL(cnd_timedwait((cnd_t *)&cond, (mtx_t *)&mutex, &t));
    UNTIL(mtx_timedlock((mtx_t *)&mutex, &t));
    long started_s = now_ns() / NS_PER_S;
    struct timeval day;
    struct timespec utc;
    CHECK(gettimeofday(&day, NULL) == 0 && timespec_get(&utc, TIME_UTC) && time(NULL) + 1 >= started_s);
    CHECK(started_s <= day.tv_sec && day.tv_sec <= utc.tv_sec && time(NULL) <= now_ns() / NS_PER_S);
}

static void test_timeouts(void) {
    int epoll = epoll_create1(0);
    struct epoll_event event;
    sigset_t signals;
    sigemptyset(&signals);
    FOR(nanosleep(&t, NULL));
    FOR(thrd_sleep(&t, NULL));
    FOR(usleep(t.tv_sec > 1 ? UINT_MAX : ms_of(t) * 1000U));
    FOR(poll(NULL, 0, ms_of(t)));
    FOR(ppoll(NULL, 0, &t, &signals));
    FOR(select(0, NULL, NULL, NULL, &(struct timeval){t.tv_sec, value == INVALID ? -1 : t.tv_nsec / 1000}));
    FOR(pselect(0, NULL, NULL, NULL, &t, &signals));
    FOR(epoll_wait(epoll, &event, 1, ms_of(t)));
    FOR(epoll_pwait(epoll, &event, 1, ms_of(t), &signals));
    FOR(sigtimedwait(&signals, NULL, &t));
    FOR(syscall(SYS_futex, &(int){0}, FUTEX_WAIT, 0, &t));
    SHOW(clock_nanosleep(CLOCK_MONOTONIC_RAW, 0, &(struct timespec){0, 1}, NULL));

    int sockets[2];
    char byte;
    struct iovec part = {&byte, 1};
    socketpair(AF_UNIX, SOCK_STREAM, 0, sockets);
    setsockopt(sockets[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 2 * SHORT_NS / 1000}, sizeof(struct timeval));
    long started_ns = now_ns();
    SHOW(read(sockets[0], &byte, 1));
    SHOW(readv(sockets[0], &part, 1));
    SHOW(recv(sockets[0], &byte, 1, 0));
    SHOW(recvfrom(sockets[0], &byte, 1, 0, NULL, NULL));
    SHOW(recvmsg(sockets[0], &(struct msghdr){.msg_iov = &part, .msg_iovlen = 1}, 0));
    CHECK(now_ns() - started_ns >= 5 * SHORT_NS);
}

static const struct itimerspec DISARMED = {.it_interval = {7, 0}};
static const struct itimerspec SOON = {.it_value = {0, SHORT_NS}};

/* Shows which of its fields are set. */
static void show_setting(struct itimerspec setting) {
    fprintf(out, "armed %d, interval %ld\n", setting.it_value.tv_sec || setting.it_value.tv_nsec, ns_of(setting.it_interval));
}

/* Sets a descriptor and a silent POSIX timer to each value, and looks at them a moment later. */
static void test_single_expirations(bool is_absolute) {
    int descriptor = timerfd_create(tested_clock, TFD_NONBLOCK);
    timer_t silent;
    timer_create(tested_clock, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &silent);
    for (enum value value = ZERO; value < VALUE_COUNT; value++) {
        fprintf(out, "clock %d, %s, timers, absolute %d\n", tested_clock, VALUE_NAMES[value], is_absolute);
        struct itimerspec setting = {.it_value = time_for(value, is_absolute)};
        SHOW(timerfd_settime(descriptor, is_absolute ? TFD_TIMER_ABSTIME : 0, &setting, NULL));
        SHOW(timer_settime(silent, is_absolute ? TIMER_ABSTIME : 0, &setting, NULL));
        SHOW(usleep(2 * SHORT_NS / 1000));
        SHOW(read(descriptor, &(long){0}, sizeof(long)));
        timerfd_gettime(descriptor, &setting);
        show_setting(setting);
        timer_gettime(silent, &setting);
        show_setting(setting);
    }
    timer_delete(silent);
    close(descriptor);
    SHOW(timerfd_gettime(descriptor, &(struct itimerspec){0}));
}

/* Whether a count that was taken after `before_ns` fits a period of SHORT_NS that began at `first_ns`. */
static bool fits(long expirations, long first_ns, long before_ns) {
    /* The kernel may notice the latest one late. */
    return expirations >= (before_ns - first_ns) / SHORT_NS && expirations <= 1 + (now_ns() - first_ns) / SHORT_NS;
}

static bool is_in_phase(struct itimerspec setting, long first_ns, long before_ns) {
    long left_ns = ns_of(setting.it_value);
    long latest_ns = now_ns() + left_ns;
    return left_ns <= SHORT_NS && latest_ns - (latest_ns - first_ns) % SHORT_NS >= before_ns + left_ns;
}

static void test_periods(long offset_ns) {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR2);
    int descriptor = timerfd_create(tested_clock, 0);
    timer_t blocked, silent;
    timer_create(tested_clock, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR2}, &blocked);
    timer_create(tested_clock, &(struct sigevent){.sigev_notify = SIGEV_NONE}, &silent);
    long first_ns = now_ns() + offset_ns;
    struct itimerspec setting = {.it_interval = {0, SHORT_NS}, .it_value = from_ns(first_ns)};
    timerfd_settime(descriptor, TFD_TIMER_ABSTIME, &setting, NULL);
    timer_settime(blocked, TIMER_ABSTIME, &setting, NULL);
    timer_settime(silent, TIMER_ABSTIME, &setting, NULL);
    SHOW(usleep(105000));

    long before_ns = now_ns();
    long expirations = 0;
    CHECK(read(descriptor, &expirations, sizeof expirations) > 0 && fits(expirations, first_ns, before_ns));
    CHECK(sigwaitinfo(&signals, NULL) == SIGUSR2 && fits(1 + timer_getoverrun(blocked), first_ns, before_ns));
    CHECK(timerfd_gettime(descriptor, &setting) == 0 && is_in_phase(setting, first_ns, before_ns));
    CHECK(timer_gettime(silent, &setting) == 0 && ns_of(setting.it_value) > 0 && is_in_phase(setting, first_ns, before_ns));
    timerfd_settime(descriptor, 0, &DISARMED, NULL);
    timerfd_gettime(descriptor, &setting);
    show_setting(setting);
    timer_delete(blocked);
    timer_delete(silent);
    close(descriptor);
    sigtimedwait(&signals, NULL, &(struct timespec){0});
}

/* Only a handler interrupts a wait. The timers repeat, in case one expires before the wait begins. */
static void test_notifications(void) {
    const struct itimerspec repeating = {{0, SHORT_NS}, {0, SHORT_NS}};
    timer_t threaded, signalling;
    timer_create(tested_clock, &(struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_notify_function = count_thread}, &threaded);
    timer_settime(threaded, 0, &SOON, NULL);
    SHOW(usleep(2 * SHORT_NS / 1000));
    while (notifications == 0) {
        sched_yield();
    }
    signal(SIGALRM, count_signal);
    timer_create(tested_clock, NULL, &signalling);
    timer_settime(signalling, 0, &repeating, NULL);
    CHECK(sleep(1000) > 900);
    sigset_t others;
    sigfillset(&others);
    sigdelset(&others, SIGALRM);
    SHOW(sigsuspend(&others));
    timer_delete(signalling);

    struct timeval period = timeval_of(SOON.it_value);
    setitimer(ITIMER_REAL, &(struct itimerval){period, period}, NULL);
    SHOW(pause());
    struct itimerval left;
    setitimer(ITIMER_REAL, &(struct itimerval){.it_interval = period}, NULL);
    CHECK(getitimer(ITIMER_REAL, &left) == 0 && !timerisset(&left.it_interval) && !timerisset(&left.it_value));
    SHOW(setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = 1000000}, NULL));
    SHOW(alarm(999999999));
    CHECK(alarm(0) > 999999900);
}

static void test_spins(void) {
    for (long end_ns = now_ns() + SHORT_NS; now_ns() < end_ns;) {
    }
    struct pollfd timer = {timerfd_create(tested_clock, 0), POLLIN, 0};
    timerfd_settime(timer.fd, 0, &SOON, NULL);
    while (poll(&timer, 1, 0) == 0) {
    }
}

int main(int argument_count, char **arguments) {
    if (argument_count > 1) {
        out = fopen(arguments[1], "w");
        sigset_t blocked;
        sigemptyset(&blocked);
        sigaddset(&blocked, SIGUSR2);
        sigprocmask(SIG_BLOCK, &blocked, NULL);
        for (tested_clock = CLOCK_REALTIME; tested_clock <= CLOCK_MONOTONIC; tested_clock++) {
            test_deadlines(tested_clock);
            test_single_expirations(false);
            test_single_expirations(true);
            test_periods(SHORT_NS);
            test_periods(-NS_PER_S);
        }
        tested_clock = CLOCK_MONOTONIC;
        test_timeouts();
        test_notifications();
        test_spins();
        fclose(out);
    }
    /* The first request opens the node, and all others are packets. */
    const char *answer = "{\"ready\":true}";
    char line[1024];
    while (fgets(line, sizeof line, stdin)) {
        puts(answer);
        fflush(stdout);
        answer = "{\"verdict\":\"accept\"}";
    }
    return 0;
}
