/* Looks for traces of single steps. Each part prints the number that it has found, or a hash that must be the same in all runs. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>

#define TRAP_FLAG 0x100
#define MARK 0x1badc0de1badc0deL

static volatile long traces, traps;

static void report(const char *part) {
    printf("%s %ld\n", part, traces);
    traces = 0;
}

/* Long enough for an inspection to begin. */
static void compute(void) {
    for (volatile int round = 0; round < 100000; round++) {}
}

static long flags(void) {
    long saved;
    __asm__ volatile("pushfq; pop %0" : "=r"(saved));
    return saved;
}

/* An inspection most likely begins in this slow instruction, and then steps into what follows. */
static void linger(void) { __asm__ volatile(".rept 24; pause; .endr"); }

static void bytes_below_the_stack(void) {
    unsigned long hash = 0, *top;
    __asm__ volatile("mov %%rsp, %0" : "=r"(top));
    for (volatile unsigned long *word = top - 512; word < top; word++) *word = 0;
    for (int round = 0; round < 200; round++) {
        usleep(1);
        for (int inner = 0; inner < 200; inner++) __asm__ volatile("cmp %%eax, %%eax; pushfq; popfq" ::: "cc");
        for (volatile unsigned long *word = top - 512; word < top; word++) hash = hash * 31 + *word;
    }
    printf("stack %lx\n", hash);
}

static void saved_flags(void) {
    for (int round = 0; round < 100000; round++) {
        traces += (flags() & TRAP_FLAG) != 0;
        __asm__ volatile("pushfq; nop; popfq; nop" ::: "cc");
    }
    report("pushf");
}

static void system_calls(void) {
    for (int round = 0; round < 2000; round++) {
        long result = SYS_getuid, *top;
        linger();
        register long mark __asm__("r8") = MARK, saved __asm__("r11");
        __asm__ volatile("syscall; mov %%rsp, %2" : "+a"(result), "=r"(saved), "=d"(top) : "r"(mark) : "rcx", "memory");
        traces += (saved & TRAP_FLAG) != 0;
        /* The frame of the signal that has intercepted the call. */
        for (volatile long *word = top - 2048; round % 50 == 0 && word < top - 64; word++)
            if (word[REG_R8] == MARK && word[REG_RSP] == (long)top)
                traces += word[REG_TRAPNO] == 1 || (word[REG_EFL] | word[REG_R11]) & TRAP_FLAG;
    }
    report("syscall");
}

static void look_at_frame(int signal, siginfo_t *info, void *context) {
    greg_t *saved = ((ucontext_t *)context)->uc_mcontext.gregs;
    traces += (saved[REG_EFL] | saved[REG_R11]) & TRAP_FLAG || saved[REG_TRAPNO] == 1;
    if (info->si_code > 0 && signal == SIGILL) {
        traces += saved[REG_TRAPNO] != 6;
        saved[REG_RIP] += 2;
    }
    traps += signal == SIGTRAP;
}

static const struct sigaction LOOK = {.sa_sigaction = look_at_frame, .sa_flags = SA_SIGINFO | SA_ONSTACK};

static void signal_frames(void) {
    static char other[1 << 16];
    sigaltstack(&(stack_t){.ss_sp = other, .ss_size = sizeof other}, 0);
    int signals[] = {SIGUSR1, SIGILL, SIGTRAP, SIGSEGV};
    for (int index = 0; index < 4; index++) sigaction(signals[index], &LOOK, 0);
    for (int round = 0; round < 20; round++) compute(), raise(signals[round % 4]);
    traps = 0;
    for (int round = 0; round < 2000; round++) {
        linger();
        __asm__ volatile("xor %%r11d, %%r11d; int3; ud2" ::: "r11", "memory");
    }
    traces += traps != 2000;
    report("signals");
}

static void blocked_and_ignored(void) {
    sigset_t trap, now;
    struct sigaction action;
    sigemptyset(&trap), sigaddset(&trap, SIGTRAP);
    sigprocmask(SIG_BLOCK, &trap, 0);
    for (int round = 0; round < 20; round++) compute();
    sigprocmask(SIG_UNBLOCK, &trap, &now);
    sigaction(SIGTRAP, 0, &action);
    traces += !sigismember(&now, SIGTRAP) + (action.sa_sigaction != look_at_frame);
    signal(SIGTRAP, SIG_IGN);
    for (int round = 0; round < 20; round++) compute();
    raise(SIGTRAP);
    traces += signal(SIGTRAP, SIG_DFL) != SIG_IGN;
    report("mask");
}

static void *own_flags(void *nothing) { return (void *)(flags() & TRAP_FLAG); }

static void children(void) {
    for (int round = 0; round < 30; round++) {
        pthread_t thread;
        void *found;
        int status;
        pthread_create(&thread, 0, own_flags, 0);
        pthread_join(thread, &found);
        if (!fork()) _exit(own_flags(0) != 0);
        wait(&status);
        traces += found || status;
    }
    report("children");
}

static void long_calls(void) {
    static char bytes[1 << 20];
    unsigned long hash = 0;
    for (int round = 0; round < 30; round++) {
        int folder = open("/usr/bin", O_RDONLY), zeros = open("/dev/zero", O_RDONLY);
        hash = hash * 31 + syscall(SYS_getdents64, folder, bytes, sizeof bytes);
        hash = hash * 31 + read(zeros, bytes, sizeof bytes);
        close(folder), close(zeros);
    }
    printf("lengths %lx\n", hash);
}

static volatile int done;

static void *spin(void *nothing) {
    sigset_t all, now;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, 0);
    while (!done) __asm__ volatile("pushfq; popfq" ::: "cc");
    pthread_sigmask(SIG_BLOCK, 0, &now);
    traces += !sigismember(&now, SIGTRAP);
    return nothing;
}

static void spinning(void) {
    pthread_t thread;
    pthread_create(&thread, 0, spin, 0);
    usleep(1000);
    done = 1;
    pthread_join(thread, 0);
    report("spin");
}

int main(void) {
    bytes_below_the_stack();
    saved_flags();
    system_calls();
    signal_frames();
    blocked_and_ignored();
    children();
    long_calls();
    spinning();
}
