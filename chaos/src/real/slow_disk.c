/* Preloaded into a process to delay its syncs by the microseconds in the file that CHAOS_SYNC_DELAY names. */
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int delayed(long call, int fd) {
    const char *path = getenv("CHAOS_SYNC_DELAY");
    FILE *file = path ? fopen(path, "re") : NULL;
    unsigned micros = 0;
    if (file) {
        if (fscanf(file, "%u", &micros) == 1 && micros > 0) usleep(micros);
        fclose(file);
    }
    return syscall(call, fd);
}

int fsync(int fd) { return delayed(SYS_fsync, fd); }
int fdatasync(int fd) { return delayed(SYS_fdatasync, fd); }
