/* Accepts every packet if waits with an absolute deadline last their length in real time, and exits otherwise. */
#define _GNU_SOURCE
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define WAIT_NS 20000000L
#define NS_PER_S 1000000000L

static long started_ns;

/* The library does not replace this call. */
static long real_ns(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

static const struct timespec *soon(clockid_t clock) {
    static struct timespec deadline;
    started_ns = real_ns();
    clock_gettime(clock, &deadline);
    deadline.tv_nsec += WAIT_NS;
    deadline.tv_sec += deadline.tv_nsec / NS_PER_S;
    deadline.tv_nsec %= NS_PER_S;
    return &deadline;
}

/* A deadline that is not translated has either passed already, or is years away. */
static void check(const char *call) {
    if (real_ns() - started_ns < WAIT_NS / 2) {
        fprintf(stderr, "%s returned early\n", call);
        exit(1);
    }
}

static void wait_on(clockid_t clock) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_condattr_t attributes;
    pthread_cond_t cond;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, clock);
    pthread_cond_init(&cond, &attributes);
    pthread_mutex_lock(&mutex);
    pthread_cond_timedwait(&cond, &mutex, soon(clock));
    check("pthread_cond_timedwait");

    sem_t semaphore;
    sem_init(&semaphore, 0, 0);
    sem_clockwait(&semaphore, clock, soon(clock));
    check("sem_clockwait");

    int word = 0;
    int operation = FUTEX_WAIT_BITSET | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);
    syscall(SYS_futex, &word, operation, 0, soon(clock), NULL, FUTEX_BITSET_MATCH_ANY);
    check("futex");

    clock_nanosleep(clock, TIMER_ABSTIME, soon(clock), NULL);
    check("clock_nanosleep");

    int timer = timerfd_create(clock, 0);
    struct itimerspec setting = {.it_value = *soon(clock)};
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, NULL);
    long expirations;
    if (read(timer, &expirations, sizeof expirations) < 0) {
        exit(1);
    }
    check("timerfd_settime");
}

int main(void) {
    wait_on(CLOCK_REALTIME);
    wait_on(CLOCK_MONOTONIC);
    const char *answer = "{\"ready\":true}";
    for (char line[1024]; fgets(line, sizeof line, stdin); answer = "{\"verdict\":\"accept\"}") {
        puts(answer);
        fflush(stdout);
    }
    return 0;
}
