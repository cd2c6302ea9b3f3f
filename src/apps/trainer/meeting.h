#pragma once

// What ranks find out together before they begin: ranks that somebody else started have not been
// checked by a launcher.

#include <functional>
#include <string>

#include "base/error.h"
#include "parallel/comm/communicator.h"
#include "runs/launch/cause.h"

namespace parajoule::trainer {

/// The same on all ranks: what the first of them that failed has thrown.
class Refused : public base::Error {
 public:
  Refused(int rank, const launch::Cause& cause);
  const int rank;
};

/// Collective. Does `act`, which throws only after its last collective, on every rank. Where it
/// throws on any of them, throws Refused on all.
void together(comm::Communicator& world, const std::function<void()>& act);

/// Collective. The first rank's text.
std::string from_first(comm::Communicator& world, const std::string& text);

/// Collective. The text that sorts last.
std::string last_of_all(comm::Communicator& world, const std::string& text);

enum class Counts { no, yes };
/// Collective. How many of the ranks that count have the same text as this one.
int ranks_with(comm::Communicator& world, const std::string& text, Counts own = Counts::yes);

}  // namespace parajoule::trainer
