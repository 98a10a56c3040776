#include "check.h"
#include <arpa/inet.h>
#include <sys/epoll.h>

static char bytes[1 << 20];

static int bound(int type, struct sockaddr_in *address) {
    int new = socket(AF_INET, type, 0);
    *address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    bind(new, (void *)address, sizeof *address);
    getsockname(new, (void *)address, &(socklen_t){sizeof *address});
    return new;
}

static void connected(int pair[2]) {
    struct sockaddr_in address;
    int listener = bound(SOCK_STREAM, &address);
    listen(listener, 1);
    connect(pair[0] = socket(AF_INET, SOCK_STREAM, 0), (void *)&address, sizeof address);
    pair[1] = accept(listener, 0, 0);
    struct sockaddr_in own;
    getsockname(pair[0], (void *)&own, &(socklen_t){sizeof own});
    HOLDS(own.sin_port != address.sin_port);
    FAILS(connect(pair[1], (void *)&address, sizeof address), EISCONN);
}

// Within a node, a packet has arrived when its call returns.
static void loopback(void) {
    int pair[2];
    connected(pair);
    for (int round = 0; round < 3; round++) {
        write(pair[0], "abc", 3);
        IS(recv(pair[1], bytes, 9, MSG_DONTWAIT), 3);
    }
    close(pair[0]);
    IS(events_of(pair[1], POLLRDHUP), POLLRDHUP);
    struct sockaddr_in address;
    int datagrams = bound(SOCK_DGRAM | SOCK_NONBLOCK, &address);
    sendto(datagrams, "abc", 3, 0, (void *)&address, sizeof address);
    IS(read(datagrams, bytes, 2), 2);
    FAILS(listen(open("/etc/passwd", O_RDONLY), 1), ENOTSOCK);
}

static void urgent_data(void) {
    int pair[2];
    connected(pair);
    send(pair[0], "ab!", 3, MSG_OOB);
    send(pair[0], "cd", 2, 0);
    usleep(50000);
    IS(events_of(pair[1], POLLPRI), POLLPRI);
    IS(recv(pair[1], bytes, 9, 0), 2);
    IS(sockatmark(pair[1]), 1);
    HOLDS(recv(pair[1], bytes, 9, MSG_OOB) == 1 && *bytes == '!');
    FAILS(recv(pair[1], bytes, 9, MSG_OOB), EINVAL);
    HOLDS(recv(pair[1], bytes, 9, 0) == 2 && *bytes == 'c');
    setsockopt(pair[1], SOL_SOCKET, SO_OOBINLINE, &(int){1}, 4);
    send(pair[0], "!", 1, MSG_OOB);
    HOLDS(recv(pair[1], bytes, 9, 0) == 1 && *bytes == '!');
}

static void lingering(void) {
    int pair[2];
    connected(pair);
    while (send(pair[0], bytes, sizeof bytes, MSG_DONTWAIT) > 0) {}
    setsockopt(pair[0], SOL_SOCKET, SO_LINGER, &(struct linger){1, 1}, sizeof(struct linger));
    struct timespec before, after;
    clock_gettime(CLOCK_MONOTONIC, &before);
    close(pair[0]);
    clock_gettime(CLOCK_MONOTONIC, &after);
    IS((long)(after.tv_sec - before.tv_sec + (after.tv_nsec - before.tv_nsec) / 1e9 + 0.5), 1);
}

// A program with edge-triggered events reads until nothing is left, and then waits.
static void edges(void) {
    int pair[2], epoll = epoll_create1(0);
    connected(pair);
    fcntl(pair[1], F_SETFL, O_NONBLOCK);
    struct epoll_event event = {EPOLLIN | EPOLLET};
    epoll_ctl(epoll, EPOLL_CTL_ADD, pair[1], &event);
    IS(write(pair[0], bytes, 50000), 50000);
    usleep(50000);
    long got = 0, part;
    while (got < 50000 && epoll_wait(epoll, &event, 1, 1000) == 1)
        while ((part = read(pair[1], bytes, 4096)) > 0) got += part;
    IS(got, 50000);
}

int main(void) {
    loopback(), urgent_data(), lingering(), edges();
}
