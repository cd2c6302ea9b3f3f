#include "training/train/agreement.h"

#include <atomic>
#include <latch>
#include <vector>

#include <gtest/gtest.h>

#include "parallel/comm/threads.h"

namespace parajoule::train {
namespace agreement_test {

/// A rank whose loss in step s is s, counted from 1.
struct Stepper {
  Stepper(comm::Communicator& group, std::int64_t lead)
      : agreement(group, lead,
                  {.unsummed = unsummed,
                   .summed =
                       [this](const Standing& sum) {
                         sums.push_back(sum);
                         on_sum();
                       },
                   .wants_meeting = [this] { return wants_meeting(); }}) {}

  /// Goes on until the ranks meet, at the latest after step `last`.
  void run(std::int64_t last) {
    agreement.begin(last - std::ssize(sums));
    while (agreement.next(coupled(taken + 1))) {
      step();
      unsummed.push_back({.samples = 1, .loss = double(++taken), .wrong = 2, .seconds = 3});
    }
  }

  void expect_sums(std::int64_t steps, int ranks) const {
    ASSERT_EQ(std::ssize(sums), steps);
    double step = 0;
    for (const Standing& sum : sums)
      EXPECT_EQ((std::vector{sum.samples, sum.loss, sum.wrong, sum.seconds}),
                (std::vector{1.0 * ranks, ++step * ranks, 2.0 * ranks, 3.0 * ranks}));
  }

  std::function<bool(std::int64_t)> coupled = [](std::int64_t) { return false; };
  std::function<void()> step = [] {}, on_sum = [] {};
  std::function<bool()> wants_meeting = [] { return false; };
  std::int64_t taken = 0;
  std::deque<Standing> unsummed;
  std::vector<Standing> sums;
  Agreement agreement;
};

bool always(std::int64_t) { return true; }

TEST(Agreement, EveryRankLearnsTheSumOfEachStep) {
  for (const int ranks : {1, 3})
    for (const std::int64_t lead : {0, 1, 1000})
      comm::Threads(ranks, {.ranks_per_node = 2}).run([&](comm::Communicator& group) {
        Stepper rank(group, lead);
        rank.coupled = always;
        for (const std::int64_t last : {0, 1, 1, 80}) {
          rank.run(last);
          rank.expect_sums(last, ranks);
        }
      });
}

// Rank 1 is in its first step while rank 0 takes a thousand and calls. Its second step, if it
// begins one, ends after the call has come.
TEST(Agreement, NeitherHoldsAFastRankBackNorLetsASlowOneCatchUp) {
  std::latch calling(1), called(1);
  comm::Threads(2).run([&](comm::Communicator& group) {
    Stepper rank(group, 1);
    if (group.rank() == 0) {
      rank.wants_meeting = [&] {
        if (rank.taken == 1000 && !calling.try_wait()) calling.count_down();
        return rank.taken == 1000;
      };
      rank.on_sum = [&] { rank.sums.size() == 1 ? called.count_down() : void(); };
    } else {
      rank.step = [&] { (rank.taken == 0 ? calling : called).wait(); };
    }
    rank.run(5000);
    EXPECT_LE(rank.sums.size(), 2u);
    EXPECT_EQ(rank.taken, group.rank() == 0 ? 1000 : std::ssize(rank.sums));
    rank.wants_meeting = [] { return false; };
    rank.run(1100);
    rank.expect_sums(1100, 2);
  });
}

// Rank 1 begins when rank 0 is done, and each step when rank 0 has learnt of the one before.
TEST(Agreement, ARankThatIsDoneAndWaitsCanStillCall) {
  std::atomic<std::int64_t> learnt = -1;
  comm::Threads(2).run([&](comm::Communicator& group) {
    Stepper rank(group, 1);
    if (group.rank() == 0) {
      rank.wants_meeting = [&] {
        if (rank.taken == 100) learnt = std::ssize(rank.sums);
        learnt.notify_all();
        return learnt >= 2;
      };
      rank.on_sum = [&] {
        if (rank.sums.size() != 2) learnt = std::ssize(rank.sums);
        learnt.notify_all();
      };
    } else {
      rank.step = [&] {
        for (std::int64_t seen = learnt; seen < rank.taken; seen = learnt) learnt.wait(seen);
      };
    }
    rank.run(100);
    EXPECT_LE(rank.sums.size(), 4u);
  });
}

TEST(Agreement, RanksThatAreBlockedInAStepAreNotLeftThere) {
  for (int caller = 0; caller < 4; ++caller)
    comm::Threads(4).run([&](comm::Communicator& group) {
      Stepper rank(group, 1000);
      rank.coupled = always;
      rank.step = [&] { group.barrier(); };
      rank.wants_meeting = [&] { return group.rank() == caller && rank.taken >= 3; };
      rank.run(100);
      EXPECT_GE(rank.taken, 3);
      EXPECT_LE(rank.taken, 4);
      rank.expect_sums(rank.taken, 4);
    });
}

// Rank 0 would be blocked in step 500 until rank 1 had come there.
TEST(Agreement, AFastRankWaitsBeforeACoupledStepWhereItCanStop) {
  std::latch before_it(1);
  comm::Threads(2).run([&](comm::Communicator& group) {
    Stepper rank(group, 1);
    rank.coupled = [](std::int64_t step) { return step == 500; };
    rank.step = [&] {
      if (group.rank() == 1) before_it.wait();
      if (rank.taken + 1 == 499) before_it.count_down();
      if (rank.taken + 1 == 500) group.barrier();
    };
    rank.wants_meeting = [&] { return group.rank() == 1; };
    rank.run(1000);
    EXPECT_EQ(rank.taken, group.rank() == 0 ? 499 : 1);
  });
}

TEST(Agreement, BoundsTheLeadInCoupledSteps) {
  for (const std::int64_t lead : {2, 1'000'000}) {
    const std::int64_t most = std::min(lead, Agreement::most_lead);
    std::atomic<std::int64_t> fast = 0, slow = 0;  // steps begun
    comm::Threads(2).run([&](comm::Communicator& group) {
      Stepper rank(group, lead);
      rank.coupled = always;
      rank.step = [&] {
        if (group.rank() == 0) {
          EXPECT_LE(++fast, slow + most + 1);
          return fast.notify_all();
        }
        for (std::int64_t seen = fast; seen < std::min<std::int64_t>(100, slow + most + 1);
             seen = fast)
          fast.wait(seen);
        ++slow;
      };
      rank.run(100);
    });
  }
}

}  // namespace agreement_test
}  // namespace parajoule::train
