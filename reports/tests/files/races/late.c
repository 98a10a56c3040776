/* A reader notes the version of a table, and then pins it. The writer keeps the last ten versions, so only a long stall loses one.
 * Before that comes a start with a thousand atomic instructions, beside a thread that has nothing to do. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define TEN(step) step step step step step step step step step step

static _Atomic int counted, pins;
static volatile int version;

static void *idle(void *nothing) {
    sleep(100);
    return nothing;
}

static void *read_table(void *nothing) {
    for (;; usleep(500)) {
        int seen = version;
        pins++;
        if (version - seen > 10) puts("error: the version is gone"), exit(1);
    }
    return nothing;
}

__attribute__((noinline)) static void count_alone(void) {
    TEN(TEN(TEN(counted++;)))
}

int main(void) {
    pthread_t other;
    pthread_create(&other, 0, idle, 0);
    usleep(100000);
    count_alone();
    pthread_create(&other, 0, read_table, 0);
    for (; version < 60; version++) usleep(1000);
    return 0;
}
