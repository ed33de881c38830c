// Usage: spawn TASKS THREADS. Runs /bin/true TASKS times, with an empty environment. Exits with status 1 on a failure.

#include <err.h>
#include <errno.h>
#include <pthread.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/wait.h>

static atomic_long remaining;

static void *loop(void *unused) {
    char *arguments[] = {"/bin/true", NULL}, *environment[] = {NULL};
    while (remaining-- > 0) {
        pid_t child;
        int status;
        if ((errno = posix_spawn(&child, arguments[0], NULL, NULL, arguments, environment))) err(1, "posix_spawn");
        if (waitpid(child, &status, 0) != child || status != 0) errx(1, "%s failed", arguments[0]);
    }
    return unused;
}

int main(int argc, char **argv) {
    if (argc != 3) errx(1, "expected TASKS and THREADS");
    remaining = atol(argv[1]);
    for (int threads = atoi(argv[2]); threads > 0; threads--) {
        pthread_t thread;
        if ((errno = pthread_create(&thread, NULL, loop, NULL))) err(1, "pthread_create");
    }
    pthread_exit(NULL); // The process exits with its last thread.
}
