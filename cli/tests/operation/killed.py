"""Overwrites a value with the example client, and ends without closing its session."""

import asyncio
import os
import sys
from pathlib import Path

from hamok_client import Client


async def main() -> None:
    async with Client([sys.argv[1]], Path("hamok.tokens").read_text().strip()) as client:
        await client.set("texts", "a", "")
        os._exit(0)


asyncio.run(main())
