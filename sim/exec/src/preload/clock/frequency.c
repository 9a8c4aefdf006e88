/*
 * Answers the question for the processor's frequency, so that a program does not measure it.
 *
 * Abseil, which Node.js and gRPC use, asks when a thread first finds one of its mutexes locked. Without an answer it
 * compares the cycle counter with the clock, in sleeps of up to 255 ms, and other threads wait for it. Real time would
 * then decide whether and when the program pauses in simulated time.
 */
#undef _FILE_OFFSET_BITS
#include "../preload.h"
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>

/* Most kernels lack this file. */
static const char FREQUENCY_PATH[] = "/sys/devices/system/cpu/cpu0/tsc_freq_khz";

static const char FREQUENCY_KHZ[] = "2000000\n";

static int open_frequency(int flags) {
    int ends[2];
    if (pipe2(ends, flags & O_CLOEXEC) != 0) {
        return -1;
    }
    raw_syscall(SYS_write, ends[1], (long)FREQUENCY_KHZ, strlen(FREQUENCY_KHZ), 0, 0, 0);
    close(ends[1]);
    return ends[0];
}

/* The C library declares `path` as never null, but the kernel answers a null one with EFAULT. */
static bool is_frequency_path(const char *volatile path) { return path && strcmp(path, FREQUENCY_PATH) == 0; }

#define OPENS(name)                                                                                                    \
    int name(const char *path, int flags, ...) {                                                                       \
        if (is_frequency_path(path) && is_simulated()) {                                                               \
            return open_frequency(flags);                                                                              \
        }                                                                                                              \
        va_list list;                                                                                                  \
        va_start(list, flags);                                                                                         \
        mode_t mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(list, mode_t) : 0;                \
        va_end(list);                                                                                                  \
        return NEXT(name)(path, flags, mode);                                                                          \
    }

OPENS(open)
OPENS(open64)
