/*
 * Fails writes and flushes in the directory named by GROUNDHOG_DISK, when Groundhog asks for that.
 *
 * A failed call never reaches the kernel. In place of a failed flush, a harmless call can mark the trace. The C
 * library's streams write without these functions, so only their fsync can fail.
 */
#undef _FILE_OFFSET_BITS
#include "../preload.h"
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The offset by which `trace/flushes.rs` recognises that call. */
#define FAILED_FLUSH_OFFSET 0x67726f756e64

/* A copy, because some programs overwrite their environment. */
static char directory[PATH_MAX];

__attribute__((constructor)) static void find_directory(void) {
    const char *path = getenv("GROUNDHOG_DISK");
    snprintf(directory, sizeof directory, "%s", path ? path : "");
}

/* The part of a descriptor's path below the directory, or NULL if it is elsewhere. It is stored in `path`. */
static const char *path_in_directory(int descriptor, char path[PATH_MAX]) {
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    path[length < 0 ? 0 : length] = '\0';
    size_t prefix = strlen(directory);
    if (prefix == 0 || strncmp(path, directory, prefix) != 0) {
        return NULL;
    }
    if (path[prefix] == '\0') {
        return ".";
    }
    return path[prefix] == '/' ? path + prefix + 1 : NULL;
}

/* Whether this call must fail. If so, `errno` is set. */
static bool fails(int descriptor, bool is_flush) {
    struct disk_errors *errors = shared ? &shared->disk_errors : NULL;
    struct stat file;
    if (!errors || !errors->error || raw_syscall(SYS_fstat, descriptor, (long)&file, 0, 0, 0, 0) != 0) {
        return false;
    }
    enum disk_call call = S_ISDIR(file.st_mode) ? DIRECTORY_FLUSH : is_flush ? FILE_FLUSH : FILE_WRITE;
    if (call != errors->call || !(S_ISREG(file.st_mode) || S_ISDIR(file.st_mode))) {
        return false;
    }
    char buffer[PATH_MAX];
    const char *path = path_in_directory(descriptor, buffer);
    if (!path) {
        return false;
    }
    int64_t number = atomic_fetch_add(&errors->calls, 1);
    if (number < errors->first || number >= errors->end) {
        return false;
    }
    snprintf(errors->path, sizeof errors->path, "%.*s", (int)sizeof errors->path - 1, path);
    errors->failures++;
    if (is_flush && errors->traces_flush) {
        raw_syscall(SYS_sync_file_range, descriptor, FAILED_FLUSH_OFFSET, 0, 0, 0, 0);
    }
    errno = (int)errors->error;
    return true;
}

/* Defines a function that may fail. A signal handler may call it, so the real one is looked up in advance. */
#define MAY_FAIL(type, name, is_flush, parameters, arguments)                                                          \
    static __typeof__(name) *next_##name;                                                                              \
    __attribute__((constructor)) static void find_##name(void) { next_##name = find_next(#name); }                     \
    type name parameters {                                                                                             \
        if (fails(fd, is_flush)) {                                                                                     \
            return -1;                                                                                                 \
        }                                                                                                              \
        if (!next_##name) {                                                                                            \
            find_##name();                                                                                             \
        }                                                                                                              \
        struct snapshot snapshot __attribute__((cleanup(drop_snapshot))) = {0};                                        \
        return next_##name arguments;                                                                                  \
    }

/* The data to write, which no other thread can change any more. */
#define BYTES snapshot_bytes(&snapshot, fd, bytes, size)
#define PARTS snapshot_parts(&snapshot, fd, parts, count)

MAY_FAIL(ssize_t, write, false, (int fd, const void *bytes, size_t size), (fd, BYTES, size))
MAY_FAIL(ssize_t, pwrite, false, (int fd, const void *bytes, size_t size, off_t at), (fd, BYTES, size, at))
MAY_FAIL(ssize_t, pwrite64, false, (int fd, const void *bytes, size_t size, off64_t at), (fd, BYTES, size, at))
MAY_FAIL(ssize_t, writev, false, (int fd, const struct iovec *parts, int count), (fd, PARTS, count))
MAY_FAIL(ssize_t, pwritev, false, (int fd, const struct iovec *parts, int count, off_t at), (fd, PARTS, count, at))
MAY_FAIL(ssize_t, pwritev64, false, (int fd, const struct iovec *parts, int count, off64_t at), (fd, PARTS, count, at))
MAY_FAIL(ssize_t, pwritev2, false, (int fd, const struct iovec *parts, int count, off_t at, int flags),
         (fd, PARTS, count, at, flags))
MAY_FAIL(ssize_t, pwritev64v2, false, (int fd, const struct iovec *parts, int count, off64_t at, int flags),
         (fd, PARTS, count, at, flags))
MAY_FAIL(int, fsync, true, (int fd), (fd))
MAY_FAIL(int, fdatasync, true, (int fd), (fd))
