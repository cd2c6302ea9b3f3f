#include "analysis/show/summary/beside.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/keep.h"
#include "metering/testing/test_record.h"
#include "where/PARAJOULE_SOURCE.h"

namespace parajoule::summary {
namespace beside_test {

using testing::HasSubstr;
using testing::Not;
using testing::SizeIs;

const std::filesystem::path source = PARAJOULE_SOURCE;

/// A run of a file as a record.
std::filesystem::path kept(const store::TemporaryFolder& folder, const std::filesystem::path& file,
                           const std::string& profile) {
  const importers::Imported imported = importers::read(file, 0);
  importers::Keeper keeper({.folder = folder.path(), .version = "1", .profile = profile});
  return keeper.keep(imported, file.string()).records.at(0);
}

class BesidePerun : public testing::Test {
 protected:
  store::TemporaryFolder folder;
  store::Reader record{kept(folder, source / "test/records/perun_0.9.1.hdf5", "perun")};
  run::Run account = run::load_run(record);
};

TEST_F(BesidePerun, HasAPlantedFailedReadInTheirsAndNotInOurs) {
  const auto rows = beside(account);
  ASSERT_THAT(rows, SizeIs(4));
  EXPECT_EQ(rows[0].what, "cpu_0_package-0");
  EXPECT_NEAR(rows[0].theirs->value, 262543, 0.2);
  EXPECT_NEAR(rows[0].ours->value, 400, 1e-9);
  EXPECT_EQ(rows[3].what, "whole run");
  EXPECT_NEAR(rows[3].theirs->value, 263844.5625, 0.2);
  // 305.1875 + 2 * 315.375 + 325.625 + 335.375 J of the GPU, 20 J of memory
  EXPECT_NEAR(rows[3].ours->value, 400 + 1596.9375 + 20, 1e-3);
  EXPECT_NEAR(*rows[0].difference(), 400.0 / 262543 - 1, 1e-6);
}

TEST_F(BesidePerun, SaysWhatEachCountsAndWhyTheyDiffer) {
  const std::string text = beside_text(account, terminal::Look::plain);
  EXPECT_THAT(text, HasSubstr("perun counts: the trapezoid rule"));
  EXPECT_THAT(text, HasSubstr("why they differ: "));
  EXPECT_THAT(text, HasSubstr("with --profile perun, the energy of the run is 263844.6 J"));
  EXPECT_THAT(text, Not(HasSubstr("the file says")));  // its own numbers are those of its rule
}

TEST(Beside, OfARecordThatWasNotImportedIsNothing) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  store::Example().add_to(record);
  record.finish(store::State::done);
  const store::Reader read(record.path());
  EXPECT_EQ(beside_text(run::load_run(read), terminal::Look::plain), "");
}

TEST(Beside, NumbersHaveSevenDigits) {
  EXPECT_EQ(joules_text(base::Joules{262543}), "262543.0 J");
  EXPECT_EQ(joules_text(base::Joules{15010000}), "15010000 J");
  EXPECT_EQ(joules_text(base::Joules{0.5}), "0.5000000 J");
  EXPECT_EQ(joules_text(base::Joules{0}), "0.000000 J");
}

}  // namespace beside_test
}  // namespace parajoule::summary
