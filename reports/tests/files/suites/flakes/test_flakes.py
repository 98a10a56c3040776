"""Model-made flaky tests, whose causes are easily confused."""

import os
import random
import threading
import time
import unittest
from pathlib import Path


class Flakes(unittest.TestCase):
    def start(self) -> threading.Thread:
        self.asked = threading.Event()
        self.done: list[bool] = []
        worker = threading.Thread(target=self.work)
        worker.start()
        self.addCleanup(worker.join)
        return worker

    def work(self) -> None:
        self.asked.wait()
        self.done.append(True)

    def test_no_wait(self) -> None:
        self.start()
        self.asked.set()
        self.assertTrue(self.done)

    def test_sleep(self) -> None:
        self.start()
        self.asked.set()
        time.sleep(0.05)
        self.assertTrue(self.done)

    def test_longer_sleep(self) -> None:
        self.start()
        self.asked.set()
        time.sleep(0.2)
        self.assertTrue(self.done)

    def test_join(self) -> None:
        worker = self.start()
        self.asked.set()
        worker.join()
        self.assertTrue(self.done)

    def test_dice(self) -> None:
        worker = self.start()
        self.asked.set()
        worker.join()
        self.assertLess(random.random(), 0.5)

    def test_timeout(self) -> None:
        for _ in range(20):
            time.sleep(0.01)
            deadline = time.monotonic() + 0.05
            os.listdir(Path.cwd())
            self.assertLess(time.monotonic(), deadline)
