"""`client.py TOKEN PORT` makes calls for each line of its input, and prints the counter of all clients."""

import asyncio
import sys

from hamok_client import Client, Denied, encode


async def make_calls(client: Client, token: str, text: str) -> int:
    copy = await client.follow("texts")
    former = await client.get("texts", "last")
    assert await client.set("texts", "last", text) == former
    assert copy.get("last") == text

    await client.push("line", text, "second")
    popped = await client.command(["Command", "line", ["Queue", ["Pop", 9]]], [("line", "CBOR")])
    assert popped[:2] == ["Values", [encode(text), encode("second")]]

    try:
        await client.set("private", "last", text)
        assert token == "trusted"
    except Denied:
        assert token == "limited"

    return await client.add("counts", "rounds")


async def main(token: str, port: str) -> None:
    async with Client([port], token, timeout=120) as client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(await make_calls(client, token, line.strip()), flush=True)


asyncio.run(main(*sys.argv[1:]))
