package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

/** Model-made tests. */
class ShopTest {
    int count;

    void add() {
        for (int round = 0; round < 20; round++) {
            int seen = count;
            count = seen + 1;
        }
    }

    @Test
    void race() throws Exception {
        Thread[] threads = {new Thread(this::add), new Thread(this::add)};
        for (Thread thread : threads) thread.start();
        for (Thread thread : threads) thread.join();
        assertEquals(40, count);
    }

    @Test
    void properties() {
        assertEquals("corner 3", System.getProperty("shop.name") + " " + Integer.getInteger("shop.size"));
    }
}
