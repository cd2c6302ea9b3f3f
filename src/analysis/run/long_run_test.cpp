// Long jobs in virtual time, through the real intake, writer and readers.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/run/diagnose.h"
#include "analysis/run/global_steps.h"
#include "analysis/run/loading.h"
#include "analysis/run/recent.h"
#include "analysis/testing/made_up_days.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/store/contents.h"
#include "metering/store/database.h"
#include "metering/store/folder.h"
#include "metering/testing/test_record.h"

namespace parajoule::run {
namespace long_run_test {

using base::Seconds;
using store::Database;
using store::Reader;
using testing::SizeIs;

class LongRun : public testing::Test {
 protected:
  MadeUpDays::Options options(double detail_seconds = 60) const {
    MadeUpDays::Options job{
        .record = store::options_in(folder_), .gpus = 2, .evaluate_every = 100, .hertz = 2};
    job.record.full_detail = Seconds(detail_seconds);
    return job;
  }

  static void train(MadeUpDays& job, int half_minutes) {
    for (int i = 0; i < half_minutes; ++i, job.record().write()) job.train(30);
  }

  static Finding finding(const run::Run& run, std::string_view cause) {
    for (const Finding& found : diagnose(run))
      if (found.cause == cause) return found;
    throw std::out_of_range(std::string(cause));
  }

