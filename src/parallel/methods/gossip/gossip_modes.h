#pragma once

// The options, roles and traits that the entries of pull and push gossip share.

#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"

namespace parajoule::methods {

inline base::Option gossip_period() {
  return whole("period", "1", "steps of a rank between two exchanges (tau)", 1);
}

inline base::Option gossip_mode() {
  return word("mode", "rounds",
              "rounds: all ranks exchange in the same step; free: each at its own pace",
              {"rounds", "free"});
}

inline bool gossips_freely(const Settings& settings) { return settings.word("mode") == "free"; }

inline Role gossip_role(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  refuse_unless(gossips_freely(settings), settings, "speeds", "with mode = \"free\"");
  return role_by_speed(rank, ranks, listed_speeds(settings));
}

inline Traits gossip_traits(const Settings& settings) {
  Traits stated{.pace = Pace::loose,
                .drift = usual_drift,
                .round = settings.whole("period"),
                .fences = true,
                .elastic = true,
                .spares = gossips_freely(settings) ? 3 : 1};
  if (!gossips_freely(settings)) return stated;
  stated.pace = Pace::own;
  stated.lead = unlimited_lead;
  stated.services = true;
  stated.needs = needs_of_speeds(settings);
  return stated;
}

}  // namespace parajoule::methods
