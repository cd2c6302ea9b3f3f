// parajoule-spawn RANKS [--bind] [--elastic] PROGRAM...: starts the ranks of one machine and waits
// for them. It is a program of its own, because loading libtorch would take a second.

#include <exception>

#include "base/error.h"
#include "runs/launch/cause.h"
#include "runs/launch/spawn.h"

int main(int count, char** words) {
  using namespace parajoule;
  try {
    if (count < 3) throw base::Error(base::Fault::usage, "start ranks with `parajoule train`");
    return launch::spawn_ranks(std::stoi(words[1]), {words + 2, words + count});
  } catch (...) {
    return launch::tell_failure(std::current_exception());
  }
}
