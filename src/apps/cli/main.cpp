// parajoule: the commands that need neither torch nor MPI, and the launcher of those that do.

#include "apps/cli/command_line.h"

int main(int count, char** words) { return parajoule::cli::run_command_line(count, words); }
