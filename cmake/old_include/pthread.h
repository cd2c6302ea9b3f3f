// The pthread.h of a glibc before 2.30, with the function of ../old_clockwait.c.
#pragma once

#include_next <pthread.h>  // NOLINT(clang-diagnostic-include-next-absolute-path)

#if defined(__cplusplus) && !__GLIBC_PREREQ(2, 30)
extern "C" int pthread_cond_clockwait(pthread_cond_t*, pthread_mutex_t*, clockid_t,
                                      const struct timespec*);
#endif
