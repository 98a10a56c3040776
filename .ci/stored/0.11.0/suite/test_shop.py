import threading
import time
import unittest


class Shop(unittest.TestCase):
    def test_offer(self) -> None:
        expires = time.monotonic() + 0.06
        time.sleep(0.05)
        self.assertLess(time.monotonic(), expires)

    def test_hang(self) -> None:
        threading.Event().wait()
