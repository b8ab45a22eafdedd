"""Turns a protobuf response of kube-apiserver into a request body, so that no encoder of ours is involved."""

from collections.abc import Callable, Iterator

MAGIC = b"k8s\0"
RAW, METADATA, UID, RESOURCE_VERSION, MANAGED_FIELDS = 2, 1, 5, 6, 17


def read_varint(data: bytes, start: int) -> tuple[int, int]:
    """Return a varint and the offset after it."""
    end = next(i for i in range(start, len(data)) if data[i] < 0x80) + 1
    return sum((byte & 0x7F) << 7 * i for i, byte in enumerate(data[start:end])), end


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def delimited(tag: int, payload: bytes) -> bytes:
    return varint(tag << 3 | 2) + varint(len(payload)) + payload


def fields(message: bytes) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield the tag, the encoding and the payload of each varint or length-delimited field."""
    start = 0
    while start < len(message):
        key, offset = read_varint(message, start)
        number, offset = read_varint(message, offset)
        end = offset + (number if key & 7 == 2 else 0)
        yield key >> 3, message[start:end], message[offset:end]
        start = end


def edit(message: bytes, tag: int, change: Callable[[bytes], bytes]) -> bytes:
    return b"".join(delimited(t, change(payload)) if t == tag else whole for t, whole, payload in fields(message))


def as_request(response: bytes, resource_version: str) -> bytes:
    """Return the object without its UID and managed fields, and with another resource version."""

    def metadata(message: bytes) -> bytes:
        kept = (whole for tag, whole, _ in fields(message) if tag not in (UID, RESOURCE_VERSION, MANAGED_FIELDS))
        return b"".join(kept) + delimited(RESOURCE_VERSION, resource_version.encode())

    return MAGIC + edit(response.removeprefix(MAGIC), RAW, lambda raw: edit(raw, METADATA, metadata))
