#include "training/data/description.h"

#include <numeric>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/data/following.h"
#include "training/data/small_pictures.h"
#include "training/data/text.h"
#include "training/testing/made_files.h"

namespace parajoule::data::description_test {

using testing::HasSubstr;
using testing::StartsWith;

std::string refusal(const std::string& own, const std::string& of_rank_0) try {
  need_same_data(own, of_rank_0);
  return "";
} catch (const base::Error& error) {
  EXPECT_EQ(error.fault, base::Fault::input);
  return error.what();
}

std::string refusal(const Dataset& own, const Dataset& of_rank_0) {
  return refusal(description_of(own, own), description_of(of_rank_0, of_rank_0));
}

/// Each image is one pixel.
Stored::Content pixels(std::size_t count) {
  Stored::Content content{.shape = {1, 1, 1},
                          .pixels = std::vector<std::uint8_t>(count),
                          .labels = std::vector<std::int64_t>(count),
                          .class_names = {"cat", "dog"}};
  std::iota(content.pixels.begin(), content.pixels.end(), 0);
  return content;
}

Stored images(const Stored::Content& content) {
  return {content, {.normalisation = {.channels = {{}}}}};
}

TEST(Description, NamesWhatDiffersInImages) {
  const Stored usual = images(pixels(200));
  EXPECT_EQ(refusal(images(pixels(200)), usual), "");
  EXPECT_EQ(refusal(images(pixels(100)), usual),
            "the training set's number of samples is 100, but 200 on rank 0: copy the same data to "
            "all hosts");
  Stored::Content changed = pixels(200);
  changed.pixels.front() = 9;
  EXPECT_THAT(refusal(images(changed), usual), HasSubstr("checksum of the content"));
  changed = pixels(200);
  changed.labels[1] = 1;  // The fingerprint does not read this sample.
  EXPECT_THAT(refusal(images(changed), usual), HasSubstr("checksum of the labels"));
  changed.class_names[1] = "fox";
  EXPECT_THAT(refusal(images(changed), usual), HasSubstr("class 1 is fox, but dog on rank 0"));
}

TEST(Description, CoversTheValidationSet) {
  const Stored usual = images(pixels(200));
  EXPECT_THAT(refusal(description_of(usual, images(pixels(9))), description_of(usual, usual)),
              StartsWith("the validation set's number of samples is 9, but 200"));
}

TEST(Description, NamesWhatDiffersInText) {
  const weather::made::Folder folder;
  const auto text = [&](std::string_view name, std::string_view words) {
    weather::made::write(folder / name, words);
    TokenFiles files;
    files.append(text_file(folder / name, ""));
    return Text({.files = files, .begin = 0, .end = files.count(), .name = "text"}, 256);
  };
  const Text usual = text("usual", "one two");
  EXPECT_EQ(refusal(text("copy", "one two"), usual), "");
  EXPECT_THAT(refusal(text("short", "one"), usual), HasSubstr("number of tokens is 3, but 7"));
  EXPECT_THAT(refusal(text("other", "one six"), usual), HasSubstr("checksum of the content"));
}

TEST(Description, NamesWhatDiffersInWeather) {
  const auto states = [](const std::string& variable, float first) {
    const std::chrono::hours interval(6);
    weather::Times times{.interval = {.span = interval}, .steps = {0, 1}, .times = {}};
    for (const std::int64_t step : times.steps) times.times.emplace_back(step * interval);
    const weather::Grid grid{.variables = {{.name = variable, .unit = ""}},
                             .latitudes = {0},
                             .longitudes = {0},
                             .mask = {1},
                             .climatology = {0}};
    return Following(weather::series_of(grid, times, {first, 0}), 1);
  };
  EXPECT_EQ(refusal(states("t", 1), states("t", 1)), "");
  EXPECT_THAT(refusal(states("u", 1), states("t", 1)), HasSubstr("variable 0 is u, but t"));
  EXPECT_THAT(refusal(states("t", 2), states("t", 1)), HasSubstr("checksum of the content"));
}

}  // namespace parajoule::data::description_test
