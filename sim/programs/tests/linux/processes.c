#include "check.h"
#include <sched.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/time.h>

static volatile int handled[65];

static void count(int signal) { handled[signal]++; }

static void again(int signal) {
    if (++handled[signal] < 3) raise(signal);
}

static void on(int signal, void (*handler)(int), int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = handler, .sa_flags = flags}, 0);
}

static void signals(void) {
    // What a handler has blocked comes right after it.
    on(SIGUSR1, again, 0);
    raise(SIGUSR1);
    IS(handled[SIGUSR1], 3);
    on(SIGSYS, count, 0);
    raise(SIGSYS);
    IS(handled[SIGSYS], 1);
    IS(status_of(CHILD(on(SIGSYS, SIG_DFL, 0), raise(SIGSYS))) & 127, SIGSYS);
    IS(status_of(CHILD(on(SIGSEGV, count, SA_RESETHAND), *(volatile int *)8 = 0)) & 127, SIGSEGV);
    sigset_t set;
    block(SIG_BLOCK, SIGUSR2);
    raise(SIGUSR2);
    on(SIGUSR2, SIG_IGN, 0);
    sigpending(&set);
    IS(sigismember(&set, SIGUSR2), 0);
    block(SIG_BLOCK, SIGRTMIN);
    sigaddset(&set, SIGRTMIN);
    for (int i = 0; i < 2; i++) sigqueue(getpid(), SIGRTMIN, (union sigval){i});
    struct signalfd_siginfo all[3];
    IS(read(signalfd(-1, &set, 0), all, sizeof all), 2 * sizeof *all);
    IS(all[1].ssi_int, 1);
    FAILS(sigaltstack(&(stack_t){all, 0, 100}, 0), ENOMEM);
}

static void note(union sigval value) { handled[0] = value.sival_int; }

static void timers(void) {
    timer_t timer;
    timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_value = {7}, .sigev_notify_function = note}, &timer);
    timer_settime(timer, 0, &(struct itimerspec){.it_value = {0, 1000}}, 0);
    for (int i = 0; i < 100 && !handled[0]; i++) usleep(10000);
    IS(handled[0], 7);
    timer_create(CLOCK_MONOTONIC, &(struct sigevent){.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN}, &timer);
    timer_settime(timer, 0, &(struct itimerspec){{0, 1000000}, {0, 1000000}}, 0);
    usleep(50000);
    sigset_t set = {0};
    sigaddset(&set, SIGRTMIN);
    siginfo_t info;
    sigwaitinfo(&set, &info);
    HOLDS(info.si_code == SI_TIMER && info.si_overrun > 40);
    timer_delete(timer);
    alarm(10);
    IS(alarm(0), 10);
    on(SIGPROF, count, 0);
    setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {0, 5000}}, 0);
    usleep(20000);
    IS(handled[SIGPROF], 0);
    while (!handled[SIGPROF]) getppid();
}

static void *outlive(void *first) {
    pthread_join((pthread_t)first, 0);
    exit(write(open("/dev/null", O_WRONLY), "abc", 3) + write(open("file", O_WRONLY | O_CREAT, 0600), "abc", 3));
}

static void families(void) {
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    status_of(CHILD(CHILD(usleep(1000), _exit(5))));
    IS(status_of(-1), 5 << 8);
    pthread_t other;
    IS(status_of(CHILD(pthread_create(&other, 0, outlive, (void *)pthread_self()), pthread_exit(0))), 6 << 8);
    int descriptor = -1;
    pid_t child = syscall(SYS_clone, CLONE_PIDFD | SIGCHLD, 0, &descriptor, 0, 0);
    if (child == 0) _exit(4);
    siginfo_t info;
    IS(waitid(P_PIDFD, descriptor, &info, WEXITED) + info.si_status, 4);
    int script = open("script", O_WRONLY | O_CREAT, 0700);
    dprintf(script, "#!/no/such/shell\n");
    close(script);
    FAILS(execl("./script", "script", NULL), ENOENT);
    on(SIGCHLD, count, SA_NOCLDWAIT);
    FAILS(waitpid(CHILD(), 0, 0), ECHILD);
    on(SIGCHLD, SIG_DFL, 0);
}

static void *reads(void *descriptor) { return (void *)read((long)descriptor, &(char){0}, 1); }

// Threads that are stopped, killed or replaced take nothing, and keep nothing open.
static void waiting_threads(void) {
    int p[2], left;
    pipe(p);
    pid_t child = CHILD(reads((void *)(long)p[0]));
    usleep(50000), kill(child, SIGSTOP), waitpid(child, 0, WUNTRACED);
    write(p[1], "a", 1), usleep(50000);
    IS(ioctl(p[0], FIONREAD, &left) + left, 1);
    kill(child, SIGCONT), status_of(child);
    pthread_t other;
    child = CHILD(pthread_create(&other, 0, reads, (void *)(long)p[0]), usleep(1000), execlp("sleep", "sleep", "1", NULL));
    usleep(500000), write(p[1], "a", 1), status_of(child);
    IS(ioctl(p[0], FIONREAD, &left) + left, 1);
    socketpair(AF_UNIX, SOCK_STREAM, 0, p);
    child = CHILD(close(p[0]), usleep(1000), reads((void *)(long)p[1]));
    close(p[1]);
    CHILD(usleep(50000), kill(child, SIGKILL), usleep(900000));
    IS(poll(&(struct pollfd){p[0], POLLIN}, 1, 500), 1);
}

