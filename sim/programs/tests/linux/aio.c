#include "check.h"
#include <linux/aio_abi.h>
#include <sys/eventfd.h>
#include <sys/uio.h>

static aio_context_t context;

static long submit(struct iocb *request) { return syscall(SYS_io_submit, context, 1L, &request); }

// The result of a request.
static long result(struct iocb request) {
    struct io_event event = {0};
    request.aio_data = 7;
    IS(submit(&request), 1);
    IS(syscall(SYS_io_getevents, context, 1L, 1L, &event, NULL), 1);
    HOLDS(event.data == 7 && event.obj == (long)&request);
    return event.res;
}

#define REQUEST(operation, file, ...) ((struct iocb){.aio_lio_opcode = operation, .aio_fildes = file, __VA_ARGS__})

int main(void) {
    FAILS(syscall(SYS_io_setup, 0, &context), EINVAL);
    IS(syscall(SYS_io_setup, 4, &context), 0);
    FAILS(syscall(SYS_io_setup, 4, &context), EINVAL);
    int file = open("data", O_RDWR | O_CREAT, 0600), reading = open("data", O_RDONLY), counter = eventfd(0, 0);
    IS(result(REQUEST(IOCB_CMD_PWRITE, file, .aio_buf = (long)"hello", .aio_nbytes = 5, .aio_offset = 2)), 5);
    IS(lseek(file, 0, SEEK_CUR), 0);
    IS(result(REQUEST(IOCB_CMD_FDSYNC, file, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = counter)), 0);
    eventfd_t count = 0;
    eventfd_read(counter, &count);
    IS(count, 1);

    char first[3] = "", rest[9] = "";
    struct iovec pieces[] = {{first, 2}, {rest, 8}};
    IS(result(REQUEST(IOCB_CMD_PREADV, reading, .aio_buf = (long)pieces, .aio_nbytes = 2, .aio_offset = 2)), 5);
    HOLDS(!strcmp(first, "he") && !strcmp(rest, "llo"));
    IS(result(REQUEST(IOCB_CMD_PREAD, file, .aio_buf = (long)rest, .aio_nbytes = 8, .aio_offset = 99)), 0);

    FAILS(submit(&REQUEST(IOCB_CMD_PWRITE, reading, .aio_buf = (long)rest, .aio_nbytes = 1)), EBADF);
    FAILS(submit(&REQUEST(IOCB_CMD_PREAD, 99)), EBADF);
    FAILS(submit(&REQUEST(77, file)), EINVAL);
    FAILS(submit(NULL), EFAULT);
    struct io_event events[2];
    struct iocb *both[] = {&REQUEST(IOCB_CMD_FSYNC, file), &REQUEST(77, file)};
    IS(syscall(SYS_io_submit, context, 2L, both), 1);
    IS(syscall(SYS_io_getevents, context, 1L, 2L, events, NULL), 1);
    IS(syscall(SYS_io_getevents, context, 1L, 2L, events, &(struct timespec){0, 1000000}), 0);
    FAILS(syscall(SYS_io_getevents, context, 2L, 1L, events, NULL), EINVAL);
    IS(status_of(CHILD(FAILS(submit(both[0]), EINVAL))), 0);
    IS(syscall(SYS_io_destroy, context), 0);
    FAILS(syscall(SYS_io_destroy, context), EINVAL);
    return 0;
}
