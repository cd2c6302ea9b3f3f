#include "runs/experiment/pretrained.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/plain_file.h"
#include "metering/testing/test_record.h"

namespace parajoule::experiment::pretrained_test {
namespace {

using ::testing::HasSubstr;

/// The settings that come from a model's files, or why it is refused.
std::string implied(const std::string& config, std::vector<std::string> set = {},
                    const std::string& processor = "{}") {
  const store::TemporaryFolder folder;
  base::write_text(folder.path() / "config.json", config);
  base::write_text(folder.path() / "preprocessor_config.json", processor);
  const Vocabulary known = vocabulary();
  Collected collected(known);
  set.push_back("start_from=" + folder.path().string());
  collected.add(set);
  try {
    collected.add_presets();
  } catch (const base::Error& error) {
    return error.what();
  }
  std::string text;
  for (const auto& [table, keys] : collected.tables())
    for (const auto& [key, given] : keys)
      if (given.origin == Origin::config) text += key + '=' + base::written(given.value) + ' ';
  return text;
}

TEST(Pretrained, GivesOnlyWhatTheExperimentLeavesOut) {
  EXPECT_EQ(implied(R"({"model_type": "gpt2", "n_layer": 6})", {"gpt2.context=8", "data=text"}),
            "model=gpt2 heads=12 layers=6 vocabulary=50257 width=768 ");
  EXPECT_EQ(implied(R"({"architecture": "resnet34", "input_size": [3, 224, 224], "crop_pct": 0.5})",
                    {"images.size=64"}),
            "data=images model=resnet34 resize=128 ");
  EXPECT_EQ(implied(R"({"model_type": "resnet"})", {}, R"({"size": 384, "image_std": 0.5})"),
            "data=images model=resnet50 deviation=[0.5, 0.5, 0.5] resize=384 size=384 width=64 ");
  EXPECT_EQ(implied(R"({"editor": "of another program"})"), "");
}

TEST(Pretrained, IgnoresNoPreprocessing) {
  for (const auto& [processor, said] : std::map<std::string, std::string>{
           {R"({"do_rescale": false, "image_std": 51})", "deviation=[0.2, 0.2, 0.2]"},
           {R"({"rescale_factor": 0.00784313725, "image_mean": 1})", "mean=[0.5, 0.5, 0.5]"},
           {R"({"image_mean": [0, 1]})", "is for 2 channels"},
           {R"({"size": {"height": 32, "width": 64}})", "set images.size"}})
    EXPECT_THAT(implied(R"({"model_type": "resnet"})", {}, processor), HasSubstr(said));
}

TEST(Pretrained, RefusesModelsThatWouldFitButComputeSomethingElse) {
  for (const auto& [config, why] : std::map<std::string, std::string>{
           {R"({"model_type": "gpt2", "activation_function": "relu"})", "activation_function ="},
           {R"({"model_type": "gpt2", "scale_attn_by_inverse_layer_idx": true})", "must be false"},
           {R"({"model_type": "resnet", "downsample_in_bottleneck": true})", "must be false"},
           {R"({"architecture": "resnetblur50"})", "architecture ="},
           {R"({"architecture": "resnet50", "model_args": {"output_stride": 8}})", "must be 32"},
           {R"({"model_type": "llama"})", "docs/pytorch.md"}})
    EXPECT_THAT(implied(config), HasSubstr(why));
  EXPECT_THAT(implied(R"({"model_type": "gpt2"})", {"gpt2.heads=8"}), HasSubstr("has 12"));
  EXPECT_THAT(implied(R"({"model_type": "gpt2"})", {"model=mlp"}), HasSubstr("describes a gpt2"));
}

}  // namespace
}  // namespace parajoule::experiment::pretrained_test