static void limits(void) {
    IS(status_of(CHILD(
        setrlimit(RLIMIT_FSIZE, &(struct rlimit){2, 2});
        int file = open("small", O_WRONLY | O_CREAT, 0600);
        if (write(file, "abc", 3) == 2) write(file, "c", 1);
    )) & 127, SIGXFSZ);
    IS(status_of(CHILD(setrlimit(RLIMIT_CPU, &(struct rlimit){1, 9}); for (;;) sched_yield())) & 127, SIGXCPU);
    sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    IS(sched_getscheduler(0), SCHED_BATCH);
    FAILS(syscall(SYS_uname, 8), EFAULT);
    FAILS(syscall(SYS_stat, "/tmp", 0), EFAULT);
}

static void *lock_it(void *mutex) { return (void *)(long)pthread_mutex_lock(mutex); }

static void abandoned_mutexes(void) {
    pthread_mutex_t *both = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    for (int end = 0; end < 4; end++) {
        pthread_mutexattr_t how;
        pthread_mutexattr_init(&how);
        pthread_mutexattr_setpshared(&how, PTHREAD_PROCESS_SHARED), pthread_mutexattr_setrobust(&how, PTHREAD_MUTEX_ROBUST);
        pthread_mutex_init(both, &how);
        pthread_mutexattr_setprotocol(&how, PTHREAD_PRIO_INHERIT), pthread_mutex_init(both + 1, &how);
        for (int index = 0; index < 2 && end == 3; index++) {
            pthread_t thread;
            pthread_create(&thread, 0, lock_it, both + index), pthread_join(thread, 0);
        }
        if (end < 3) status_of(CHILD(lock_it(both), lock_it(both + 1), raise((int[]){0, SIGKILL, SIGUSR2}[end])));
        for (int index = 0; index < 2; index++) {
            IS(pthread_mutex_trylock(both + index), EOWNERDEAD);
            pthread_mutex_consistent(both + index), pthread_mutex_unlock(both + index);
        }
    }
}

static void files_of_a_killed_child(void) {
    for (int round = 0; round < 8; round++) {
        int ends[2];
        pipe(ends);
        pid_t child = CHILD(read(ends[0], ends, 1));
        close(ends[0]), usleep(1000), kill(child, SIGKILL), status_of(child);
        HOLDS(events_of(ends[1], 0) & POLLERR);
        close(ends[1]);
    }
}

static int cleaned, silent[2], listener, epoll;
static void clean(void *unused) { cleaned++; }

static void *wait_forever(void *how) {
    char bytes[1 << 17] = {0};
    struct epoll_event event;
    struct timespec long_time = {1000};
    pthread_cleanup_push(clean, 0);
    switch ((long)how) {
    case 0: read(silent[0], bytes, 1); break;
    case 1: poll(0, 0, -1); break;
    case 2: nanosleep(&long_time, 0); break;
    case 3: epoll_wait(epoll, &event, 1, -1); break;
    case 4: epoll_pwait(epoll, &event, 1, -1, 0); break;
    case 5: clock_nanosleep(CLOCK_MONOTONIC, 0, &long_time, 0); break;
    case 6: pause(); break;
    case 7:
        // The request waits until it is allowed.
        pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, 0);
        IS(poll(0, 0, 50), 0);
        pthread_setcancelstate(PTHREAD_CANCEL_ENABLE, 0);
        read(silent[0], bytes, 1);
        break;
    case 8: accept(listener, 0, 0); break;
    case 9: select(0, 0, 0, 0, 0); break;
    default: while (1) write(silent[1], bytes, sizeof bytes);
    }
    pthread_cleanup_pop(0);
    return 0;
}

static void cancelled_threads(void) {
    pipe(silent);
    epoll = epoll_create1(0), listener = socket(AF_UNIX, SOCK_STREAM, 0);
    bind(listener, &(struct sockaddr){AF_UNIX, "\0cancelled"}, sizeof(struct sockaddr)), listen(listener, 1);
    for (long how = 0; how < 11; how++) {
        pthread_t thread;
        void *result;
        pthread_create(&thread, 0, wait_forever, (void *)how);
        usleep(10000), pthread_cancel(thread), pthread_join(thread, &result);
        HOLDS(result == PTHREAD_CANCELED);
        IS(cleaned, how + 1);
    }
    IS(dup(0), listener + 1);
}

int main(void) {
    abandoned_mutexes(), files_of_a_killed_child();
    IS(status_of(CHILD(cancelled_threads())), 0);
    signals(), timers(), families(), waiting_threads(), limits();
}
