// Preloaded into a localnet: every flush blocks for as long as the file named by STALL_FILE exists.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int flush(long call, int file) {
    const char *marker = getenv("STALL_FILE");
    while (marker && access(marker, F_OK) == 0) usleep(10000);
    return syscall(call, file);
}

int fsync(int file) { return flush(SYS_fsync, file); }
int fdatasync(int file) { return flush(SYS_fdatasync, file); }
