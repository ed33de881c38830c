// Usage: commit COUNT. The I/O of a commit and nothing else: a leader sends one sector to two followers over TCP, all
// three write and sync it, and the first reply ends the commit. Prints the mean ms of a commit and of the leader's sync.

#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) if (!(condition)) err(1, #condition)

enum { SECTOR = 512 };
static char entry[SECTOR];

static double now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

// The file is written in advance, so that later syncs write no metadata.
static int open_log(int count) {
    char name[] = "log-XXXXXX";
    int log = mkstemp(name);
    for (int index = 0; index < count; index++) CHECK(write(log, entry, SECTOR) == SECTOR);
    CHECK(fsync(log) == 0 && lseek(log, 0, SEEK_SET) == 0);
    return log;
}

// Returns the duration of the sync.
static double append(int log) {
    CHECK(write(log, entry, SECTOR) == SECTOR);
    double began = now_ms();
    CHECK(fdatasync(log) == 0);
    return now_ms() - began;
}

static int start_follower(int count) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;
    int log = open_log(count), listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(bind(listener, (void *)&address, length) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (void *)&address, &length) == 0);
    pid_t child = fork();
    CHECK(child >= 0);
    if (child > 0) return accept(listener, NULL, NULL);
    int leader = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(leader, (void *)&address, length) == 0);
    while (recv(leader, entry, SECTOR, MSG_WAITALL) == SECTOR) {
        append(log);
        CHECK(write(leader, entry, 1) == 1);
    }
    exit(0);
}

int main(int argc, char **argv) {
    if (argc != 2) errx(1, "expected COUNT");
    int count = atoi(argv[1]), log = open_log(count);
    struct pollfd followers[] = {{start_follower(count), POLLIN, 0}, {start_follower(count), POLLIN, 0}};
    double commits = 0, syncs = 0;
    for (int index = 0; index < count; index++) {
        if (index % 2 == 0) usleep(rand() % 5000); // as in `antfarm bench latency`, where a task takes two commits
        double began = now_ms();
        for (int to = 0; to < 2; to++) CHECK(write(followers[to].fd, entry, SECTOR) == SECTOR);
        syncs += append(log);
        CHECK(poll(followers, 2, -1) > 0);
        commits += now_ms() - began;
        for (int from = 0; from < 2; from++) CHECK(read(followers[from].fd, entry, 1) == 1);
    }
    printf("%f %f\n", commits / count, syncs / count);
}
