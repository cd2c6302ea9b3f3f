#include "training/train/pass_times.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "parallel/comm/solo.h"
#include "runs/experiment/wishes.h"
#include "training/nn/body.h"
#include "training/nn/profile.h"

namespace parajoule::train::pass_times_test {

using Times = std::vector<double>;

nn::Net small(const nn::Model& model, const std::vector<std::string>& options) {
  return model.make(experiment::settings_of(model.name, model.options, options), {2, 8, 8}, 2);
}

TEST(PassTimes, AreDividedWithinEachBlockByWork) {
  layout::Profile profile;
  profile.layers.resize(3);
  for (layout::LayerProfile& layer : profile.layers) layer.shape = {2};
  profile.layers[1].forward_flops = 4;
  profile.layers[1].backward_flops = 8;
  profile.layers[2].joined = true;
  append_times(profile, {{5, 4}, {7, 12}});
  append_times(profile, {{6, 8}, {9, 6}});
  EXPECT_EQ(profile.layers[0].forward_seconds, (Times{5, 6}));
  EXPECT_EQ(profile.layers[1].forward_seconds, (Times{3, 6}));
  EXPECT_EQ(profile.layers[2].forward_seconds, (Times{1, 2}));
  EXPECT_EQ(profile.layers[1].backward_seconds, (Times{10, 5}));
}

// Only the first layer advances the clock.
TEST(PassTimes, AreMediansWithoutTheWarmUp) {
  comm::Solo world;
  nn::Net net = small(nn::model("mlp"), {"hidden=[4]"});
  base::Seconds now{0};
  const Times delays{1000, 1, 90, 2};
  std::size_t passes = 0;
  dynamic_cast<nn::Layer&>(*net.body().children().front())
      .watch([&](nn::Layer&, const at::Tensor& input, const at::Tensor& output) {
        now += base::Seconds(delays.at(passes++) * double(input.size(0)));
        output.register_hook([&now](const at::Tensor&) { now += base::Seconds(7); });
      });
  const PassTimes times =
      PassTimer(world, net, {nn::Output::classes, 2, nn::Precision::float32, [&] { return now; }})
          .measure(5);
  EXPECT_EQ(times.forward, (Times{10, 0}));
  EXPECT_EQ(times.backward, (Times{7, 0}));
}

// Each reading advances the clock by a second, so each block and the loss take one.
void expect_blocks(const char* name, const std::vector<std::string>& options, int blocks) {
  SCOPED_TRACE(name);
  const nn::Model& model = nn::model(name);
  for (const nn::Precision precision : {nn::Precision::float32, nn::Precision::float64}) {
    comm::Solo world;
    nn::Net net = small(model, options);
    layout::Profile profile = nn::profile_of(net);
    EXPECT_EQ(profile.no_chain.empty(), blocks > 1);
    base::Seconds now{0};
    PassTimer timer(world, net, {model.usual.output, 2, precision, [&] { return ++now; }});
    for (const int size : {1, 3}) append_times(profile, timer.measure(size));
    double forward = 0, backward = 0;
    for (const layout::LayerProfile& layer : profile.layers) {
      forward += layer.forward_seconds.at(1);
      backward += layer.backward_seconds.at(1);
    }
    EXPECT_NEAR(forward, blocks + 1, 1e-9);
    EXPECT_NEAR(backward, blocks, 1e-9);
  }
}

TEST(PassTimes, CoverEveryKindOfModel) {
  expect_blocks("resnet18", {"width=2"}, 10);
  expect_blocks("vgg11", {"width=2", "hidden=4"}, 11);
  expect_blocks("snn", {"hidden=[4]"}, 2);
  expect_blocks("gpt2", {"layers=1", "width=8", "heads=2", "context=4"}, 3);
  expect_blocks("fourcastnet", {"depth=1", "width=8", "patch=2"}, 3);
  expect_blocks("fourcastnet", {"depth=1", "width=8", "patch=2", "target=tendency"}, 1);
}

}  // namespace parajoule::train::pass_times_test
