// SPDX-License-Identifier: MIT OR Apache-2.0
// For LD_PRELOAD: appends the size of each pread of a jss segment to the file READS_LOG, a line
// each.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread(int file, void* buffer, size_t size, off_t offset) {
  const ssize_t got = syscall(SYS_pread64, file, buffer, size, offset);
  char link[32];
  char path[4096];
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  const ssize_t length = got > 0 ? readlink(link, path, sizeof path) : 0;
  if (length > 4 && memcmp(path + length - 4, ".jss", 4) == 0) {
    const int log = open(READS_LOG, O_WRONLY | O_APPEND | O_CLOEXEC);
    dprintf(log, "%zd\n", got);
    close(log);
  }
  return got;
}

ssize_t pread64(int file, void* buffer, size_t size, off64_t offset) {
  return pread(file, buffer, size, offset);
}
