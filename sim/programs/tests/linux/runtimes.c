// What differs between C libraries: how threads end and are cancelled, which stacks handlers use, how children start.
#include "check.h"
#include <limits.h>
#include <setjmp.h>
#include <spawn.h>
#include <ucontext.h>

static volatile int count;

static void on(int signal, void *handler, int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = handler, .sa_flags = flags}, 0);
}

static void add(void) { __sync_fetch_and_add(&count, 1); }

static void *rest(void *nothing) { return usleep(1000), add(), nothing; }

static void detached_threads_with_small_stacks(void) {
    pthread_attr_t small;
    pthread_attr_init(&small), pthread_attr_setdetachstate(&small, PTHREAD_CREATE_DETACHED);
    IS(pthread_attr_setstacksize(&small, PTHREAD_STACK_MIN), 0);
    for (int i = 0; i < 20; i++) IS(pthread_create(&(pthread_t){0}, &small, rest, 0), 0);
    while (count < 20) usleep(1000);
    usleep(10000);
}

static int silent[2];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t never = PTHREAD_COND_INITIALIZER;

static void unlock(void *nothing) { pthread_mutex_unlock(&lock), add(); }

static void *wait_forever(void *how) {
    pthread_mutex_lock(&lock);
    pthread_cleanup_push(unlock, 0);
    switch ((long)how) {
    case 0: read(silent[0], &how, 1); break;
    case 1: while (1) pthread_cond_wait(&never, &lock);
    case 2: sleep(1000); break;
    case 3: poll(0, 0, -1); break;
    default: sigsuspend(&(sigset_t){0});
    }
    pthread_cleanup_pop(0);
    return 0;
}

static void cancelled_threads(void) {
    pipe(silent);
    for (long how = 0; how < 5; how++) {
        pthread_t thread;
        void *result;
        pthread_create(&thread, 0, wait_forever, (void *)how);
        usleep(10000), pthread_cancel(thread), pthread_join(thread, &result);
        HOLDS(result == PTHREAD_CANCELED);
        IS(count, how + 1);
    }
}

static void *take(void *mutex) { return pthread_mutex_lock(mutex), NULL; }

static void robust_mutexes(void) {
    pthread_mutex_t *mutex = mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t robust;
    pthread_t thread;
    pthread_mutexattr_init(&robust), pthread_mutexattr_setpshared(&robust, PTHREAD_PROCESS_SHARED);
    IS(pthread_mutexattr_setrobust(&robust, PTHREAD_MUTEX_ROBUST), 0);
    pthread_mutex_init(mutex, &robust);
    pthread_create(&thread, 0, take, mutex), pthread_join(thread, 0);
    IS(pthread_mutex_lock(mutex), EOWNERDEAD);
    pthread_mutex_consistent(mutex), pthread_mutex_unlock(mutex);
    status_of(CHILD(take(mutex), raise(SIGKILL)));
    IS(pthread_mutex_lock(mutex), EOWNERDEAD);
}

static char *alternate;
static sigjmp_buf safe;
enum { ALTERNATE_BYTES = 8192 };

static void on_alternate(int signal) {
    stack_t now;
    HOLDS((char *)&now > alternate && (char *)&now < alternate + ALTERNATE_BYTES);
    syscall(SYS_getppid), add();
    if (signal == SIGSEGV) siglongjmp(safe, 1);
}

static int descend(volatile char *above) { return descend((char[1024]){*above}) + 1; }

static void handlers_on_a_small_alternate_stack(void) {
    alternate = (char *)mmap(0, 65536 + ALTERNATE_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) + 65536;
    mprotect(alternate, ALTERNATE_BYTES, PROT_READ | PROT_WRITE);
    // With the largest vector registers, the kernel's frame alone needs more.
    if (sigaltstack(&(stack_t){alternate, 0, ALTERNATE_BYTES}, 0)) return;
    syscall(SYS_getppid);
    on(SIGUSR1, on_alternate, SA_ONSTACK), on(SIGSEGV, on_alternate, SA_ONSTACK);
    raise(SIGUSR1);
    if (!sigsetjmp(safe, 1)) descend("");
    IS(count, 2);
}

