"""Caches an item's page. The key holds the item's version, so an entry is never stale."""

import json
import os
from contextlib import suppress

import redis

from app.bugs import bug
from app.db import Row

client = redis.Redis.from_url(os.environ["CACHE_URL"], socket_timeout=0.5, socket_connect_timeout=0.5)


def key(item: Row) -> str:
    return f"item:{item['id']}" if bug("cache_delete_only") else f"item:{item['id']}:{item['version']}"


def get(item: Row) -> Row | None:
    with suppress(redis.RedisError):
        if isinstance(found := client.get(key(item)), bytes):
            return json.loads(found)
    return None


def put(item: Row) -> None:
    with suppress(redis.RedisError):
        client.set(key(item), json.dumps(item, default=str), ex=3600)


def changed(item_id: str) -> None:
    if bug("cache_delete_only"):
        with suppress(redis.RedisError):
            client.delete(key({"id": item_id}))
