/** Two threads take turns, and each spins until the other has had its own. */
public class Turns {
    static volatile int turn;

    static void work(int first) {
        for (int own = first; own < 20; own += 2) {
            while (turn != own) {
                Thread.onSpinWait();
            }
            turn = own + 1;
        }
    }

    public static void main(String[] none) throws InterruptedException {
        Thread other = new Thread(() -> work(1));
        other.start();
        work(0);
        other.join();
    }
}
