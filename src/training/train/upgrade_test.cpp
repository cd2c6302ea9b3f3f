#include "training/train/upgrade.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::train {
namespace upgrade_test {

Checkpoint of_first_release() {
  Checkpoint checkpoint;
  const auto put = [&](const char* name, std::string_view text) {
    checkpoint.shared.put(name, text);
  };
  put("identity.model", "mlp hidden=[8, 4]");
  put("identity.data", "images folder=my pictures x=1 size=32");
  put("identity.strategy", "synchronous merge_by=bytes merge_bytes=64 overlap=merged");
  put("identity.optimizer", "sgd momentum=0.9");
  put("identity.schedule", "cosine");
  put("differing", "optimizer strategy ");
  checkpoint.shared.put("position.epoch", std::int64_t(3));
  checkpoint.shared.put("strategy.last_rate", 0.5);
  checkpoint.own.emplace().put("strategy.steps", std::int64_t(7));
  return checkpoint;
}

TEST(UpgradeCheckpoint, GivesEachOptionAnEntryAndAddsThoseThatCameLater) {
  Checkpoint checkpoint = of_first_release();
  upgrade(checkpoint, "9.ckpt");
  const base::Archive identity = checkpoint.shared.part("identity");
  EXPECT_EQ(identity.text("model"), "mlp");
  EXPECT_EQ(identity.text("model.hidden"), "[8, 4]");
  EXPECT_EQ(identity.text("data.folder"), "my pictures x=1");
  EXPECT_EQ(identity.text("data.size"), "32");
  EXPECT_EQ(identity.text("data.orientation"), "stored");
  EXPECT_EQ(identity.text("method.bucket_bytes"), "64");
  EXPECT_EQ(identity.text("method.compression"), "none");
}

TEST(UpgradeCheckpoint, RenamesTheMethodsStateAndCompletesIt) {
  Checkpoint checkpoint = of_first_release();
  upgrade(checkpoint, "9.ckpt");
  EXPECT_EQ(checkpoint.shared.text("differing"), "optimizer method ");
  EXPECT_EQ(checkpoint.shared.number("method.highest_rate"), 0.5);
  EXPECT_EQ(checkpoint.shared.whole("position.evaluated_epoch"), 2);
  EXPECT_EQ(checkpoint.own.value().whole("method.steps"), 7);
  EXPECT_FALSE(checkpoint.own.value().holds("strategy.steps"));
}

TEST(UpgradeCheckpoint, RefusesALaterVersion) {
  base::Archive shared;
  shared.put("version", std::int64_t(3));
  EXPECT_THAT([&] { upgrade(shared, "9.ckpt"); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("entries of version 3")));
}

}  // namespace upgrade_test
}  // namespace parajoule::train
