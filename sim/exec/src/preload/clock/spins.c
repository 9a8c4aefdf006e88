/*
 * Lets simulated time pass for a thread that waits without blocking.
 *
 * The clocks stand still while a thread runs, so a loop that waits for them would never end. A thread that
 * keeps reading them, polling or yielding at one instant therefore sleeps for a moment. Only its own calls
 * count, so the speed of the machine does not matter.
 */
#include "../preload.h"
#include <sched.h>

#define READS_PER_SLEEP 50000
#define SLEEP_NS INT64_C(1000000)

/* A system call takes about as long as this many reads of a clock. */
#define READS_PER_POLL 25

THREAD_LOCAL int64_t counted_instant_ns;
THREAD_LOCAL int reads_at_instant;

static void count(int reads) {
    int64_t now_ns = published().monotonic_ns;
    if (counted_instant_ns != now_ns) {
        counted_instant_ns = now_ns;
        reads_at_instant = 0;
    }
    reads_at_instant += reads;
    if (reads_at_instant >= READS_PER_SLEEP) {
        reads_at_instant = 0;
        sleep_through_signals(SLEEP_NS);
    }
}

void count_clock_read(void) { count(1); }

void count_poll(void) { count(READS_PER_POLL); }

int sched_yield(void) {
    if (is_simulated()) {
        count_poll();
    }
    return (int)with_errno(raw_syscall(SYS_sched_yield, 0, 0, 0, 0, 0, 0));
}
