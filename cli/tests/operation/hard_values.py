"""Stores values that are hard to print in the map `values`, with the keys 0, 1 and so on."""

import asyncio
import sys

import cbor2
from hamok_client import Client, encode, read_token


def hard_values() -> list[bytes]:
    doubled: list[object] = []
    for _ in range(60):
        doubled = [doubled, doubled]

    return [
        cbor2.dumps("\x1b[2J\x7f\x9b\u202e\n"),
        cbor2.dumps({b"bytes": 1, (1, 2): 3}),
        cbor2.dumps(doubled, value_sharing=True),
        cbor2.dumps(10**5000),
        cbor2.dumps(cbor2.CBORTag(1, 1e300)),  # a date out of range
        cbor2.dumps(cbor2.CBORTag(35, "(")),  # an invalid regular expression
        cbor2.dumps(cbor2.CBORTag(999, ["\x1b", b"\x1b"])),
        bytes.fromhex("d81c81d81d00"),  # an array that contains itself
        b"\x81" * 50_000 + b"\x00",
        b"\x61\xff",  # invalid UTF-8
        b"\x82\x00",  # truncated
    ]


async def main() -> None:
    entries = [[encode(number), value] for number, value in enumerate(hard_values())]
    async with Client([sys.argv[1]], read_token(None)) as client:
        await client.command(["Command", "values", ["Map", ["Set", entries]]])


asyncio.run(main())
