"""Stands for an installed driver."""

import asyncio


async def exchange(words: tuple[str, ...]) -> str:
    reader, writer = await asyncio.open_connection("redis", 6379)
    writer.write((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
    answer = (await reader.read(4096)).decode()
    writer.close()
    return answer.split("\r\n")[1]


async def call(*words: str) -> str:
    return await asyncio.create_task(exchange(words))
