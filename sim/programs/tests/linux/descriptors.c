#include "check.h"
#include <linux/openat2.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/select.h>
#include <sys/sendfile.h>
#include <sys/timerfd.h>

static char bytes[1 << 20];

static void pipes(void) {
    int p[2];
    pipe2(p, O_NONBLOCK);
    IS(fcntl(p[0], F_GETFL) & O_ACCMODE, O_RDONLY);
    FAILS(read(p[1], bytes, 1), EBADF);
    IS(fcntl(p[1], F_SETPIPE_SZ, 5000), 8192);
    IS(write(p[1], bytes, 8000), 8000);
    FAILS(write(p[1], bytes, 300), EAGAIN);
    FAILS(fcntl(p[1], F_SETPIPE_SZ, 4096), EBUSY);
    IS(events_of(p[0], POLLRDNORM), POLLRDNORM);
    FAILS(read(p[0], (void *)8, 1), EFAULT);
    close(p[0]);
    IS(events_of(p[1], POLLOUT), POLLERR);
    IS(events_of(p[0], POLLIN), POLLNVAL);
    fd_set set = {0};
    FD_SET(p[0], &set);
    FAILS(select(p[0] + 1, &set, 0, 0, 0), EBADF);
    struct timeval limit = {0, 1000};
    IS(select(0, 0, 0, 0, &limit) + limit.tv_usec, 0);
    FAILS(syscall(SYS_pipe, 0), EFAULT);
}

static void named_pipes(void) {
    mkfifo("fifo", 0600);
    int reader = open("fifo", O_RDONLY | O_NONBLOCK);
    IS(events_of(reader, POLLIN), 0);
    int both = open("fifo", O_RDWR | O_CLOEXEC);
    IS(fcntl(both, F_GETFD), FD_CLOEXEC);
    IS(fcntl(both, F_GETFL) & O_NONBLOCK, 0);
    write(both, "ab", 2);
    IS(read(reader, bytes, 9), 2);
    close(both);
    IS(events_of(reader, POLLIN), POLLHUP);
}

static void epolls(void) {
    int outer = epoll_create1(0), inner = epoll_create1(0), timer = timerfd_create(CLOCK_MONOTONIC, 0);
    struct epoll_event event = {EPOLLIN | EPOLLET};
    FAILS(epoll_ctl(outer, EPOLL_CTL_ADD, outer, &event), EINVAL);
    FAILS(epoll_ctl(outer, EPOLL_CTL_ADD, 900, &event), EBADF);
    IS(epoll_ctl(outer, EPOLL_CTL_ADD, inner, &event), 0);
    FAILS(epoll_ctl(inner, EPOLL_CTL_ADD, outer, &event), ELOOP);
    FAILS(epoll_wait(outer, &event, 0, 0), EINVAL);
    epoll_ctl(inner, EPOLL_CTL_ADD, timer, &event);
    // Each expiration is an event, also if nobody reads the timer.
    for (int round = 0; round < 3; round++) {
        timerfd_settime(timer, 0, &(struct itimerspec){.it_value = {0, 1000}}, 0);
        usleep(2000);
        IS(epoll_wait(inner, &event, 1, 1000), 1);
    }
    timerfd_settime(timer, 0, &(struct itimerspec){{0, 1}, {0, 1}}, 0);
    usleep(100000);
    long count;
    HOLDS(read(timer, &count, 8) == 8 && count > 90000000);
    FAILS(read(eventfd(1, 0), bytes, 4), EINVAL);
    // What arrives after a program has asked how much there is to read is an event.
    int pair[2], waiting, edged = epoll_create1(0);
    socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
    epoll_ctl(edged, EPOLL_CTL_ADD, pair[0], &(struct epoll_event){EPOLLIN | EPOLLET});
    write(pair[1], "ab", 2);
    IS(epoll_wait(edged, &event, 1, 0), 1);
    ioctl(pair[0], FIONREAD, &waiting);
    write(pair[1], "c", 1);
    IS(read(pair[0], bytes, waiting), 2);
    IS(epoll_wait(edged, &event, 1, 0), 1);
}

