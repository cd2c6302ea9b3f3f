#include "training/train/place.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "parallel/comm/threads.h"

namespace parajoule::train {
namespace place_test {

using meter::GpuVariables;
using testing::ElementsAre;

GpuVariables given(const char* cuda, const char* rocr) { return {.cuda = cuda, .rocr = rocr}; }

/// Machines take ranks in turn: x has 0, 2 and 4, y has 1 and 3.
Machine pretended(int rank) {
  Machine machine;
  machine.boot_id = rank % 2 == 0 ? "x" : "a longer name of y";
  machine.cores = {rank, rank + 1};
  machine.gpus = {.cuda = std::to_string(rank / 2), .rocr = std::to_string(rank)};
  machine.process = std::to_string(100 + rank);
  if (rank > 1) machine.gpu_files = {"nvidia" + std::to_string(rank), "renderD128"};
  return machine;
}

TEST(Place, EachMachineHasOneOwnerAndKnowsWhatItsRanksMayUse) {
  comm::Threads(5).run([](comm::Communicator& group) {
    const int rank = group.rank();
    const Place place = find_place(group, pretended(rank));
    EXPECT_EQ(place.nodes, 2);
    EXPECT_EQ(place.node, rank % 2);
    EXPECT_EQ(place.owner, rank < 2);
    EXPECT_EQ(place.first_machine, rank % 2 == 0);
    if (rank % 2 == 0) {
      EXPECT_THAT(place.cores, ElementsAre(0, 1, 2, 3, 4, 5));
      EXPECT_THAT(place.gpus, ElementsAre(given("0", "0"), given("1", "2"), given("2", "4")));
      EXPECT_THAT(place.gpu_files, ElementsAre("nvidia2", "renderD128", "nvidia4", "renderD128"));
    } else {
      EXPECT_THAT(place.gpu_files, ElementsAre("nvidia3", "renderD128"));
      EXPECT_THAT(place.cores, ElementsAre(1, 2, 3, 4));
      EXPECT_THAT(place.processes, ElementsAre("101", "103"));
      EXPECT_THAT(place.gpus, ElementsAre(given("0", "1"), given("1", "3")));
    }
  });
}

TEST(Place, AVariableThatIsNotSetIsAnotherThanAnEmptyOne) {
  comm::Threads(4).run([](comm::Communicator& group) {
    Machine machine = pretended(group.rank());
    if (group.rank() == 2) machine.gpus = {};
    if (group.rank() == 3) machine.gpus.cuda = "";
    const Place place = find_place(group, machine);
    if (group.rank() % 2 == 0)
      EXPECT_THAT(place.gpus, ElementsAre(given("0", "0"), GpuVariables{}));
    else
      EXPECT_THAT(place.gpus, ElementsAre(given("0", "1"), given("", "3")));
  });
}

TEST(Place, ThisMachineHasAName) {
  const Machine machine = this_machine();
  EXPECT_FALSE(machine.boot_id.empty());
  EXPECT_FALSE(machine.cores.empty());
  EXPECT_GE(machine.cpus, 1);
  EXPECT_GT(machine.memory_bytes, 0);
}

}  // namespace place_test
}  // namespace parajoule::train
