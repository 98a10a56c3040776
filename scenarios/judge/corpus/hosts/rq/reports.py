"""The jobs. A report is built, and then published."""

import os
import time

from redis import Redis

redis = Redis.from_url(os.environ["REDIS_URL"])


def build(report: str) -> None:
    time.sleep(0.2)  # Stands for the rendering.
    redis.hset(f"report:{report}", "pages", "3")


def publish(report: str) -> None:
    redis.hset(f"report:{report}", "state", "published")