  store::TemporaryFolder folder_;
};

void expect_alike(const Run& run, const Run& exact) {
  const Training &training = *run.training, &all = *exact.training;
  EXPECT_EQ(std::tie(training.steps, training.samples, training.tokens),
            std::tie(all.steps, all.samples, all.tokens));
  EXPECT_NEAR(run.cost().measured / exact.cost().measured, 1, 1e-4);
  EXPECT_NEAR(training.whole.total().measured / run.cost().measured, 1, 1e-9);
  for (const auto& [activity, key, title, phase] : activities) {
    const Cost error = training.whole[activity] + all.whole[activity] * -1;
    EXPECT_NEAR(error.time / all.whole.total().time, 0, 0.005) << key;
    EXPECT_NEAR(error.measured / exact.cost().measured, 0, 0.005) << key;
  }
  EXPECT_EQ(training.slowest().value().rank, all.slowest().value().rank);
  EXPECT_EQ(training.ranks[0].checkpoints, all.ranks[0].checkpoints);
  EXPECT_NEAR(run.median_step->time / exact.median_step->time, 1, 0.01);
  EXPECT_NEAR(training.steady.training.measured.value / training.steady.samples,
              all.steady.training.measured.value / all.steady.samples, 0.1);
  EXPECT_NEAR(*run.nodes[0].gpus[0].slowed_by_limit, *exact.nodes[0].gpus[0].slowed_by_limit, 0.01);
  ASSERT_THAT(run.regions, SizeIs(exact.regions.size()));
  for (std::size_t i = 0; i < run.regions.size(); ++i) {
    const Region &own = run.regions[i], &other = exact.regions[i];
    EXPECT_EQ(std::tie(own.name, own.entered), std::tie(other.name, other.entered));
    EXPECT_NEAR(*own.energies[4].energy / *other.energies[4].energy, 1, 1e-4) << own.name;
  }
}

TEST_F(LongRun, ThinnedAndEarlierRecordsGiveWhatEveryRowGives) {
  const auto write = [&](double detail_seconds) {
    MadeUpDays job(options(detail_seconds));
    job.mark('B', 1, "all");
    for (int epoch = 0; epoch < 4; ++epoch) {
      job.mark('B', 2, "epoch");
      train(job, 5);
      job.mark('E', 2);
      train(job, 1);
    }
    return job.finish();
  };
  const auto full = write(1e6);
  Database(full, {Database::Access::write}).run("DROP TABLE overview");
  const Reader thin(write(60)), earlier(full);
  const run::Run exact = load_run(earlier, Basis::every_row);
  expect_alike(load_run(thin), exact);
  expect_alike(load_run(earlier, Basis::overview), exact);

  EXPECT_LT(4 * thin.contents().row_count(), earlier.contents().row_count());
  EXPECT_THAT(thin.rows<store::Step>(), SizeIs(2 * exact.training->steps));
  const run::Run from_tables = load_run(thin, Basis::tables);
  for (const std::size_t source : {4, 5})  // a counter and a power
    EXPECT_NEAR(*from_tables.nodes[0].account.sources[source].energy /
                    *exact.nodes[0].account.sources[source].energy,
                1, 1e-4);
  EXPECT_NEAR(from_tables.training->whole[Activity::forward].time /
                  exact.training->whole[Activity::forward].time,
              1, 1e-9);
}

TEST_F(LongRun, IsWholeAfterEveryWriteOnThisMachineAndOnAnother) {
  MadeUpDays job(options());
  job.mark('B', 1, "all");
  for (int i = 0; i < 9; ++i) {
    train(job, 1);
    const Reader record(job.record().path(), i % 2 == 0 ? store::local_disk : store::network_disk);
    const run::Run run = load_run(record);
    EXPECT_EQ(run.training->steps, job.steps());
    EXPECT_EQ(run.training->tokens, job.steps() * 2 * MadeUpDays::batch * MadeUpDays::context);
    EXPECT_NEAR(run.wall().count(), job.now(), 0.5);
    EXPECT_EQ(run.regions.at(0).entered, 1);
    EXPECT_NEAR(run.regions.at(0).time.count(), job.now() - MadeUpDays::start_up_seconds, 0.5);
  }
}

TEST_F(LongRun, ASlowReaderNeitherBlocksTheWriterNorSeesItsChanges) {
  for (const auto writes_on : {store::network_disk, store::local_disk}) {
    MadeUpDays::Options shared = options();
    shared.record.file_system = writes_on;
    MadeUpDays job(shared);
    train(job, 5);
    const auto before = Reader(job.record().path()).rows<store::Reading>();
    std::vector<store::Reading> seen;
    Reader(job.record().path(), store::network_disk).each<store::Reading>([&](const auto& row) {
      seen.push_back(row);
      if (seen.size() > 1) return;
      train(job, 4);
      EXPECT_THAT(Reader(job.record().path()).rows<store::Step>(), SizeIs(2 * job.steps()));
    });
    EXPECT_TRUE(seen == before);
  }
}

TEST_F(LongRun, KeepsItsTotalsWhileNothingCanBeWritten) {
  MadeUpDays::Options small = options(1e6);
  small.record.most_rows = 2000;
  MadeUpDays job(small);
  train(job, 2);
  Database(job.record().path(), {Database::Access::write}).run("ALTER TABLE step RENAME TO away");
  for (int i = 0; i < 12; ++i) EXPECT_THROW(train(job, 1), base::Error);
  Database(job.record().path(), {Database::Access::write}).run("ALTER TABLE away RENAME TO step");
  const Reader record(job.finish());
  const run::Run run = load_run(record);
  EXPECT_GT(number_setting(record, "lost_rows"), 5000);
  EXPECT_THAT(run.notes.at(0).text, testing::HasSubstr("lack rows"));
  EXPECT_EQ(run.training->steps, job.steps());
  EXPECT_NEAR(run.cost().measured.value / job.joules(), 1, 1e-4);
}

TEST_F(LongRun, RestartsAreAttemptsWithStartUpsStallsAndLostWork) {
  MadeUpDays job(options(1e6));
  train(job, 5);
  const std::int64_t first = job.steps();
  job.restart();
  train(job, 1);
  job.hang(200);
  train(job, 1);
  job.hang(99);
  const Reader record(job.finish(1));
  constexpr double idle_watts = 360 + 2 * MadeUpDays::idle_watts;
  for (const Basis basis : {Basis::every_row, Basis::overview}) {
    const run::Run run = load_run(record, basis);
    ASSERT_THAT(run.job.attempts, SizeIs(2));
    EXPECT_THAT(run.training->ranks, SizeIs(2));
    EXPECT_EQ(run.training->steps, job.steps());
    EXPECT_FALSE(run.training->doubt);
    EXPECT_NEAR(run.training->whole.total().measured / run.cost().measured, 1, 1e-9);
    EXPECT_NEAR(run.job.sum(&Attempt::cost).measured / run.cost().measured, 1, 1e-9);
    EXPECT_NEAR(finding(run, "start_up").saving->measured.value / idle_watts, 40, 1);
    EXPECT_NEAR(finding(run, "stall").saving->measured.value / idle_watts, 302, 2);
    EXPECT_EQ(finding(run, "lost_work").title, fmt::format("lost work of {} steps", first - 100));
    EXPECT_NEAR(run.training->whole[Activity::stall].time.count(), 2 * 300, 2);
    EXPECT_NEAR(run.training->step().time.count(), 0.96, 0.02);
    EXPECT_THROW(finding(run, "between_steps"), std::out_of_range);
    std::int64_t number = 0;
    each_global_step(record, run, [&](const GlobalStep& step) {
      EXPECT_EQ(step.begins_attempt, number == 0 || number == first);
      EXPECT_EQ(std::pair(step.number, step.ranks), std::pair(++number, 2));
    });
    EXPECT_EQ(number, job.steps());
  }
}

TEST_F(LongRun, TheFilesOfNodesAreOneRunBeforeAndAfterTheyAreMerged) {
  double joules = 0;
  for (const int node : {0, 1}) {
    MadeUpDays::Options part = options();
    part.nodes = 2;
    part.node = node;
    MadeUpDays job(part);
    train(job, 10);
    job.finish();
    joules += job.joules();
  }
  const auto file = store::find_record(folder_.path(), "last");
  measure::add_settings(file, {{"pue", "1.5", "command line"}});
  const run::Run apart = load_run(measure::open_record(file));
  EXPECT_THAT(apart.training->ranks, SizeIs(4));
  EXPECT_NEAR(apart.cost().measured.value / joules, 1, 1e-4);
  const run::Run merged = load_run(Reader(*measure::merge(store::parts_of(file), folder_.path())));
  expect_alike(merged, apart);
  EXPECT_EQ(merged.conversions.pue, 1.5);
  EXPECT_THAT(store::runs_in(folder_.path()), SizeIs(1));
}

TEST_F(LongRun, PhasesAndLateRegionsKeepTheirEnergyAcrossAGapInTheReadings) {
  store::OverviewFold fold(store::Kind::measure);
  fold.describe(std::array{store::Example().package},
                std::array{store::Setting{"process.0.rank", "0", "found"}});
  store::TimedRows rows{.phases = {{1, "region", Seconds(50), Seconds(60)}}};
  for (const double at : {0, 1, 2, 200, 201}) rows.readings.push_back({0, Seconds(at), 10 * at});
  for (int step = 0; step < 100; ++step) {
    rows.phases.push_back({0, "backward", Seconds(2 * step + 1), Seconds(2 * step + 2)});
    rows.steps.push_back({0, step, Seconds(2 * step + 2), 8, 0, 0, Seconds(0)});
  }
  fold.take(rows, Seconds(120));
  rows.phases.push_back({2, "region", Seconds(20), Seconds(150)});
  fold.take(rows, store::OverviewFold::after_all_rows);
  const store::ProcessSums& sums = fold.overview().processes.at(0);
  for (const store::StepBlock& block : sums.blocks)
    EXPECT_NEAR(sums.sums_of(block, sums.phase_names.size() - 1)[1], 10, 1e-9);
  EXPECT_NEAR(fold.overview().regions.at(0).energies.at(0).joules.value, 1300, 1e-6);
}

TEST_F(LongRun, TheLastMinutesShowAHang) {
  MadeUpDays job(options());
  train(job, 4);
  job.hang(120);
  job.record().write();
  const auto [run, recent, age] = load_live_run(job.record().path());
  EXPECT_NEAR(run.job.attempts[0].hang.time.count(), 120, 0.5);
  EXPECT_NEAR(recent.shares.at(Activity::end), 0.5, 0.01);
  EXPECT_NEAR(recent.steps_per_second, 0.5, 0.02);
  EXPECT_NEAR(recent.gpus.at(1).watts.value(), MadeUpDays::idle_watts, 1e-6);
}

TEST_F(LongRun, ADamagedOverviewIsRefusedWithItsRemedy) {
  MadeUpDays job(options());
  train(job, 4);
  const auto file = job.finish();
  Database(file, {Database::Access::write})
      .run("UPDATE overview SET data = substr(data, 1, 900) WHERE kind = 'process'");
  EXPECT_THAT([&] { load_run(Reader(file)); },
              testing::ThrowsMessage<base::Error>(testing::HasSubstr("DROP TABLE overview")));
  Database(file, {Database::Access::write}).run("DELETE FROM overview WHERE kind = 'process'");
  EXPECT_THROW(load_run(Reader(file)), base::Error);
  Database(file, {Database::Access::write}).run("DROP TABLE overview");
  EXPECT_EQ(load_run(Reader(file)).training->steps, job.steps());
}

}  // namespace long_run_test
}  // namespace parajoule::run
