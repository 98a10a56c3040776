"""Model-made tests for pytest and unittest: one of each verdict."""

import os
import threading
import time
import unittest


class Shop(unittest.TestCase):
    def test_broken(self) -> None:
        self.assertEqual(os.environ.get("SHOP_MODE"), "short")

    def test_hang(self) -> None:
        threading.Event().wait()

    def test_offer(self) -> None:
        expires = time.monotonic() + 0.1
        time.sleep(0.05)
        self.assertLess(time.monotonic(), expires)

    @unittest.skip("no database")
    def test_orders(self) -> None:
        self.fail()

    def test_price(self) -> None:
        print("no line break", end="")
