// Linked into each of our programs, this gives up the rights of the program's file: setuid, setgid
// and file capabilities. The programs read, write and start whatever their user names, so they
// would lend such rights to every user. The rights that the caller has passed on stay.

#include <array>
#include <string_view>

#include <linux/capability.h>
#include <linux/securebits.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace parajoule::base {
namespace {

/// Only ambient capabilities, and those of root, come from the caller (capabilities(7)).
bool drop_file_capabilities() {
  if (getuid() == 0 && (prctl(PR_GET_SECUREBITS) & SECBIT_NOROOT) == 0) return true;
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  if (syscall(SYS_capget, &header, sets.data()) != 0) return false;
  for (unsigned long number = 0; number < 32 * sets.size(); ++number) {
    if (prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, number, 0UL, 0UL) == 1) continue;
    sets[CAP_TO_INDEX(number)].permitted &= ~CAP_TO_MASK(number);
    sets[CAP_TO_INDEX(number)].effective &= ~CAP_TO_MASK(number);
  }
  return syscall(SYS_capset, &header, sets.data()) == 0;
}

void drop_file_privileges() {
  if (getauxval(AT_SECURE) == 0) return;
  const uid_t user = getuid();
  const gid_t group = getgid();
  if (setresgid(group, group, group) == 0 && setresuid(user, user, user) == 0 &&
      drop_file_capabilities()) {
    prctl(PR_SET_DUMPABLE, 1UL);  // Until then, the files in /proc/self belong to root.
    return;
  }
  constexpr std::string_view message =
      "parajoule: cannot give up the setuid bit, setgid bit or capabilities of its file; install "
      "it without them\n";
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, message.data(), message.size());
  _exit(3);  // the status of Fault::environment
}

// The loader calls this before all constructors, also those of libraries, which read variables.
[[gnu::used, gnu::section(".preinit_array")]] void (*const at_start)() = drop_file_privileges;

}  // namespace
}  // namespace parajoule::base