// What a target doesn't take stays in the source.
static void transfers(void) {
    int file = open("file", O_RDWR | O_CREAT, 0600), p[2], q[2], pair[2];
    for (int i = 0; i < sizeof bytes; i++) bytes[i] = i % 251;
    write(file, bytes, sizeof bytes);
    socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair);
    off_t at = 0;
    long sent = 0, part;
    while ((part = sendfile(pair[0], file, &at, sizeof bytes)) > 0) sent += part;
    HOLDS(part == -1 && sent < sizeof bytes);
    IS(at, sent);
    pipe(p), pipe(q);
    IS(splice(pair[1], 0, p[1], 0, 1000, 0), 1000);
    IS(tee(p[0], q[1], 10, 0), 10);
    FAILS(splice(p[0], 0, pair[0], 0, 1000, SPLICE_F_NONBLOCK), EAGAIN);
    char got[2000];
    IS(read(p[0], got, sizeof got), 1000);
    IS(memcmp(got, bytes, 1000), 0);
    at = 0;
    IS(splice(file, &at, p[1], 0, sizeof bytes, 0), 65536);
    IS(copy_file_range(file, &at, open("copy", O_WRONLY | O_CREAT, 0600), 0, 1 << 30, 0), sizeof bytes - 65536);
    FAILS(sendfile(p[0], file, 0, 1), EBADF);
}

static void passed(int descriptor, int *received) {
    int pair[2];
    socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
    struct { struct cmsghdr header; int descriptor; } control = {{CMSG_LEN(4), SOL_SOCKET, SCM_RIGHTS}, descriptor};
    struct msghdr message = {0, 0, &(struct iovec){"", 0}, 1, &control, sizeof control};
    IS(sendmsg(pair[0], &message, 0), 0);
    IS(recvmsg(pair[1], &message, 0), 0);
    *received = control.descriptor;
}

static void duplicates(void) {
    int all[] = {open("passed", O_RDWR | O_CREAT, 0600), memfd_create("passed", 0)}, other;
    unlink("passed");
    for (int i = 0; i < 2; i++) {
        passed(all[i], &other);
        write(other, "abc", 3);
        IS(lseek(all[i], 0, SEEK_CUR), 3);
    }
    symlink("/dev/null", "null");
    IS(write(open("null", O_WRONLY), "abc", 3), 3);
    HOLDS(open("/dev/stdin", O_RDONLY) > 0);
    HOLDS(openat(open("/proc/self", O_DIRECTORY), "stat", O_RDONLY) > 0);
    IS(fcntl(open("/proc/self/stat", O_RDONLY | O_CLOEXEC), F_GETFD), FD_CLOEXEC);
    struct open_how beneath = {O_RDONLY, 0, RESOLVE_BENEATH}, plain = {O_RDONLY, 0, RESOLVE_NO_SYMLINKS};
    HOLDS(syscall(SYS_openat2, AT_FDCWD, "file", &beneath, sizeof beneath) > 0);
    FAILS(syscall(SYS_openat2, AT_FDCWD, "null", &plain, sizeof plain), ELOOP);
    mkdir("below", 0700);
    FAILS(syscall(SYS_openat2, open("below", O_DIRECTORY), "../file", &beneath, sizeof beneath), EXDEV);
    FAILS(syscall(SYS_close_range, 9, 8, 0), EINVAL);
}

static void signals_on_input(void) {
    int p[2];
    pipe(p);
    block(SIG_BLOCK, SIGIO);
    fcntl(p[0], F_SETOWN, getpid());
    fcntl(p[0], F_SETFL, O_ASYNC);
    write(p[1], "a", 1);
    sigset_t all;
    sigfillset(&all);
    IS(sigtimedwait(&all, 0, &(struct timespec){1}), SIGIO);
}

int main(void) {
    pipes(), named_pipes(), epolls(), transfers(), duplicates(), signals_on_input();
}
