# mypy: disable-error-code="import-not-found"
import asyncio
import os
from typing import Any

from arq.connections import RedisSettings


async def thumbnail(context: dict[str, Any], picture: str, width: int) -> str:
    await asyncio.sleep(1)  # Stands for the scaling.
    return f"{width}/{picture}"


class Settings:
    functions = [thumbnail]
    redis_settings = RedisSettings.from_dsn(os.environ["REDIS_URL"])
