#include "runs/launch/blas.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::launch {
namespace blas_test {

const Environment nothing = [](std::string_view) -> std::optional<std::string> { return {}; };
const Environment chosen = [](std::string_view) -> std::optional<std::string> { return "Zen"; };

TEST(Blas, AnSseKernelOnAProcessorWithAvx2IsMended) {
  const auto better = better_kernel({.kernel = "Prescott", .avx2 = true}, nothing);
  ASSERT_TRUE(better);
  EXPECT_EQ(better->variable, "OPENBLAS_CORETYPE");
  EXPECT_EQ(better->value, "Haswell");
  EXPECT_THAT(better->reason, testing::HasSubstr("Prescott"));
}

TEST(Blas, WhatIsGoodOrChosenStays) {
  EXPECT_FALSE(better_kernel({.kernel = "Haswell", .avx2 = true}, nothing));
  EXPECT_FALSE(better_kernel({.kernel = "SkylakeX", .avx2 = true}, nothing));
  EXPECT_FALSE(better_kernel({.kernel = "unknown", .avx2 = true}, nothing));
  EXPECT_FALSE(better_kernel({.kernel = "Prescott", .avx2 = false}, nothing));
  EXPECT_FALSE(better_kernel({.kernel = "Prescott", .avx2 = true}, chosen));
}

TEST(OpenMp, RuntimesAreFoundAmongTheMappedFilesOnceEach) {
  const char* const maps =
      "7f00-7f01 r--p 00000000 08:01 11 /usr/lib/libgomp.so.1.0.0\n"
      "7f01-7f02 r-xp 00001000 08:01 11 /usr/lib/libgomp.so.1.0.0\n"
      "7f03-7f04 r-xp 00000000 08:01 12 /venv/torch/lib/libgomp-a34b3233.so.1\n"
      "7f05-7f06 r-xp 00000000 08:01 13 /usr/lib/libompitrace.so.40\n"
      "7f07-7f08 rw-p 00000000 00:00 0 [heap]\n";
  const auto found = openmp_runtimes_in(maps);
  EXPECT_THAT(found, testing::ElementsAre("/usr/lib/libgomp.so.1.0.0",
                                          "/venv/torch/lib/libgomp-a34b3233.so.1"));
  EXPECT_EQ(runtime_to_preload(found, nothing), "/usr/lib/libgomp.so.1.0.0");
  EXPECT_FALSE(runtime_to_preload({"/usr/lib/libgomp.so.1.0.0"}, nothing));
  const BackendFacts facts{.torch = "2.7", .blas = "x", .kernel = "y", .openmp = found};
  EXPECT_EQ(backend_facts_in(written(facts)).openmp, found);
}

}  // namespace blas_test
}  // namespace parajoule::launch
