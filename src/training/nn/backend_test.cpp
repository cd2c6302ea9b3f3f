#include "training/nn/backend.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <torch/version.h>

#include "training/nn/libtorch.h"

namespace parajoule::nn {
namespace backend_test {

TEST(Backend, NamesWhatComputes) {
  torch::ones({2, 2}).mm(torch::ones({2, 2}));
  const Backend found = backend();
  EXPECT_EQ(found.torch, TORCH_VERSION);
  EXPECT_THAT(found.onednn, testing::MatchesRegex("none|[0-9]+\\..*"));
  EXPECT_FALSE(found.blas.empty());
  EXPECT_EQ(found.kernel == "unknown", found.blas == "unknown");
}

TEST(Backend, ThreadsAreThoseAskedFor) {
  const int before = at::get_num_threads();
  use_threads(2);
  EXPECT_EQ(backend().threads, 2);
  use_threads(before);
  EXPECT_EQ(backend().threads, before);
}

/// Pages that this process has been given so far.
long pages() {
  rusage usage;
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_minflt;
}

TEST(Backend, MemoryOfTensorsThatAreGoneServesTheNextOnes) {
  keep_memory();
  const auto fill = [] { torch::ones({1 << 24}); };  // 64 MiB: 16,384 pages
  fill();
  const long before = pages();
  for (int i = 0; i < 3; ++i) fill();
  EXPECT_LT(pages() - before, 1000);
}

}  // namespace backend_test
}  // namespace parajoule::nn
