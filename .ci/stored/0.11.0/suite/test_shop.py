import threading, time, unittest


class Shop(unittest.TestCase):
    def test_offer(self):
        expires = time.monotonic() + 0.06
        time.sleep(0.05)
        self.assertLess(time.monotonic(), expires)

    def test_hang(self):
        threading.Event().wait()
