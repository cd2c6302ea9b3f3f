#include "analysis/show/report/reported_run.h"

#include <gtest/gtest.h>

#include "base/seed.h"
#include "metering/store/folder.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::report {
namespace reported_run_test {

using base::Seconds;

/// Writes an attempt whose readings come ten times a second, and then every 30 s. With `has_gap`,
/// none come for 1000 s in between. Returns its id.
std::string add_attempt(const store::TemporaryFolder& folder, const std::string& previous,
                        store::Quantity quantity, bool has_gap, base::Stream& chance) {
  store::Record::Options options = store::options_in(folder);
  options.kind = store::Kind::measure;
  store::Record record(options);
  const store::Example example;
  if (!previous.empty()) record.add(store::Setting{"continues", previous, "found"});
  record.add(example.node);
  store::Source source = example.package;
  source.quantity = quantity;
  const bool is_counter = quantity == store::Quantity::energy;
  source.unit = is_counter ? "joules" : "watts";
  record.add(source);
  std::vector<store::Reading> readings;
  double at = 0, joules = 0;
  for (int i = 0; i < 340; ++i) {
    const double watts = 100 + double(chance.below(100));
    const double distance = i < 300 ? 0.1 : i == 320 && has_gap ? 1000 : 30;
    at += distance;
    joules += distance * watts;
    readings.push_back({.source = 0, .seconds = Seconds(at), .value = is_counter ? joules : watts});
  }
  record.add(readings);
  record.finish(store::State::done);
  return record.id();
}

TEST(ReportedRun, ItsCurveEndsAtTheTotalOfItsJob) {
  base::Stream chance{1, 0};
  for (const store::Quantity quantity : {store::Quantity::power, store::Quantity::energy})
    for (const bool has_gap : {false, true}) {
      const store::TemporaryFolder folder;
      std::string id;
      for (std::size_t attempts = 1; attempts <= 3; ++attempts) {
        id = add_attempt(folder, id, quantity, has_gap, chance);
        const ReportedRun reported = reported_run(store::find_record(folder.path(), id));
        ASSERT_EQ(reported.last.job.records.size(), attempts);
        const double total = reported.last.job.usage().cost().measured.value;
        // The rare readings alone stand for 1170 s at 100 W or more.
        EXPECT_GT(total, double(attempts) * 117'000);
        const auto profile = reported.profile();
        ASSERT_TRUE(profile);
        EXPECT_NEAR(profile->energy.between(Seconds(-1e6), Seconds(1e6)).value, total,
                    1e-9 * total);
        EXPECT_NEAR(reported.digest.total.measured.value, total, 1e-9 * total);
        EXPECT_NEAR(reported.rows.at(0).energy_kwh->mean * 3.6e6, total, 1e-9 * total);
      }
    }
}

}  // namespace reported_run_test
}  // namespace parajoule::report
