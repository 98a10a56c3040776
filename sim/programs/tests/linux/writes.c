#include "check.h"
#include <linux/magic.h>
#include <sys/uio.h>
#include <sys/vfs.h>

static void direct(void) {
    static char block[8192] __attribute__((aligned(4096)));
    struct statfs system;
    // Other file systems take any alignment.
    if (statfs(".", &system) || system.f_type != EXT4_SUPER_MAGIC) return;
    int file = open("direct", O_RDWR | O_CREAT | O_DIRECT, 0600);
    IS(pwrite(file, block, 4096, 0), 4096), IS(pread(file, block, 8192, 0), 4096);
    FAILS(pwrite(file, block, 100, 0), EINVAL), FAILS(pwrite(file, block, 4096, 7), EINVAL);
    FAILS(pwrite(file, block + 1, 4096, 0), EINVAL), FAILS(read(file, block, 100), EINVAL);
    fcntl(file, F_SETFL, 0);
    IS(write(file, block, 100), 100), IS(write(file, block, 100), 100);
    fcntl(file, F_SETFL, O_DIRECT);
    IS(pread(file, block, 4096, 4097), 0);
    FAILS(write(file, block, 100), EINVAL);
}

static void flags_of_a_call(void) {
    char text[20] = "";
    int file = open("text", O_RDWR | O_CREAT, 0600), ends[2];
    pwrite(file, "first", 5, 0);
    IS(pwritev2(file, &(struct iovec){" next", 5}, 1, 0, RWF_APPEND), 5), IS(lseek(file, 0, SEEK_CUR), 0);
    IS(pwritev2(file, &(struct iovec){" last", 5}, 1, -1, RWF_APPEND), 5), IS(lseek(file, 0, SEEK_CUR), 15);
    pread(file, text, 19, 0);
    IS(strcmp(text, "first next last"), 0);
    pipe(ends);
    // Older kernels refuse the flag for pipes.
    IS(preadv2(ends[0], &(struct iovec){text, 1}, 1, -1, RWF_NOWAIT), -1);
    mkfifo("fifo", 0600);
    FAILS(open("fifo", O_RDONLY | O_DIRECTORY), ENOTDIR);
}

static int lock_byte(int file, int at) {
    return fcntl(file, F_SETLKW, &(struct flock){F_WRLCK, SEEK_SET, at, 1}) ? errno : 0;
}

// Exactly one of the two gets the error, and its end lets the other go on.
static void deadlock(void) {
    int file = open("locks", O_RDWR | O_CREAT, 0600), ready[2], go[2];
    pid_t children[2];
    char byte;
    pipe(ready), pipe(go);
    for (int i = 0; i < 2; i++) {
        children[i] = CHILD(lock_byte(file, i), write(ready[1], "x", 1), read(go[0], &byte, 1), _exit(lock_byte(file, 1 - i)));
        read(ready[0], &byte, 1);
    }
    write(go[1], "xx", 2);
    IS(WEXITSTATUS(status_of(children[0])) + WEXITSTATUS(status_of(children[1])), EDEADLK);
}

int main(void) { direct(), flags_of_a_call(), deadlock(); }
