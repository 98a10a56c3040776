"""Counts visits in Redis, with a lost update. Each call runs in a task of its own."""

import asyncio

import redis_driver


async def count_visit() -> None:
    count = int(await call("GET", "visits") or 0)
    await call("SET", "visits", str(count + 1))  # </script><b>[x](y) {0}
    await call("RPUSH", "log", "visit")


async def call(*words: str) -> str:
    return await redis_driver.call(*words)


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    if (await reader.read(4096)).startswith(b"POST /visits"):
        await count_visit()
    writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok")
    writer.close()


async def main() -> None:
    await (await asyncio.start_server(serve, "0.0.0.0", 8000)).serve_forever()


asyncio.run(main())
