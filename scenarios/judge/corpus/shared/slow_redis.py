"""Passes port 6379 on to Redis at 6380. Commands that contain the text of the file `slow` arrive two seconds late."""

import asyncio
import contextlib
from pathlib import Path

SLOW, HELD = Path("slow"), Path("held")


async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter, commands: bool) -> None:
    with contextlib.suppress(OSError), contextlib.closing(target):
        while data := await source.read(1 << 20):
            if commands and SLOW.exists() and SLOW.read_bytes().strip() in data:
                HELD.touch()
                await asyncio.sleep(2)
            target.write(data)


async def connect(from_client: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
    from_redis, to_redis = await asyncio.open_connection("127.0.0.1", 6380)
    await asyncio.gather(copy(from_client, to_redis, True), copy(from_redis, to_client, False))


async def main() -> None:
    await (await asyncio.start_server(connect, "127.0.0.1", 6379)).serve_forever()


asyncio.run(main())
