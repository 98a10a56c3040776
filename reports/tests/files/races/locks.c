/* Two threads take two locks in opposite orders. */
#include <pthread.h>
#include <unistd.h>

static pthread_mutex_t accounts[2] = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};

static void *transfer(void *is_back) {
    pthread_mutex_t *from = &accounts[!!is_back], *to = &accounts[!is_back];
    for (int round = 0; round < 10; round++) {
        pthread_mutex_lock(from);
        pthread_mutex_lock(to);
        pthread_mutex_unlock(to);
        pthread_mutex_unlock(from);
        usleep(100);
    }
    return 0;
}

int main(void) {
    pthread_t other;
    pthread_create(&other, 0, transfer, accounts);
    transfer(0);
    return pthread_join(other, 0);
}
