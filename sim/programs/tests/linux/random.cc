// Prints random numbers that no system call returns.
#include <cpuid.h>
#include <cstdio>
#include <immintrin.h>
#include <random>

#ifdef CHECKS_ITSELF
extern const char message[] = "FIPS integrity test failed";
#endif

__attribute__((target("rdrnd"))) static void print_processors() {
    unsigned long long whole;
    unsigned short part;
    if (_rdrand64_step(&whole) && _rdrand16_step(&part)) std::printf("rdrand %llx %x\n", whole, part);
    __asm__ volatile("rdrand %%r9; mov %%r9, %0" : "=r"(whole) : : "r9", "cc");
    std::printf("unchecked %llx\n", whole);
}

int main() {
    unsigned long canary, guard;
    __asm__("mov %%fs:0x28, %0; mov %%fs:0x30, %1" : "=r"(canary), "=r"(guard));
    std::printf("canary %lx\nguard %lx\ndevice %x\n", canary, guard, std::random_device()());
    unsigned a, b, c, d;
    if (__get_cpuid(1, &a, &b, &c, &d) && c & bit_RDRND) print_processors();
}
