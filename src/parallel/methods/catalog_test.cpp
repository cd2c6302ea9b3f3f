// The traits that a method states have to fit the rest of its entry.
#include "parallel/methods/catalog.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace parajoule::methods::catalog_test {

TEST(Traits, NameTheRanksThatTheRolesLetServe) {
  constexpr int ranks = 4;
  const comm::Nodes one_node{std::vector<int>(ranks)};
  for (const Entry& entry : methods()) {
    SCOPED_TRACE(entry.name);
    const base::Settings settings = entry.defaults();
    const Traits traits = entry.traits(settings);
    int serving = 0;
    for (int rank = 0; rank < ranks; ++rank)
      serving += !entry.role(rank, ranks, one_node, settings).trains;
    EXPECT_EQ(traits.serving == Serving::none, serving == 0);
    EXPECT_EQ(traits.parameter_servers, traits.serving == Serving::sums ? 0 : serving);
    for (const Need& need : traits.needs) EXPECT_TRUE(settings.entries().contains(need.option));
  }
}

TEST(Traits, FollowTheSettings) {
  const Entry& entry = method("gossip_pull");
  const Traits rounds = entry.traits(entry.defaults());
  EXPECT_EQ(rounds.pace, Pace::loose);
  EXPECT_FALSE(rounds.services || rounds.lead);
  const Traits free = entry.traits({entry.name, entry.options, {{"mode", std::string("free")}}});
  EXPECT_EQ(free.pace, Pace::own);
  EXPECT_TRUE(free.services && free.lead);
}

}  // namespace parajoule::methods::catalog_test