static void skip_instruction(int signal, siginfo_t *info, ucontext_t *context) {
    context->uc_mcontext.gregs[REG_RIP] += 2, add();
}

static void feed(void) {
    write(silent[1], "x", 1);
    __asm__ volatile("pxor %xmm7, %xmm7");
}

static void what_handlers_return_to(void) {
    on(SIGILL, skip_instruction, SA_SIGINFO | SA_RESETHAND);
    __asm__ volatile("ud2");
    IS(count, 1);
    HOLDS(signal(SIGILL, SIG_DFL) == SIG_DFL);
    // A call starts again, and keeps the vector registers.
    long result = SYS_read, kept = 42;
    char byte;
    pipe(silent), on(SIGALRM, feed, SA_RESTART), ualarm(10000, 0);
    __asm__ volatile("movq %1, %%xmm7; syscall; movq %%xmm7, %1"
                     : "+a"(result), "+b"(kept)
                     : "D"(silent[0]), "S"(&byte), "d"(1)
                     : "rcx", "r11", "xmm7", "memory");
    IS(result, 1), IS(kept, 42);
    // Both signals are handled, and the earlier mask is back.
    sigset_t set = {0};
    on(SIGUSR1, add, 0), on(SIGUSR2, add, 0), block(SIG_BLOCK, SIGUSR1), block(SIG_BLOCK, SIGUSR2);
    raise(SIGUSR1), raise(SIGUSR2);
    FAILS(sigsuspend(&set), EINTR);
    sigprocmask(SIG_BLOCK, 0, &set);
    IS(count, 3), IS(sigismember(&set, SIGUSR1), 1);
}

static volatile int *runs, is_child;

static void fork_once(void) {
    __sync_fetch_and_add(runs, 1);
    if (!is_child && !fork()) is_child = 1;
}

static void children_have_no_pending_signals(void) {
    runs = mmap(0, 4, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    on(SIGRTMIN, fork_once, 0), block(SIG_BLOCK, SIGRTMIN);
    for (int i = 0; i < 3; i++) raise(SIGRTMIN);
    block(SIG_UNBLOCK, SIGRTMIN);
    if (is_child) return;
    while (wait(0) > 0) {}
    IS(*runs, 3);
}

static char state_of(int process) {
    char path[40], state = '?';
    sprintf(path, "/proc/%d/stat", process);
    FILE *file = fopen(path, "r");
    fscanf(file, "%*d %*s %c", &state), fclose(file);
    return state;
}

// Each state may take a while on a busy host.
static int reaches(int process, char state) {
    for (int i = 0; i < 2000 && state_of(process) != state; i++) usleep(1000);
    return state_of(process) == state;
}

static void *look_at_first(void *nothing) { return HOLDS(reaches(getpid(), 'S')), nothing; }

static void states(void) {
    pthread_t thread;
    pid_t busy = CHILD(while (1) getppid()), idle = CHILD(pause());
    HOLDS(reaches(busy, 'R')), HOLDS(reaches(idle, 'S'));
    kill(busy, SIGKILL), kill(idle, SIGKILL);
    pthread_create(&thread, 0, look_at_first, 0), pthread_join(thread, 0);
}

int main(void) {
    static volatile int failed;
    char *missing[] = {"/missing", 0};
    if (!vfork()) execv(*missing, missing), failed = errno, _exit(127);
    IS(failed, ENOENT);
    IS(posix_spawn(&(pid_t){0}, *missing, 0, 0, missing, 0), ENOENT);
    IS(status_of(CHILD(detached_threads_with_small_stacks())), 0);
    IS(status_of(CHILD(cancelled_threads())), 0);
    IS(status_of(CHILD(robust_mutexes())), 0);
    IS(status_of(CHILD(handlers_on_a_small_alternate_stack())), 0);
    IS(status_of(CHILD(what_handlers_return_to())), 0);
    IS(status_of(CHILD(children_have_no_pending_signals())), 0);
    IS(status_of(CHILD(states())), 0);
}
