"""Reads the records of a replica; written only from docs/formats/partition-state.md and write-ahead-log.md."""

import functools
import operator
import os
import struct

from xxh3 import u32, u64, xxh3

CHECKPOINT_BLOCK, CHECKPOINT_HEADER, BLOCK_HEADER = 4096, 48, 22
DATA, INDEX, TOP = 0, 1, 2
LOCATION, TOMBSTONE, PURGE = 1, 2, 3


class Input:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, size):
        assert self.at + size <= len(self.data), "truncated"
        self.at += size
        return self.data[self.at - size:self.at]

    def fields(self, layout):
        return struct.unpack("<" + layout, self.take(struct.calcsize("<" + layout)))

    def varint(self):
        value = shift = 0
        while True:
            byte = self.take(1)[0]
            value |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return value

    def more(self):
        return self.at < len(self.data)


def lz4(block):
    source, out = Input(block), bytearray()

    def length(nibble):
        total, more = nibble, nibble == 15
        while more:
            byte = source.take(1)[0]
            total, more = total + byte, byte == 255
        return total

    while True:
        token = source.take(1)[0]
        out += source.take(length(token >> 4))
        if not source.more():
            return bytes(out)
        distance, = source.fields("H")
        size = length(token & 15) + 4
        out += (out[-distance:] * (size // distance + 1))[:size] if distance < size else out[-distance:len(out) - distance + size]


def contents(path):
    with open(path, "rb") as file:
        return file.read()


class Table:
    def __init__(self, directory, source):
        self.number, self.top_offset, self.top_size, self.newest, self.sections, self.bytes, _ = source.fields("IQIQHQQ")
        self.values = dict(source.fields("IQ") for _ in range(source.fields("I")[0]))
        self.data = contents(os.path.join(directory, f"table-{self.number}"))
        assert len(self.data) == self.top_offset + self.top_size

    def block(self, kind, offset, size):
        """Its filter, and its records as (key, version, kind, value)."""
        stored = self.data[offset:offset + size]
        checksum, magic, found, compressed, payload_size, content_size = Input(stored).fields("Q4sBBII")
        assert checksum == xxh3(stored[8:]) ^ self.number << 40 ^ offset, f"checksum at {offset} of table {self.number}"
        assert (magic, found, payload_size) == (b"VXTB", kind, size - BLOCK_HEADER)
        content = Input(lz4(stored[BLOCK_HEADER:]) if compressed else stored[BLOCK_HEADER:])
        assert len(content.data) == content_size
        bloom, records, key = content.take(content.varint()), [], b""
        while content.more():
            shared, own, version, tag = (content.varint() for _ in range(4))
            assert shared == 0 or len(records) % 8 != 0
            key = key[:shared] + content.take(own)
            records.append((key, version, tag & 3, content.take(tag >> 2)))
        return bloom, records

    def records(self):
        """All versions, found through the index."""
        lowest = b""
        for top_bound, _, _, index in self.block(TOP, self.top_offset, self.top_size)[1]:
            bloom, blocks = self.block(INDEX, *struct.unpack("<QI", index))
            for bound, _, _, data in blocks:
                records = self.block(DATA, *struct.unpack("<QI", data))[1]
                assert lowest <= records[0][0] and records[-1][0] < bound <= top_bound
                assert in_filter(bloom, records[0][0]) and in_filter(bloom, records[-1][0][:33])
                assert all(self.sections >> key[0] & 1 and version <= self.newest for key, version, _, _ in records)
                lowest = bound
                yield from records


def in_filter(bloom, key):
    high, low = divmod(xxh3(key), 1 << 32)
    bits = ((low + probe * high) % (1 << 32) * 8 * len(bloom) >> 32 for probe in range(7))
    return all(bloom[bit // 8] >> bit % 8 & 1 for bit in bits)


def checkpoint_content(path):
    data = contents(path)
    *blocks, parity = [data[at:at + CHECKPOINT_BLOCK] for at in range(0, len(data), CHECKPOINT_BLOCK)]
    assert functools.reduce(operator.xor, map(int.from_bytes, blocks)) == int.from_bytes(parity)
    assert all(u64(block, 40) == xxh3(block[:40]) ^ xxh3(block[CHECKPOINT_HEADER:]) for block in blocks)
    return b"".join(block[CHECKPOINT_HEADER:CHECKPOINT_HEADER + u32(block, 32)] for block in blocks)


def data_blocks(checkpoint):
    """(path, offset, records) of each one in the tables of the checkpoint with this path."""
    directory, source = os.path.dirname(checkpoint), Input(checkpoint_content(checkpoint))
    for table in [Table(directory, source) for _ in range(source.fields("QQQQQI")[-1])]:
        for _, _, _, index in table.block(TOP, table.top_offset, table.top_size)[1]:
            for _, _, _, data in table.block(INDEX, *struct.unpack("<QI", index))[1]:
                offset, size = struct.unpack("<QI", data)
                yield os.path.join(directory, f"table-{table.number}"), offset, table.block(DATA, offset, size)[1]


def present_records(checkpoint):
    """{(partition key, name): value} of the checkpoint with this path."""
    directory, source = os.path.dirname(checkpoint), Input(checkpoint_content(checkpoint))
    count, size, digest, _, _, tables = source.fields("QQQQQI")
    newest = {}
    for table in [Table(directory, source) for _ in range(tables)]:
        for key, version, kind, value in table.records():
            assert kind != LOCATION or u32(value, 4) in table.values
            newest.setdefault(key, (version, kind, value))
    files, present = {}, {}
    for key, (version, kind, value) in newest.items():
        if kind == LOCATION:
            length, number, offset, checksum = struct.unpack("<IIQQ", value)
            if number not in files:
                files[number] = contents(os.path.join(directory, f"values-{number}"))
            value = files[number][offset:offset + length]
            assert xxh3(value) == checksum
        if kind not in (TOMBSTONE, PURGE):
            assert key[0] == (key[33] >> 4 if len(key) > 33 else 0)
            present[key[1:33], key[33:]] = value
            digest -= xxh3(key) * (2 * version + 1)
    assert digest % (1 << 64) == 0
    assert (count, size) == (len(present), sum(33 + len(name) + len(value) for (_, name), value in present.items()))
    return present
