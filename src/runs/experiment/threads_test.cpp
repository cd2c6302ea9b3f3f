// How many threads each rank gets.

#include <gtest/gtest.h>

#include "runs/experiment/example.h"
#include "runs/experiment/loader_threads.h"
#include "runs/experiment/read.h"
#include "runs/testing/made_up_experiment.h"

namespace parajoule::experiment {
namespace threads_test {

using made_up::made;
using made_up::origin_of;

TEST(Experiment, ThreadsShareTheCoresOfANode) {
  EXPECT_EQ(made("ranks = 2", {.cores = 8}).threads, 4);
  EXPECT_EQ(made("ranks = 4\nranks_per_node = 2", {.cores = 8}).threads, 2);  // only pretended
  EXPECT_EQ(made("ranks = 4", {.cores = 2}).threads, 1);
  EXPECT_EQ(made("threads = 3", {.cores = 2}).threads, 3);
}

TEST(Experiment, ServersGetNoCoresUnlessThreadsAreGiven) {
  const auto shared = made("ranks = 6\nmethod = 'asp'\n[asp]\nservers = 2", {.cores = 8});
  EXPECT_EQ(servers_without_cores(shared), 2);
  EXPECT_EQ(shared.threads, 2);
  EXPECT_EQ(servers_without_cores(made("ranks = 3\nmethod = 'dssp'", {.cores = 8})), 1);
  EXPECT_EQ(servers_without_cores(made("ranks = 3\nmethod = 'dssp'\nthreads = 2", {})), 0);
  EXPECT_EQ(made("ranks = 3\nmethod = 'lsgd'", {.cores = 8}).threads, 2);
}

TEST(Experiment, ThreadsFollowTheCoresThatARankFinds) {
  auto e = made("", {.started = 4, .cores = 8});
  EXPECT_TRUE(share_cores(e, 8, 1));  // bound to cores of its own
  EXPECT_EQ(e.threads, 8);
  EXPECT_TRUE(share_cores(e, 8, 2));
  EXPECT_EQ(origin_of(e, "threads"), "4 by cores and ranks");
  auto said = made("threads = 3", {.started = 4, .cores = 8});
  EXPECT_TRUE(share_cores(said, 8, 2));
  EXPECT_FALSE(share_cores(said, 8, 4));
  EXPECT_EQ(origin_of(said, "threads"), "3 by file");
}

TEST(Experiment, TheLoaderOfAGpuGetsAllCoresButOneUnlessItsThreadsAreGiven) {
  const auto on_gpu = [](const std::string& file, int cores) {
    auto e = made(file);
    give_cores_to_loader(e, cores);
    EXPECT_EQ(e.loader_threads, std::stoi(origin_of(e, "loader_threads")));
    return origin_of(e, "loader_threads");
  };
  EXPECT_EQ(on_gpu("", 19), "18 by cores and ranks");
  EXPECT_EQ(on_gpu("", 1), "1 by cores and ranks");
  EXPECT_EQ(on_gpu("loader_threads = 1", 19), "1 by file");
  EXPECT_EQ(on_gpu(example(made_up::small()), 19), "18 by cores and ranks");
  EXPECT_EQ(on_gpu(example(made_up::small(), {.set = {"loader_threads=1"}}), 19), "1 by file");
}

}  // namespace threads_test
}  // namespace parajoule::experiment
