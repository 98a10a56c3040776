// Programs that watch the clock.
#include <stdio.h>
#include <time.h>

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000L + time.tv_nsec;
}

int main(void) {
    if (now() < 1000000000) puts("the clock starts at 0");

    // Works ever more until a microsecond has passed.
    long start = now(), done = 0, next = 28, took;
    while (done < 1000000000) {
        done += next;
        if ((took = now() - start) >= 1000) break;
        next = done * (1000 - took) / took + 1;
    }
    if (done > 1000000) puts("a calibration explodes");

    long last = 0, same = 0;
    for (int round = 0; round < 200; round++) {
        start = now();
        took = now() - start;
        same += took == last;
        last = took;
    }
    if (same > 20) puts("the clock has no jitter");

    long rounds = 0;
    for (start = now(); (took = now() - start) < 1000000000;) rounds++;
    if (rounds > 10000 || took > 1010000000) printf("%ld rounds in %ld ns\n", rounds, took);
}
