// The part of old_glibc.c that a build on an old glibc needs too.
#define _GNU_SOURCE  // NOLINT(bugprone-reserved-identifier): glibc's name
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <time.h>

#include "old_glibc.h"

// 2.30: waiting by another clock than the condition's. glibc's own, where it has one: setting the
// wall clock must not change how long is waited. Else the wait is as long, by the wall clock.
HERE int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                                const struct timespec* until) {
  typedef int Wait(pthread_cond_t*, pthread_mutex_t*, clockid_t, const struct timespec*);
  Wait* const newer = (Wait*)dlsym(RTLD_DEFAULT, "pthread_cond_clockwait");
  if (newer) return newer(condition, mutex, clock, until);
  struct timespec now, real;
  clock_gettime(clock, &now);
  clock_gettime(CLOCK_REALTIME, &real);
  const int64_t second = 1000000000;
  int64_t nanoseconds = real.tv_nsec + until->tv_nsec - now.tv_nsec;
  real.tv_sec += until->tv_sec - now.tv_sec + nanoseconds / second;
  nanoseconds %= second;
  if (nanoseconds < 0) {
    nanoseconds += second;
    --real.tv_sec;
  }
  if (real.tv_sec < 0) return ETIMEDOUT;
  real.tv_nsec = nanoseconds;
  return pthread_cond_timedwait(condition, mutex, &real);
}
