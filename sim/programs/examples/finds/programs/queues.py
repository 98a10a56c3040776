"""Uses a queue on the disk as its manual says, and prints which jobs it accepts and delivers: `queues.py NAME`.

A backlog builds up and is worked off, again and again. A job is done before the queue is told so, where it can be told.
"""

import importlib
import json
import os
import random
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

BACKLOG = 8
PAUSE_S = 0.1
# Only then does a job that wasn't done count as lost.
LOST_AFTER_S = 11

use = importlib.import_module


@dataclass
class Queue:
    put: Callable[[str], object]
    # Passes the next job to its argument. False if there is none.
    work: Callable[[Callable[[str], None]], bool]


def persist_queue() -> Queue:
    queue = use("persistqueue").Queue("queue", chunksize=5, tempdir=".")

    def work(do: Callable[[str], None]) -> bool:
        if queue.empty():
            return False
        do(queue.get())
        queue.task_done()
        return True

    return Queue(queue.put, work)


def persist_queue_sqlite() -> Queue:
    queue = use("persistqueue").SQLiteAckQueue("queue")

    def work(do: Callable[[str], None]) -> bool:
        if queue.empty():
            return False
        job = queue.get()
        do(job)
        queue.ack(job)
        return True

    return Queue(queue.put, work)


def queuelib() -> Queue:
    queue = use("queuelib").FifoDiskQueue("queue", chunksize=5)

    def work(do: Callable[[str], None]) -> bool:
        job = queue.peek()
        if job is not None:
            do(job.decode())
            queue.pop()
        return job is not None

    return Queue(lambda job: queue.push(job.encode()), work)


def huey() -> Queue:
    storage = use("huey.storage").FileStorage("jobs", "queue")

    def work(do: Callable[[str], None]) -> bool:
        jobs = storage.enqueued_items(1)
        for job in jobs:
            do(job.decode())
            storage.dequeue()
        return bool(jobs)

    return Queue(lambda job: storage.enqueue(job.encode()), work)


QUEUES = [persist_queue, persist_queue_sqlite, queuelib, huey]


def say(fact: str, **fields: object) -> None:
    print(json.dumps({"fact": fact, **fields}), flush=True)


def do(job: str) -> None:
    is_job = isinstance(job, str) and job.startswith("0.")
    say("check", name="the queue delivers only what was put in", ok=is_job, detail=repr(job))
    if is_job:
        say("done", id=job)


def main() -> None:
    queue = next(queue for queue in QUEUES if queue.__name__ == sys.argv[1])()
    number = random.randrange(1 << 20) << 10
    while not os.path.exists("/run/hogwash/faults-over"):
        for _ in range(BACKLOG):
            number += 1
            say("submit", id=f"0.{number}")
            queue.put(f"0.{number}")
            say("acknowledge", id=f"0.{number}")
            time.sleep(PAUSE_S)
        while queue.work(do):
            time.sleep(PAUSE_S)
    while queue.work(do):
        pass
    time.sleep(LOST_AFTER_S)


if __name__ == "__main__":
    main()
