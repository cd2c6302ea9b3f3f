// Imported runs in a report.

#include <gmock/gmock.h>

#include "analysis/importers/keep.h"
#include "analysis/show/report/report_input.h"
#include "metering/testing/test_record.h"
#include "where/PARAJOULE_SOURCE.h"

namespace parajoule::report::imported_test {

using testing::SizeIs;

const std::filesystem::path source = PARAJOULE_SOURCE;

/// A run of a file as a record.
std::filesystem::path kept(const store::TemporaryFolder& folder, const std::filesystem::path& file,
                           const std::string& profile = "", std::size_t run = 0) {
  const importers::Imported imported = importers::read(file, 0);
  importers::Keeper keeper({.folder = folder.path(), .version = "1", .profile = profile});
  return keeper.keep(imported, file.string()).records.at(run);
}

TEST(Imported, ARunHasTheEnergyOfItsProfile) {
  const store::TemporaryFolder folder;
  const auto record = kept(folder, source / "test/records/perun_0.9.1.hdf5", "perun");
  ReportInput input;
  for (int copy = 0; copy < 2; ++copy) add_record(record, input);  // which counts once
  ASSERT_THAT(input.rows, SizeIs(1));
  EXPECT_EQ(input.rows[0].label, "as perun counts");
  EXPECT_NEAR(input.rows[0].energy_kwh->mean * 3.6e6, 263844.5625, 0.2);
  EXPECT_EQ(input.rows[0].devices, 1);
}

TEST(Imported, ARowOfATableIsThatRowInTheReport) {
  const store::TemporaryFolder folder;
  const auto table = source / "published/resnet50_a100_runs.csv";
  ReportInput from_table, from_record;
  add_path(table, from_table);
  add_record(kept(folder, table, "", 3), from_record);
  ASSERT_THAT(from_record.rows, SizeIs(1));
  const Point &a = from_table.rows.at(3), &b = from_record.rows.at(0);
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

}  // namespace parajoule::report::imported_test
