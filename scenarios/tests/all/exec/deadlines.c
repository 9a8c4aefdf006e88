/*
 * A program for `groundhog exec` that tests waits with an absolute deadline.
 *
 * Groundhog preloads a library that shows a program its node's simulated clocks. The kernel keeps real time,
 * so the library must translate each deadline. This program waits 20 ms in each such call, on both clocks,
 * and exits if one returns early. Otherwise it accepts every packet.
 */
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

static long wait_started_ns;

/* Real time. The preloaded library does not replace this raw system call. */
static long real_ns(void) {
    struct timespec now;
    syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
    return now.tv_sec * NS_PER_S + now.tv_nsec;
}

/* Notes the start of a wait, and returns a deadline WAIT_NS ahead on `clock`. */
static const struct timespec *start_wait(clockid_t clock) {
    static struct timespec deadline;
    wait_started_ns = real_ns();
    clock_gettime(clock, &deadline);
    deadline.tv_nsec += WAIT_NS;
    deadline.tv_sec += deadline.tv_nsec / NS_PER_S;
    deadline.tv_nsec %= NS_PER_S;
    return &deadline;
}

/* A deadline that is not translated has either passed already, or is years away. */
static void exit_if_early(const char *call) {
    if (real_ns() - wait_started_ns < WAIT_NS / 2) {
        fprintf(stderr, "%s returned early\n", call);
        exit(1);
    }
}

static void test_waits_on(clockid_t clock) {
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_condattr_t attributes;
    pthread_cond_t cond;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, clock);
    pthread_cond_init(&cond, &attributes);
    pthread_mutex_lock(&mutex);
    pthread_cond_timedwait(&cond, &mutex, start_wait(clock));
    exit_if_early("pthread_cond_timedwait");

    sem_t semaphore;
    sem_init(&semaphore, 0, 0);
    sem_clockwait(&semaphore, clock, start_wait(clock));
    exit_if_early("sem_clockwait");

    int word = 0;
    int operation = FUTEX_WAIT_BITSET | (clock == CLOCK_REALTIME ? FUTEX_CLOCK_REALTIME : 0);
    syscall(SYS_futex, &word, operation, 0, start_wait(clock), NULL, FUTEX_BITSET_MATCH_ANY);
    exit_if_early("futex");

    clock_nanosleep(clock, TIMER_ABSTIME, start_wait(clock), NULL);
    exit_if_early("clock_nanosleep");

    int timer = timerfd_create(clock, 0);
    struct itimerspec setting = {.it_value = *start_wait(clock)};
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &setting, NULL);
    long expirations;
    if (read(timer, &expirations, sizeof expirations) < 0) {
        exit(1);
    }
    exit_if_early("timerfd_settime");
}

int main(void) {
    test_waits_on(CLOCK_REALTIME);
    test_waits_on(CLOCK_MONOTONIC);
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
