/* Preloaded into a process to shift its wall clock by the seconds in the file that CHAOS_CLOCK_OFFSET names.
 *
 * Antfarm calls the vDSO without going through libc, so overriding clock_gettime would have no effect. This library
 * redirects the vDSO's entry point instead, in the process's private copy of that page. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef __x86_64__
#error "clock steps are implemented only for x86-64"
#endif

static const volatile int64_t *offset_seconds;

static int shifted(clockid_t clock, struct timespec *time) {
    if (syscall(SYS_clock_gettime, clock, time) != 0) return -22; /* the vDSO returns -EINVAL */
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) time->tv_sec += *offset_seconds;
    return 0;
}

static void require(int condition, const char *step) {
    if (condition) return;
    perror(step);
    _exit(70);
}

__attribute__((constructor)) static void install(void) {
    const char *path = getenv("CHAOS_CLOCK_OFFSET");
    if (!path) return;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    offset_seconds = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
    require(offset_seconds != MAP_FAILED, "wall_clock: map the offset");
    close(file);

    void *vdso = dlopen("linux-vdso.so.1", RTLD_LAZY | RTLD_NOLOAD);
    void *entry = vdso ? dlsym(vdso, "__vdso_clock_gettime") : NULL;
    require(entry != NULL, "wall_clock: find the vDSO");
    unsigned char jump[12] = {0x48, 0xb8, [10] = 0xff, 0xe0}; /* movabs rax, TARGET; jmp rax */
    uint64_t target = (uint64_t)shifted;
    memcpy(jump + 2, &target, sizeof target);
    int memory = open("/proc/self/mem", O_WRONLY | O_CLOEXEC);
    require(pwrite(memory, jump, sizeof jump, (off_t)entry) == sizeof jump, "wall_clock: patch the vDSO");
    close(memory);
}
