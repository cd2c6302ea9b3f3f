#pragma once

// The entry to all commands of `parajoule`.

namespace parajoule::cli {

/// Runs the command that the words name, and returns its exit status.
int run_command_line(int count, char** words);

}  // namespace parajoule::cli
