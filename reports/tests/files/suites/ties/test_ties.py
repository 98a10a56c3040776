"""Model-made tests that fail on many plain seeds."""

import random
import threading
import time
import unittest


class Ties(unittest.TestCase):
    def test_timeouts(self) -> None:
        rung: list[bool] = []
        timer = threading.Timer(0.005, lambda: rung.append(True))
        timer.start()
        time.sleep(0.005)
        self.assertFalse(rung)

    def test_broken(self) -> None:
        self.assertEqual(3 * 7, 20)

    def test_dice(self) -> None:
        self.assertLess(random.random(), 0.2)
