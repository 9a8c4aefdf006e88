/*
 * Gives each process seeded random bytes instead of the kernel's.
 *
 * Redis, for example, keys its hash tables with random bytes, and their order decides which expired keys it
 * deletes first. gunicorn and redis-py sleep for random times.
 *
 * Each process has its own SplitMix64 generator, so its bytes do not depend on what others do at the same
 * time. A forked child's is seeded from its parent's. A new program's is seeded from its command line and the
 * file named by GROUNDHOG_RANDOM. Without that variable, every function here returns the kernel's bytes.
 */
#undef _FILE_OFFSET_BITS
#include "../preload.h"
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

/* getentropy() refuses longer requests. */
#define MAX_ENTROPY_BYTES 256

/* The layout of the file. `mod.rs` has the same one. */

#define COUNTER_COUNT 511

struct seeds {
    uint64_t boot_seed;
    /* How many programs have started, by the hash of their command lines. */
    _Atomic uint64_t starts[COUNTER_COUNT];
};

/* Null if this process gets the kernel's random bytes. */
static struct seeds *seeds;

static _Atomic uint64_t generator;

/* The process that `generator` was seeded for. */
static _Atomic pid_t generator_owner;

THREAD_LOCAL uint64_t child_seed;

/* The output function of SplitMix64. */
static uint64_t mix(uint64_t word) {
    word = (word ^ (word >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    word = (word ^ (word >> 27)) * UINT64_C(0x94d049bb133111eb);
    return word ^ (word >> 31);
}

static void seed_generator(uint64_t seed) {
    generator = seed;
    generator_owner = getpid();
}

/* A seed that no other process of this boot gets. */
static uint64_t new_seed(uint64_t command_hash) {
    uint64_t earlier_starts = atomic_fetch_add(&seeds->starts[command_hash % COUNTER_COUNT], 1);
    return mix(mix(seeds->boot_seed ^ command_hash) + earlier_starts);
}

static uint64_t next_word(void) { return mix(atomic_fetch_add(&generator, UINT64_C(0x9e3779b97f4a7c15))); }

/* A child that was not created by fork() has a copy of its parent's generator, and would repeat its bytes. */
static void ensure_own_generator(void) {
    if (generator_owner != getpid()) {
        seed_generator(new_seed(0));
    }
}

static void before_fork(void) {
    ensure_own_generator();
    child_seed = next_word();
}

static void in_forked_child(void) { seed_generator(child_seed); }

/* Leaves out digits and paths, because ports and temporary directories differ between two runs of a seed. */
static uint64_t hash_command(int count, char **arguments) {
    uint64_t hash = 0;
    for (int index = 0; index < count; index++) {
        const char *argument = strchr(arguments[index], '/') ? "" : arguments[index];
        for (; *argument; argument++) {
            if (*argument < '0' || *argument > '9') {
                hash = mix(hash + (unsigned char)*argument);
            }
        }
    }
    return hash;
}

/* glibc passes the arguments of main() to constructors. */
__attribute__((constructor)) static void start_generator(int count, char **arguments) {
    const char *path = getenv("GROUNDHOG_RANDOM");
    int descriptor = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (descriptor < 0) {
        return;
    }
    void *address = mmap(NULL, sizeof *seeds, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0);
    close(descriptor);
    if (address != MAP_FAILED) {
        seeds = address;
        seed_generator(new_seed(hash_command(count, arguments)));
        pthread_atfork(before_fork, NULL, in_forked_child);
    }
}

/* Implements getrandom(): fills the buffer from the seeded generator, or from the kernel if there is none. */
ssize_t fill_randomly(char *buffer, size_t length, unsigned flags) {
    if (!seeds) {
        return with_errno(raw_syscall(SYS_getrandom, (long)buffer, (long)length, flags, 0, 0, 0));
    }
    ensure_own_generator();
    for (size_t filled = 0; filled < length; filled += sizeof(uint64_t)) {
        uint64_t word = next_word();
        size_t missing = length - filled;
        memcpy(buffer + filled, &word, missing < sizeof word ? missing : sizeof word);
    }
    return (ssize_t)length;
}

/* Whether a read of this descriptor must return seeded bytes, because it is /dev/random or /dev/urandom. */
bool is_seeded_device(int descriptor) {
    struct stat file;
    return seeds && raw_syscall(SYS_fstat, descriptor, (long)&file, 0, 0, 0, 0) == 0 && S_ISCHR(file.st_mode) &&
           (file.st_rdev == makedev(1, 8) || file.st_rdev == makedev(1, 9));
}

ssize_t getrandom(void *buffer, size_t length, unsigned flags) { return fill_randomly(buffer, length, flags); }

int getentropy(void *buffer, size_t length) {
    if (length > MAX_ENTROPY_BYTES) {
        errno = EIO;
        return -1;
    }
    return fill_randomly(buffer, length, 0) < 0 ? -1 : 0;
}

/* The C library's versions of the functions below reach the kernel without those above. */

void arc4random_buf(void *buffer, size_t length) {
    for (size_t filled = 0; filled < length;) {
        ssize_t count = fill_randomly((char *)buffer + filled, length - filled, 0);
        if (count < 0 && errno != EINTR) {
            abort();
        }
        filled += count < 0 ? 0 : (size_t)count;
    }
}

uint32_t arc4random(void) {
    uint32_t word;
    arc4random_buf(&word, sizeof word);
    return word;
}

uint32_t arc4random_uniform(uint32_t bound) {
    uint64_t word;
    arc4random_buf(&word, sizeof word);
    return bound ? (uint32_t)(word % bound) : 0;
}

/* The read callback of a stream that replaces /dev/urandom or /dev/random. */
static ssize_t read_stream(void *cookie, char *buffer, size_t length) {
    (void)cookie;
    return fill_randomly(buffer, length, 0);
}

static int close_device(void *cookie) { return fclose(cookie); }

/*
 * Opens a file with the C library's `function_name`. A stream does not call read(), so that of a random device
 * is wrapped in a seeded one. It keeps the device's descriptor, which some programs pass to fstat() or read().
 */
static FILE *open_stream(const char *function_name, const char *path, const char *mode) {
    __typeof__(fopen) *function = (__typeof__(fopen) *)dlsym(RTLD_NEXT, function_name);
    FILE *file = function(path, mode);
    if (!file || mode[0] != 'r' || !is_seeded_device(fileno(file))) {
        return file;
    }
    FILE *seeded = fopencookie(file, "r", (cookie_io_functions_t){.read = read_stream, .close = close_device});
    if (!seeded) {
        return file;
    }
    seeded->_fileno = fileno(file);
    return seeded;
}

FILE *fopen(const char *path, const char *mode) { return open_stream("fopen", path, mode); }

FILE *fopen64(const char *path, const char *mode) { return open_stream("fopen64", path, mode); }
