// A connection is one stream of bytes, whichever of its descriptors reads or writes.
#include "check.h"
#include <arpa/inet.h>

// More than a thread gets without a hand-over.
enum { COUNT = 12000, PIECE = 100 };

// Writes the numbers below COUNT, by turns to both descriptors.
static void write_all(int both[2]) {
    int piece[PIECE];
    for (int next = 0; next < COUNT; next += PIECE) {
        for (int index = 0; index < PIECE; index++) piece[index] = next + index;
        IS(write(both[next / PIECE % 2], piece, sizeof piece), sizeof piece);
    }
}

// Reads the numbers from `first` to before `end` likewise, and returns how many are misplaced.
static int misplaced(int both[2], int first, int end) {
    int piece[PIECE], wrong = 0;
    for (int next = first; next < end; next += PIECE) {
        for (int got = 0, more; got < sizeof piece; got += more)
            if ((more = read(both[next / PIECE % 2], (char *)piece + got, sizeof piece - got)) <= 0) return -1;
        for (int index = 0; index < PIECE; index++) wrong += piece[index] != next + index;
    }
    return wrong;
}

int main(void) {
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (void *)&address, sizeof address);
    getsockname(listener, (void *)&address, &(socklen_t){sizeof address});
    listen(listener, 1);
    pid_t peer = CHILD({
        int only = socket(AF_INET, SOCK_STREAM, 0), same[2];
        same[0] = same[1] = only;
        connect(only, (void *)&address, sizeof address);
        write_all(same);
        IS(misplaced(same, 0, COUNT), 0);
    });
    int both[2] = {accept(listener, 0, 0)};
    both[1] = dup(both[0]);
    usleep(50000);
    IS(misplaced(both, 0, COUNT / 3), 0);
    IS(status_of(CHILD(IS(misplaced(both, COUNT / 3, 2 * COUNT / 3), 0))), 0);
    IS(misplaced(both, 2 * COUNT / 3, COUNT), 0);
    write_all(both);
    IS(status_of(peer), 0);
}
