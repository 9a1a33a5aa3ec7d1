"""Classifies the writes in a ZooKeeper server's transaction log."""

import mmap
import struct
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

_FILE_HEADER_BYTES = 16
# The checksum and the length of a record.
_FRAME = struct.Struct(">8xi")
# The session, the client's request number, the zxid, the time and the type.
_HEADER = struct.Struct(">12xq8xi")
_ERROR, _CHECK, _MULTI = -1, 13, 14


def _records(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as log:
        offset = _FILE_HEADER_BYTES
        # The server pads the file with zeros, and ends each record with one more byte.
        while offset + _FRAME.size <= len(log) and (length := _FRAME.unpack_from(log, offset)[0]):
            offset += _FRAME.size
            yield log[offset : offset + length]
            offset += length + 1


def _operations(multi: bytes) -> Iterator[int]:
    offset = _HEADER.size + 4
    for _ in range(struct.unpack_from(">i", multi, _HEADER.size)[0]):
        kind, length = struct.unpack_from(">ii", multi, offset)
        yield kind
        offset += 8 + length


def count(directory: Path, zxids: range) -> Counter[str]:
    """Counts the given transactions as `failed`, `heartbeat` (only successful checks) or `other`."""
    counts = Counter[str]()
    for path in directory.glob("version-2/log.*"):
        for record in _records(path):
            zxid, kind = _HEADER.unpack_from(record)
            if zxid in zxids:
                kinds = set(_operations(record)) if kind == _MULTI else {kind}
                counts["failed" if _ERROR in kinds else "heartbeat" if kinds == {_CHECK} else "other"] += 1
    if counts.total() != len(zxids):
        raise RuntimeError(f"the transaction log has {counts.total()} of {len(zxids)} writes")
    return counts
