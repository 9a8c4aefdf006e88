/*
 * Copies the data of a write to a file, so that the trace and the real file get the same bytes.
 *
 * strace reads the data before the kernel does, and another thread or process may change it in between. MariaDB, for
 * example, appends to its last log block while that block is being written. Linux may store either version.
 */
#include "../preload.h"
#include <limits.h>
#include <sys/mman.h>
#include <sys/stat.h>

/* A longer write cannot be traced. `MAX_WRITE_BYTES` in `trace/mod.rs` has the same value. */
#define MAX_WRITE_BYTES ((size_t)16 << 20)

/* Each copy has the offset of its original in a block of this size, because O_DIRECT checks the alignment. */
#define BLOCK_BYTES ((size_t)4096)

static size_t whole_blocks(size_t bytes) { return (bytes + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES; }

static size_t offset_in_block(const struct iovec *part) { return (uintptr_t)part->iov_base % BLOCK_BYTES; }

static size_t room_for(const struct iovec *part) { return whole_blocks(offset_in_block(part) + part->iov_len); }

static bool is_regular_file(int descriptor) {
    struct stat file;
    return raw_syscall(SYS_fstat, descriptor, (long)&file, 0, 0, 0, 0) == 0 && S_ISREG(file.st_mode);
}

/* Returns the original if it cannot be copied, so that the kernel reports any error in the arguments. */
const struct iovec *snapshot_parts(struct snapshot *snapshot, int descriptor, const struct iovec *parts, int count) {
    if (!parts || count <= 0 || count > IOV_MAX || !is_regular_file(descriptor)) {
        return parts;
    }
    size_t list_bytes = whole_blocks((size_t)count * sizeof *parts);
    size_t size = list_bytes;
    size_t data_bytes = 0;
    for (int index = 0; index < count; index++) {
        if (parts[index].iov_len > MAX_WRITE_BYTES - data_bytes) {
            return parts;
        }
        data_bytes += parts[index].iov_len;
        size += room_for(&parts[index]);
    }

    /* A signal handler may write, so malloc() is ruled out. */
    long mapping = raw_syscall(SYS_mmap, 0, (long)size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapping < 0) {
        return parts;
    }
    *snapshot = (struct snapshot){.mapping = mapping, .size = size};
    struct iovec *copies = (struct iovec *)mapping;
    char *block = (char *)mapping + list_bytes;
    for (int index = 0; index < count; index++) {
        copies[index] = (struct iovec){block + offset_in_block(&parts[index]), parts[index].iov_len};
        block += room_for(&parts[index]);
    }

    /* Unlike memcpy(), this does not crash on a bad address. */
    long thread = raw_syscall(SYS_gettid, 0, 0, 0, 0, 0, 0);
    long copied = raw_syscall(SYS_process_vm_readv, thread, (long)copies, count, (long)parts, count, 0);
    return copied == (long)data_bytes ? copies : parts;
}

const void *snapshot_bytes(struct snapshot *snapshot, int descriptor, const void *bytes, size_t size) {
    struct iovec part = {(void *)bytes, size};
    return snapshot_parts(snapshot, descriptor, &part, 1)->iov_base;
}

void drop_snapshot(struct snapshot *snapshot) {
    if (snapshot->size > 0) {
        raw_syscall(SYS_munmap, snapshot->mapping, (long)snapshot->size, 0, 0, 0, 0);
    }
}
