// Processes are threads here, and so is what carries pieces between them.
#include "parallel/capi/relay.h"

#include <algorithm>
#include <memory>
#include <thread>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "parallel/capi/shared.h"

namespace parajoule::capi {
namespace relay_test {

/// Two processes that share no memory. Rank 2 is a server in the first.
class Two {
 public:
  Two() {
    const Shared::Wanted wanted{{0, 1, 0}, {}, "", 0, base::Seconds(100)};
    for (int process : {0, 1}) processes_.push_back(Shared::apart(process, wanted));
    for (int from : {0, 1}) carriers_.emplace_back([this, from] { carry(from, 1 - from); });
  }
  ~Two() { of(0).relay().close(); }  // which also ends the other direction
  Two(const Two&) = delete;

  Shared& of(int rank) { return *processes_[std::size_t(rank % 2)]; }

 private:
  void carry(int from, int to) {
    for (auto room = of(to).relay().incoming(from); !room.empty();
         room = of(to).relay().incoming(from)) {
      const auto piece = of(from).relay().outgoing(to);
      if (piece.empty()) return;
      ASSERT_EQ(piece.size(), room.size());
      std::ranges::copy(piece, room.begin());
    }
  }

  std::vector<std::unique_ptr<Shared>> processes_;
  std::vector<std::jthread> carriers_;
};

TEST(Relay, CarriesSumsAndMessagesFromAnyone) {
  Two two;
  std::vector<std::jthread> ranks;
  for (int rank : {0, 1, 2})
    ranks.emplace_back([&two, rank] {
      comm::Communicator& world = two.of(rank).world(rank);
      const base::Vector values = world.allocate(base::Element::float64, 1001);
      values.fill(rank + 1);
      world.all_reduce(values);
      EXPECT_THAT(values.as<double>(), testing::Each(6));
      values.fill(rank);
      if (rank == 1) world.send(values, 2, 7);
      if (rank == 2) {
        EXPECT_EQ(world.await(comm::Communicator::anyone, 7).from, 1);
        world.receive(values, 1, 7);
        EXPECT_THAT(values.as<double>(), testing::Each(1));
      }
      world.barrier();
    });
}

TEST(Relay, TellsOtherMachinesWhoHasFailed) {
  Two two;
  two.of(2).fail({2, "has had enough"});
  EXPECT_THAT([&] { two.of(1).world(1).barrier(); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("rank 2 has had enough")));
}

TEST(Relay, ABrokenConnectionEndsTheWaiting) {
  const auto alone = Shared::apart(0, {{0, 1}, {}, "", 0, base::Seconds(100)});
  const std::jthread breaks([&] { alone->relay().lost(1, "no route"); });
  EXPECT_THAT([&] { alone->world(0).barrier(); },
              testing::ThrowsMessage<base::Error>(
                  testing::HasSubstr("rank 1 died or cannot be reached: no route")));
  EXPECT_TRUE(alone->relay().outgoing(1).empty());
}

}  // namespace relay_test
}  // namespace parajoule::capi
