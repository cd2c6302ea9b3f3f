#include "parallel/capi/shared.h"

#include <atomic>
#include <filesystem>
#include <latch>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "parallel/comm/threads.h"

namespace parajoule::capi {
namespace shared_test {

/// That no other process has.
std::string name() { return fmt::format("test-{}", getpid()); }

Shared::Wanted on_one_machine(const std::vector<int>& processes, std::size_t bytes) {
  return {processes, std::vector<int>(processes.size()), name(), bytes, base::Seconds(100)};
}

bool leaves_files() {
  for (const auto& file : std::filesystem::directory_iterator("/dev/shm"))
    if (file.path().filename().string().find("parajoule-" + name()) == 0) return true;
  return false;
}

TEST(Shared, RanksThatMeetAddUp) {
  comm::Threads(3).run([](comm::Communicator& ranks) {
    const auto shared = Shared::meet(ranks, on_one_machine({0, 1, 2}, 1));
    ASSERT_TRUE(shared);
    comm::Communicator& world = shared->world(ranks.rank());
    const base::Vector values = world.allocate(base::Element::float64, 2);
    values.fill(ranks.rank() + 1);
    world.all_reduce(values);
    EXPECT_EQ(values.as<double>()[1], 6);
    shared->leave(ranks.rank());
  });
  EXPECT_FALSE(leaves_files());
}

TEST(Shared, WithoutEnoughMemoryNobodyMeets) {
  std::atomic<int> alone = 0;
  comm::Threads(2).run([&](comm::Communicator& ranks) {
    alone += Shared::meet(ranks, on_one_machine({0, 1}, std::size_t(1) << 60)) == nullptr;
  });
  EXPECT_EQ(alone, 2);
  EXPECT_FALSE(leaves_files());
}

TEST(Shared, WhoeverWaitsGivesControlBackNowAndThen) {
  comm::Threads(2).run([](comm::Communicator& ranks) {
    constexpr int tag = 1;
    const base::Vector values = ranks.allocate(base::Element::float64, 1);
    const base::Vector word = ranks.allocate(base::Element::float64, 1);
    if (ranks.rank() == 1) {
      ranks.receive(word, 0, tag);
      return ranks.all_reduce(values);
    }
    Requests requests;
    const parajoule_request* request =
        &requests.begin([&] { interruptible(requests, ranks.start_all_reduce(values)).wait(); });
    EXPECT_EQ(request->kind, PARAJOULE_PAUSE);
    ranks.send(word, 1, tag);  // only now the other one comes
    while (request->kind == PARAJOULE_PAUSE) request = &requests.answer(0);
    EXPECT_EQ(request->kind, PARAJOULE_OVER);
  });
}

TEST(Shared, WhoeverWaitsInVainGivesUp) {
  std::latch over(1);
  // Longer than the program is left without control.
  const comm::Threads two(2, {.give_up = base::Seconds(1.5)});
  two.run([&](comm::Communicator& ranks) {
    if (ranks.rank() == 1) return over.wait();
    const base::Vector values = ranks.allocate(base::Element::float64, 1);
    Requests requests;
    const parajoule_request* request =
        &requests.begin([&] { interruptible(requests, ranks.start_all_reduce(values)).wait(); });
    for (int pauses = 0; request->kind == PARAJOULE_PAUSE && pauses < 5; ++pauses)
      request = &requests.answer(0);
    EXPECT_EQ(request->kind, PARAJOULE_FAILED);
    EXPECT_THAT(std::string(request->text ? request->text : ""),
                testing::HasSubstr("rank 1 did not reach"));
    over.count_down();
  });
}

}  // namespace shared_test
}  // namespace parajoule::capi
