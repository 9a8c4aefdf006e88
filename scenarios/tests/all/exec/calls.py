"""A program for `groundhog exec` that stores packet ids with uncommon system calls. Usage: calls.py MODE.

The ids are kept in the file `ids`, separated by spaces. Each mode in MODES stores a new id in another way,
and some of them fail to make it durable. `system_calls.rs` checks that Groundhog tells them apart.
"""

import contextlib
import ctypes
import json
import mmap
import os
import sys
from collections.abc import Callable
from pathlib import Path

PAGE_BYTES = 4_096
TABLE_BYTES = 16 * PAGE_BYTES
IDS = Path("ids")
# SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER
WRITE_AND_WAIT = 7
# An offset that makes pwritev2 use the file position.
CURRENT_POSITION = -1

libc = ctypes.CDLL(None)
directory = os.open(".", os.O_RDONLY)
table = os.open(IDS, os.O_RDWR | os.O_CREAT)
os.ftruncate(table, TABLE_BYTES)
os.fsync(table)
os.fsync(directory)
seen = IDS.read_bytes().replace(b"\0", b" ").split()
written_bytes = len(IDS.read_bytes().rstrip(b"\0"))


def append(entry: bytes) -> None:
    global written_bytes
    written_bytes += os.pwrite(table, entry, written_bytes)


def write_all_ids(flags: int = os.O_CREAT | os.O_TRUNC, path: str = "new") -> int:
    """Writes every id to another file, and returns its open descriptor."""
    file = os.open(path, os.O_RDWR | flags)
    os.write(file, b" ".join(seen) + b" ")
    return file


def publish(source: str) -> None:
    """Replaces the table with a second name of `source`."""
    Path("link").unlink(missing_ok=True)
    os.link(source, "link", src_dir_fd=directory, follow_symlinks=True)
    os.rename("link", IDS)


def syncfs(entry: bytes) -> None:
    """Safe: flushes the whole file system, through a descriptor outside the working directory."""
    append(entry)
    parent = os.open("..", os.O_RDONLY)
    assert libc.syncfs(parent) == 0
    os.close(parent)


def sync_file_range(entry: bytes) -> None:
    """Unsafe: this call writes the pages, but does not make them durable."""
    append(entry)
    assert libc.sync_file_range(table, ctypes.c_long(0), ctypes.c_long(0), WRITE_AND_WAIT) == 0


def msync(entry: bytes, offset: int) -> None:
    """Flushes half of the table from `offset`. That is safe only for the first half, which holds the ids."""
    append(entry)
    with mmap.mmap(table, PAGE_BYTES) as mapping:
        mapping.resize(TABLE_BYTES)
        mapping.flush(offset, TABLE_BYTES // 2)


def o_path(_entry: bytes) -> None:
    """Unsafe: fsync fails on an O_PATH descriptor, so the rename is not durable."""
    file = write_all_ids()
    os.fsync(file)
    os.close(file)
    os.rename("new", IDS)
    handle = os.open(".", os.O_PATH)
    with contextlib.suppress(OSError):
        os.fsync(handle)
    os.close(handle)


def link(flush_directory: bool) -> None:
    """Replaces the table through a hard link, which is safe only if the directory is flushed."""
    Path("new").unlink(missing_ok=True)
    file = write_all_ids()
    os.fsync(file)
    os.close(file)
    publish("new")
    if flush_directory:
        os.fsync(directory)


def unnamed(_entry: bytes) -> None:
    """Safe: writes an unnamed O_TMPFILE file, links it into place and flushes the directory."""
    file = write_all_ids(os.O_TMPFILE, ".")
    os.fsync(file)
    publish(f"/proc/self/fd/{file}")
    os.close(file)
    os.fsync(directory)


def copy(flush: bool) -> None:
    """Copies the first two bytes with sendfile and the rest with copy_file_range. Safe only if flushed."""
    source = write_all_ids()
    os.lseek(table, 0, os.SEEK_SET)
    copied_bytes = os.sendfile(table, source, 0, 2)
    os.copy_file_range(source, table, TABLE_BYTES, copied_bytes)
    os.close(source)
    if flush:
        os.fsync(table)


MODES: dict[str, Callable[[bytes], None]] = {
    "syncfs": syncfs,
    "sync-file-range": sync_file_range,
    "msync": lambda entry: msync(entry, 0),
    "msync-elsewhere": lambda entry: msync(entry, TABLE_BYTES // 2),
    "o-path": o_path,
    "link": lambda _entry: link(flush_directory=True),
    "link-unflushed": lambda _entry: link(flush_directory=False),
    "unnamed": unnamed,
    "copy": lambda _entry: copy(flush=True),
    "copy-unflushed": lambda _entry: copy(flush=False),
}

for line in sys.stdin:
    request = json.loads(line)
    packet_id = f"{request.get('id')};".encode()
    if request["do"] == "open":
        answer = b'{"ready":true}\n'
    elif packet_id in seen:
        answer = b'{"verdict":"refuse"}\n'
    else:
        seen.append(packet_id)
        MODES[sys.argv[1]](b" " + packet_id + b" ")
        answer = b'{"verdict":"accept"}\n'
    # This is pwritev2, which Bun uses for its standard output.
    os.pwritev(sys.stdout.fileno(), [answer], CURRENT_POSITION, os.RWF_APPEND)
