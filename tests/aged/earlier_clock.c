/* SPDX-License-Identifier: MIT OR Apache-2.0 */
/* Preloaded into a program, sets its wall clock back by AGED_SECONDS_AGO. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long seconds_ago;

__attribute__((constructor)) static void read_setting(void) {
  const char* const text = getenv("AGED_SECONDS_AGO");
  seconds_ago = text != NULL ? strtol(text, NULL, 10) : 0;
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int status = (int)syscall(SYS_clock_gettime, clock, now);
  if (status == 0 && clock == CLOCK_REALTIME) {
    now->tv_sec -= seconds_ago;
  }
  return status;
}
