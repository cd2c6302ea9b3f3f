#include "training/data/subset.h"

#include <map>
#include <numeric>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "training/data/small_pictures.h"

namespace parajoule::data {
namespace subset_test {

using testing::Each;
using testing::ElementsAre;

std::int64_t sum(const std::vector<std::int64_t>& numbers) {
  return std::accumulate(numbers.begin(), numbers.end(), std::int64_t(0));
}

/// 1000 classes, 895 of them of 1300 pictures, 1,281,167 in all, as ILSVRC2012 has for training.
std::vector<std::int64_t> imagenet() {
  std::vector<std::int64_t> sizes(1000, 1300);
  for (std::size_t i = 0; i < 105; ++i) sizes[9 * i + 5] -= 23 + 3 * std::int64_t(i);
  sizes[5] -= 38;
  return sizes;
}

TEST(PartOf, ImagenetHasTheSizesOfTheStudy) {
  const std::vector<std::int64_t> sizes{5004,   10009,  20018,  40036,  80072,
                                        160145, 320291, 640583, 1281167};
  double fraction = 1.0 / 256;
  for (const std::int64_t size : sizes) {
    EXPECT_EQ(part_of(1281167, fraction), size);
    fraction *= 2;
  }
  EXPECT_EQ(part_of(50000, 1.0 / 256), 195);
}

TEST(PartOf, AWholeNumberOfSamplesIsNotRoundedDown) {
  for (int percent = 1; percent <= 100; ++percent)
    EXPECT_EQ(part_of(100, percent / 100.0), percent);
}

TEST(PartOf, NoSampleIsRefused) {
  try {
    part_of(100, 0.009);
    FAIL();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    EXPECT_STREQ(error.what(), "data_fraction = 0.009 leaves none of the 100 samples");
  }
  EXPECT_EQ(part_of(0, 0.5), 0);
}

TEST(Quotas, OfImagenetAddUpAndMissNoShareByASample) {
  const std::vector<std::int64_t> sizes = imagenet();
  ASSERT_EQ(sum(sizes), 1281167);
  for (double fraction = 1.0 / 256; fraction <= 1; fraction *= 2) {
    const std::int64_t size = part_of(1281167, fraction);
    const std::vector<std::int64_t> given = quotas(sizes, size, 0);
    EXPECT_EQ(sum(given), size);
    for (std::size_t c = 0; c < sizes.size(); ++c)
      EXPECT_LT(std::abs(double(given[c]) - double(size) * double(sizes[c]) / 1281167), 1);
  }
}

// 10 of 6 + 5 + 5 + 4 samples: shares 3, 2.5, 2.5, 2; 9 of 3 + 7 + 10: 1.35, 3.15, 4.5.
TEST(Quotas, TheLargestRemaindersGetWhatIsLeft) {
  EXPECT_THAT(quotas({3, 7, 10}, 9, 0), ElementsAre(1, 3, 5));
  const std::vector<std::int64_t> given = quotas({6, 5, 5, 4}, 10, 0);
  EXPECT_EQ(given[0], 3);
  EXPECT_EQ(given[1] + given[2], 5);
  EXPECT_EQ(given[3], 2);
}

// Of ImageNet's validation set, 50 a class, 195 samples are left of 50 000.
TEST(Quotas, WhichOfEqualRemaindersIsDrawn) {
  const std::vector<std::int64_t> sizes(1000, 50);
  std::vector<int> times(1000);
  constexpr int seeds = 400;
  for (std::uint64_t seed = 0; seed < seeds; ++seed) {
    const std::vector<std::int64_t> given = quotas(sizes, 195, seed);
    EXPECT_EQ(sum(given), 195);
    for (std::size_t c = 0; c < 1000; ++c) times[c] += int(given[c]);
  }
  EXPECT_THAT(times, Each(testing::AllOf(testing::Ge(40), testing::Le(120))));  // 78 +- 8
}

/// Pictures of one pixel that is the sample's number, in classes of 60, 30 and 10.
std::unique_ptr<Dataset> hundred() {
  Stored::Content content{.shape = {1, 1, 1}, .class_names = {"a", "b", "c"}};
  for (int i = 0; i < 100; ++i) {
    content.pixels.push_back(std::uint8_t(i));
    content.labels.push_back(i % 10 == 0 ? 2 : i % 10 < 4 ? 1 : 0);
  }
  return std::make_unique<Stored>(std::move(content),
                                  Stored::Looks{.normalisation = {.channels = {{}}}});
}

std::vector<std::int64_t> numbers(const Subset& part) {
  std::vector<std::int64_t> numbers;
  for (std::int64_t i = 0; i < part.size(); ++i) numbers.push_back(part.in_whole(i));
  return numbers;
}

struct Filled {
  float pixel = 0;
  std::int64_t label = 0;
  bool operator==(const Filled&) const = default;
};

Filled filled(const Dataset& dataset, std::int64_t index) {
  Filled sample;
  dataset.fill(index, View::training(1, 2),
               {.input = {&sample.pixel, 1}, .target = base::Vector(std::span(&sample.label, 1))});
  return sample;
}

TEST(Subset, EachClassKeepsItsShareAndEachSampleItsLabel) {
  const auto whole = hundred();
  const Subset part(hundred(), 0.5, 3);
  std::map<std::int64_t, int> counts;
  for (std::int64_t i = 0; i < part.size(); ++i) {
    const Filled sample = filled(part, i);
    EXPECT_EQ(sample, filled(*whole, part.in_whole(i)));
    ++counts[sample.label];
  }
  EXPECT_EQ(counts, (std::map<std::int64_t, int>{{0, 30}, {1, 15}, {2, 5}}));
}

TEST(Subset, DependsOnTheSeedAlone) {
  const std::vector<std::int64_t> once = numbers(Subset(hundred(), 0.3, 1));
  EXPECT_EQ(once, numbers(Subset(hundred(), 0.3, 1)));
  EXPECT_NE(once, numbers(Subset(hundred(), 0.3, 2)));
  std::vector<std::int64_t> all(100);
  std::iota(all.begin(), all.end(), 0);
  EXPECT_EQ(numbers(Subset(hundred(), 1, 1)), all);
}

TEST(Subset, EverySampleIsAsLikely) {
  std::vector<int> times(100);
  constexpr int seeds = 1000;
  for (std::uint64_t seed = 0; seed < seeds; ++seed)
    for (const std::int64_t number : numbers(Subset(hundred(), 0.3, seed)))
      ++times[std::size_t(number)];
  EXPECT_THAT(times, Each(testing::AllOf(testing::Ge(220), testing::Le(380))));  // 300 +- 14
}

}  // namespace subset_test
}  // namespace parajoule::data
