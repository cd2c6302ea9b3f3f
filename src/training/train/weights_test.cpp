#include "training/train/weights.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <gtest/gtest.h>
#include <unistd.h>

#include "base/error.h"
#include "training/train/checkpoint_file.h"

namespace parajoule::train {
namespace weights_test {

namespace fs = std::filesystem;

class Weights : public testing::Test {
 protected:
  Weights() { fs::create_directories(folder_); }
  ~Weights() override { fs::remove_all(folder_); }

  static base::Archive holding(std::string_view name, double value) {
    base::Archive archive;
    archive.put(name, value);
    return archive;
  }
  const fs::path folder_ =
      fs::temp_directory_path() / ("parajoule-weights-test-" + std::to_string(getpid()));
};

TEST_F(Weights, OfARunAreItsBestElseItsNewest) {
  EXPECT_FALSE(weights_in(folder_ / "missing", Wanted::best));
  EXPECT_FALSE(weights_in(folder_, Wanted::best));
  for (const char* name : {"9.ckpt", "100.ckpt", "200.rank0.ckpt", "300.ckpt.broken"})
    std::ofstream(folder_ / name) << "x";
  EXPECT_EQ(weights_in(folder_, Wanted::best), folder_ / "100.ckpt");
  Best(folder_).keep({.values = holding("w", 1), .learnt = {}}, 0.5, 3);
  EXPECT_EQ(weights_in(folder_, Wanted::best), folder_ / "best.ckpt");
  EXPECT_EQ(weights_in(folder_, Wanted::last), folder_ / "100.ckpt");
}

TEST_F(Weights, AreTheEvaluatedOnesWhereRanksDiffer) {
  base::Archive archive = holding("model.w", 1);
  write_archive(folder_ / "1.ckpt", archive);
  EXPECT_EQ(read_weights(folder_ / "1.ckpt").values.number("w"), 1);
  archive.put("evaluated.w", 2.0);
  write_archive(folder_ / "2.ckpt", archive);
  EXPECT_EQ(read_weights(folder_ / "2.ckpt").values.number("w"), 2);
  write_archive(folder_ / "3.ckpt", holding("loss", 1));
  EXPECT_THROW(read_weights(folder_ / "3.ckpt"), base::Error);
}

TEST_F(Weights, TheBestAreFoundAgainByTheNextStart) {
  Best first(folder_);
  EXPECT_TRUE(first.improves(7));
  first.keep({.values = holding("w", 1), .learnt = {}}, 0.5, 3);
  EXPECT_FALSE(first.improves(0.5));
  Best second(folder_);
  EXPECT_FALSE(second.improves(0.6));
  EXPECT_TRUE(second.improves(0.4));
  second.keep({.values = holding("w", 2), .learnt = holding("x", 3)}, 0.4, 5);
  const train::Weights best = read_weights(folder_ / "best.ckpt");
  EXPECT_EQ(best.values.number("w"), 2);
  EXPECT_EQ(best.learnt.number("x"), 3);
}

}  // namespace weights_test
}  // namespace parajoule::train
