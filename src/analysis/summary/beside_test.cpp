#include "analysis/summary/beside.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/keep.h"
#include "analysis/metrics/report_input.h"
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
                           const std::string& profile = "", std::size_t run = 0) {
  const importers::Imported imported = importers::read(file, 0);
  importers::Keeper keeper({.folder = folder.path(), .version = "1", .profile = profile});
  return keeper.keep(imported, file.string()).records.at(run);
}

class BesidePerun : public testing::Test {
 protected:
  store::TemporaryFolder folder;
  store::Reader record{kept(folder, source / "test/records/perun_0.9.1.hdf5", "perun")};
  metrics::RunAccount account = metrics::account_of(record);
};

TEST_F(BesidePerun, HasAPlantedFailedReadInTheirsAndNotInOurs) {
  const auto rows = beside(record, account);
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
  const std::string text = beside_text(record, account, terminal::Look::plain);
  EXPECT_THAT(text, HasSubstr("perun counts: the trapezoid rule"));
  EXPECT_THAT(text, HasSubstr("why they differ: "));
  EXPECT_THAT(text, HasSubstr("with --profile perun, the energy of the run is 263844.6 J"));
  EXPECT_THAT(text, Not(HasSubstr("the file says")));  // its own numbers are those of its rule
}

TEST_F(BesidePerun, GivesTheReportTheEnergyOfItsProfile) {
  metrics::ReportInput input;
  for (int copy = 0; copy < 2; ++copy) metrics::add_record(record, input);  // which counts once
  ASSERT_THAT(input.rows, SizeIs(1));
  EXPECT_EQ(input.rows[0].label, "as perun counts");
  EXPECT_NEAR(input.rows[0].energy_kwh->mean * 3.6e6, 263844.5625, 0.2);
  EXPECT_EQ(input.rows[0].devices, 1);
}

TEST(Beside, OfARecordThatWasNotImportedIsNothing) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  store::Example().add_to(record);
  record.finish(store::State::done);
  const store::Reader read(record.path());
  EXPECT_EQ(beside_text(read, metrics::account_of(read), terminal::Look::plain), "");
}

TEST(Beside, AnImportedRowOfATableIsThatRowInTheReport) {
  const store::TemporaryFolder folder;
  const auto table = source / "published/resnet50_a100_runs.csv";
  metrics::ReportInput from_table, from_record;
  metrics::add_path(table, from_table);
  metrics::add_record(store::Reader(kept(folder, table, "", 3)), from_record);
  ASSERT_THAT(from_record.rows, SizeIs(1));
  const report::Point &a = from_table.rows.at(3), &b = from_record.rows.at(0);
  EXPECT_EQ(a.series, b.series);
  EXPECT_EQ(a.hardware, b.hardware);
  EXPECT_EQ(a.devices, b.devices);
  EXPECT_EQ(a.devices_per_node, b.devices_per_node);
  EXPECT_EQ(a.global_batch, b.global_batch);
  EXPECT_EQ(a.data_set, b.data_set);
  EXPECT_EQ(a.samples, b.samples);
  EXPECT_EQ(a.repeats, b.repeats);
  EXPECT_NEAR(a.energy_kwh->mean, b.energy_kwh->mean, 1e-12);
  EXPECT_NEAR(*a.energy_kwh->deviation, *b.energy_kwh->deviation, 1e-12);
  EXPECT_NEAR(a.device_hours->mean, b.device_hours->mean, 1e-12);
  EXPECT_NEAR(*a.device_hours->deviation, *b.device_hours->deviation, 1e-12);
  EXPECT_NEAR(*a.bias, *b.bias, 1e-12);
}

TEST(Beside, NumbersHaveSevenDigits) {
  EXPECT_EQ(joules_text(base::Joules{262543}), "262543.0 J");
  EXPECT_EQ(joules_text(base::Joules{15010000}), "15010000 J");
  EXPECT_EQ(joules_text(base::Joules{0.5}), "0.5000000 J");
  EXPECT_EQ(joules_text(base::Joules{0}), "0.000000 J");
}

}  // namespace beside_test
}  // namespace parajoule::summary
