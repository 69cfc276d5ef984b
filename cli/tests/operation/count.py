"""Counts with the example client until the file `done` exists. Checks each sum and each change."""

import asyncio
import sys
from pathlib import Path

from hamok_client import Client, Variant


class Unlucky(Client):
    """Sometimes loses its connection after a command has run, and before the reply has arrived."""

    replies = losses = 0

    def _apply(self, update: list[Variant], index: int) -> None:
        if {"Change", "Reply"} <= {message[0] for message in update}:
            self.replies += 1
            if self.replies % 10 == 1:
                self.losses += 1
                raise ConnectionResetError
        super()._apply(update, index)


async def main() -> None:
    async with Unlucky(sys.argv[1].split(","), Path("hamok.tokens").read_text().strip()) as client:
        copy = await client.follow("counts")
        assert copy.events.get_nowait()["event"] == "contents"
        count = 0
        while not Path("done").exists():
            count += 1
            assert await client.add("counts", "n") == count
            assert copy.events.get_nowait()["value"] == copy.get("n") == count
            assert copy.events.empty()
        assert client.losses > 0
        print(count)


asyncio.run(main())
