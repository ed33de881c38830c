/* Preloaded into a process to delay its syncs by the microseconds in the file that CHAOS_SYNC_DELAY names.
 * Each delayed sync appends a byte to the file that CHAOS_SYNC_COUNT names. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* A waiting sync reads the delay again at this interval, so that lowering it ends a stall. */
#define SLICE_MICROS 50000

static unsigned delay(void) {
    const char *path = getenv("CHAOS_SYNC_DELAY");
    FILE *file = path ? fopen(path, "re") : NULL;
    unsigned micros = 0;
    if (file) {
        if (fscanf(file, "%u", &micros) != 1) micros = 0;
        fclose(file);
    }
    return micros;
}

static void count(void) {
    const char *path = getenv("CHAOS_SYNC_COUNT");
    int fd = path ? open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644) : -1;
    if (fd < 0) return;
    if (write(fd, ".", 1) != 1) perror("slow_disk");
    close(fd);
}

static int delayed(long call, int fd) {
    for (unsigned waited = 0, micros; waited < (micros = delay());) {
        unsigned slice = micros - waited < SLICE_MICROS ? micros - waited : SLICE_MICROS;
        if (waited == 0) count();
        usleep(slice);
        waited += slice;
    }
    return syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
