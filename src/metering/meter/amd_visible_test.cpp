#include "metering/meter/amd_visible.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::meter {
namespace amd_visible_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const std::vector<std::string> four = {"GPU-00000000000000a0", "GPU-00000000000000a1",
                                       "GPU-1000000000000000", "GPU-2000000000000000"};
using Text = std::optional<std::string>;

std::vector<std::size_t> seen(Text rocr, Text hip, Text cuda = {}) {
  return visible_amd_gpus({.cuda = cuda, .rocr = rocr, .hip = hip}, four).gpus;
}

TEST(AmdVisible, WithoutTextsAllAreAndOfAnEmptyOneForRocrNone) {
  EXPECT_THAT(seen({}, {}), ElementsAre(0, 1, 2, 3));
  EXPECT_THAT(seen("", {}), IsEmpty());
}

TEST(AmdVisible, AnEmptyTextHidesNothingFromHip) {
  EXPECT_THAT(seen({}, ""), ElementsAre(0, 1, 2, 3));
  EXPECT_THAT(seen("2", ""), ElementsAre(2));
  EXPECT_THAT(seen({}, "", "3"), ElementsAre(3));  // CUDA's stands in for it
  EXPECT_THAT(seen({}, "1", "3"), ElementsAre(1));
  EXPECT_THAT(seen({}, {}, ""), ElementsAre(0, 1, 2, 3));
}

TEST(AmdVisible, TakesNumbersAndNames) {
  EXPECT_THAT(seen("2,0", {}), ElementsAre(2, 0));
  EXPECT_THAT(seen("0x1", {}), ElementsAre(1));
  EXPECT_THAT(seen({}, "1"), ElementsAre(1));
  EXPECT_THAT(seen("GPU-00000000000000A1, 2", {}), ElementsAre(1, 2));
  EXPECT_THAT(seen({}, "GPU-00000000000000a1"), ElementsAre(1));
}

TEST(AmdVisible, TakesTheBeginningOfANameThatFitsOneGpu) {
  EXPECT_THAT(seen("GPU-2,GPU-1", {}), ElementsAre(3, 2));
  EXPECT_THAT(seen("GPU-0", {}), IsEmpty());  // two
  EXPECT_THAT(seen("GPU-", {}), IsEmpty());
  EXPECT_THAT(seen({}, "GPU-2"), ElementsAre(3));
  EXPECT_THAT(seen({}, "GPU-0"), ElementsAre(0));  // HIP takes the first
}

TEST(AmdVisible, ARepeatEndsTheListForRocrAndNotForHip) {
  EXPECT_THAT(seen("1,1,0", {}), ElementsAre(1));
  EXPECT_THAT(seen("1,GPU-00000000000000a1,0", {}), ElementsAre(1));
  EXPECT_THAT(seen({}, "1,1,0"), ElementsAre(1, 0));
  EXPECT_THAT(visible_amd_gpus({.rocr = "1,1,0"}, four).remarks,
              ElementsAre(HasSubstr("'1' in '1,1,0' is there twice")));
}

TEST(AmdVisible, HipNumbersWhatRocrLeaves) {
  EXPECT_THAT(seen("3,1", "0"), ElementsAre(3));
  EXPECT_THAT(seen("3,1", "1,0"), ElementsAre(1, 3));
  EXPECT_THAT(seen("3,1", "2"), IsEmpty());
  EXPECT_THAT(seen("3,1", "GPU-00000000000000a1"), ElementsAre(1));
  EXPECT_THAT(seen("3,1", "GPU-00000000000000a0"), IsEmpty());
}

TEST(AmdVisible, OneNumberInBothVariablesIsThatGpu) {
  EXPECT_THAT(seen("2", {}, "2"), ElementsAre(2));
  EXPECT_THAT(visible_amd_gpus({.cuda = "2", .rocr = "2"}, four).remarks,
              ElementsAre(HasSubstr("CUDA_VISIBLE_DEVICES: '2' in '2' is not a GPU")));
  EXPECT_THAT(seen("2,3", {}, "1"), ElementsAre(3));
}

TEST(AmdVisible, HidesTheFirstUnknownWordAndAllAfterItAndSaysWhich) {
  for (const char* text : {"0,4,1", "0,-1,1", "0,one", "0,1gpu", "0,GPU-77,1", "0,,1"}) {
    EXPECT_THAT(seen(text, {}), ElementsAre(0)) << text;
    EXPECT_THAT(seen({}, text), ElementsAre(0)) << text;
  }
  EXPECT_THAT(seen("0, 1", {}), ElementsAre(0, 1));
  EXPECT_THAT(seen({}, "0, 1"), ElementsAre(0));  // HIP takes no blanks
  EXPECT_THAT(visible_amd_gpus({.rocr = "0,4,1"}, four).remarks,
              ElementsAre(HasSubstr("ROCR_VISIBLE_DEVICES: '4' in '0,4,1' is not a GPU")));
  EXPECT_THAT(visible_amd_gpus({.hip = "9"}, four).remarks, ElementsAre(HasSubstr("HIP_VISIBLE")));
  EXPECT_THAT(visible_amd_gpus({.cuda = "9"}, four).remarks,
              ElementsAre(HasSubstr("CUDA_VISIBLE")));
}

}  // namespace amd_visible_test
}  // namespace parajoule::meter
