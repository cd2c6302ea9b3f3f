#pragma once

// Starting another program.

#include <functional>
#include <map>
#include <string>
#include <vector>

#include <sys/types.h>

namespace parajoule::base {

using Variables = std::map<std::string, std::string>;

/// Starts `words[0]`, which is looked up in PATH, with `variables` added to our environment.
/// `prepare` runs in the child before exec, to set up its files and signals; it may only make
/// system calls. Returns the child, or -1 with `errno` set if the program did not start.
pid_t start_program(const std::vector<std::string>& words, const Variables& variables,
                    const std::function<void()>& prepare);

/// Replaces this process by the program. Returns only if that fails, with the error number.
int exec_program(const std::vector<std::string>& words, const Variables& variables = {});

/// Opens `path` as the descriptor `file`, for `prepare`; false if it cannot.
bool redirect(int file, const char* path, int flags);

/// Unblocks all signals, for `prepare`.
void unblock_signals();

/// Waits until the child has ended. Returns the status of waitpid.
int wait_for(pid_t child);

}  // namespace parajoule::base
