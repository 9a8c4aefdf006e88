/* Reads the simulated clocks, and computes deadlines on them. */
#include "../preload.h"
#include <sys/time.h>

/* Reads both clocks in the file, and retries if Groundhog is in the middle of writing them. */
struct reading published(void) {
    const volatile struct reading *copies = shared->readings;
    struct reading reading;
    do {
        reading = copies[0];
    } while (reading.wall_ns != copies[1].wall_ns || reading.monotonic_ns != copies[1].monotonic_ns);
    return reading;
}

static bool is_wall(clockid_t clock) {
    return clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE || clock == CLOCK_REALTIME_ALARM || clock == CLOCK_TAI;
}

/* Whether this clock is simulated. Others, such as CPU-time clocks, stay real. */
bool is_replaced(clockid_t clock) {
    bool is_monotonic = clock == CLOCK_MONOTONIC || clock == CLOCK_MONOTONIC_COARSE || clock == CLOCK_MONOTONIC_RAW ||
                        clock == CLOCK_BOOTTIME || clock == CLOCK_BOOTTIME_ALARM;
    return (is_wall(clock) || is_monotonic) && is_simulated();
}

struct timespec to_timespec(int64_t ns) { return (struct timespec){ns / NS_PER_S, ns % NS_PER_S}; }

/* Times saturate after 292 years, as in the kernel. */
int64_t add_ns(int64_t first, int64_t second) { return first > INT64_MAX - second ? INT64_MAX : first + second; }

int64_t to_ns(const struct timespec *time) {
    return time->tv_sec >= INT64_MAX / NS_PER_S ? INT64_MAX : time->tv_sec * NS_PER_S + time->tv_nsec;
}

/* Whether the process has simulated clocks, and `time` is valid. */
bool is_convertible(const struct timespec *time) {
    return time && time->tv_sec >= 0 && time->tv_nsec >= 0 && time->tv_nsec < NS_PER_S && is_simulated();
}

struct deadline deadline_after(int64_t length_ns) {
    return (struct deadline){add_ns(published().monotonic_ns, length_ns), false};
}

struct deadline deadline_at(clockid_t clock, const struct timespec *time) {
    int64_t ns = to_ns(time);
    /* 0 would be NEVER. */
    return (struct deadline){ns > 0 ? ns : 1, is_wall(clock)};
}

/* Negative if the deadline is in the future. */
int64_t ns_since(struct deadline deadline) {
    struct reading reading = published();
    return (deadline.is_wall ? reading.wall_ns : reading.monotonic_ns) - deadline.ns;
}

/* The time that is left, which is 0 if the deadline has passed or is NEVER. */
int64_t ns_until(struct deadline deadline) {
    int64_t late_ns = ns_since(deadline);
    return late_ns < 0 ? -late_ns : 0;
}

bool has_passed(struct deadline deadline) { return deadline.ns != 0 && ns_since(deadline) >= 0; }

static int read_clock(clockid_t clock, struct timespec *time) {
    if (!is_replaced(clock)) {
        return (int)with_errno(raw_syscall(SYS_clock_gettime, clock, (long)time, 0, 0, 0, 0));
    }
    count_clock_read();
    struct reading now = published();
    *time = to_timespec(is_wall(clock) ? now.wall_ns : now.monotonic_ns);
    return 0;
}

int clock_gettime(clockid_t clock, struct timespec *time) { return read_clock(clock, time); }

int timespec_get(struct timespec *time, int base) {
    return base == TIME_UTC && read_clock(CLOCK_REALTIME, time) == 0 ? base : 0;
}

/*
 * Defined under another C name, because the header declares that `time` is never null, although callers pass
 * null.
 */
int simulated_gettimeofday(struct timeval *time, void *zone) __asm__("gettimeofday");
int simulated_gettimeofday(struct timeval *time, void *zone) {
    if (zone) {
        raw_syscall(SYS_gettimeofday, 0, (long)zone, 0, 0, 0, 0);
    }
    if (time) {
        struct timespec wall = {0};
        read_clock(CLOCK_REALTIME, &wall);
        *time = (struct timeval){wall.tv_sec, wall.tv_nsec / 1000};
    }
    return 0;
}

time_t time(time_t *seconds) {
    struct timespec wall = {0};
    read_clock(CLOCK_REALTIME, &wall);
    if (seconds) {
        *seconds = wall.tv_sec;
    }
    return wall.tv_sec;
}
