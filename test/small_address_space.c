// Linked into programs for qemu-user, which takes time and memory for each page that a program maps, used or
// not. Ranks reserve gigabytes of addresses unless they find a limit, so this reports one.
#define _GNU_SOURCE  // NOLINT(bugprone-reserved-identifier): glibc's name
#include <stddef.h>
#include <sys/resource.h>

int getrlimit(__rlimit_resource_t resource, struct rlimit* limit) {
  const int status = prlimit(0, resource, NULL, limit);
  if (status == 0 && resource == RLIMIT_AS && limit->rlim_cur == RLIM_INFINITY)
    limit->rlim_cur = 2UL << 30;
  return status;
}
