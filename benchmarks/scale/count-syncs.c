/*
 * A library for LD_PRELOAD. It appends a byte to the file that SYNC_COUNT_FILE names for each call that syncs.
 * A tracer would count the same, but would slow the run that is timed.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int counts = -1;

__attribute__((constructor)) static void open_counts(void) {
  counts = open(getenv("SYNC_COUNT_FILE"), O_WRONLY | O_APPEND | O_CLOEXEC);
}

static int counted(long call, int fd) {
  if (write(counts, "s", 1) != 1) abort();
  return (int)syscall(call, fd);
}

int fsync(int fd) { return counted(SYS_fsync, fd); }
int fdatasync(int fd) { return counted(SYS_fdatasync, fd); }
int syncfs(int fd) { return counted(SYS_syncfs, fd); }
