#include "metering/measure/requeue.h"

#include <map>

#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/measure/job.h"
#include "metering/testing/test_record.h"

namespace parajoule::measure::requeue_test {

class RequeueOfManyNodes : public testing::Test {
 protected:
  static base::Environment task(int step, int restarts) {
    std::map<std::string_view, std::string> variables = {{"SLURM_JOB_ID", "7"},
                                                         {"SLURM_STEP_ID", std::to_string(step)},
                                                         {"SLURM_PROCID", "5"},
                                                         {"SLURM_STEP_NUM_TASKS", "20"},
                                                         {"SLURM_STEP_NUM_NODES", "20"}};
    if (restarts > 0) variables["SLURM_RESTART_COUNT"] = std::to_string(restarts);
    return [variables](std::string_view name) {
      return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
    };
  }

  store::Record::Options options(const std::string& command) const {
    store::Record::Options all = store::options_in(folder_);
    all.command = command;
    return all;
  }

  /// Returns the id of a step before the first requeue. Later steps get later times.
  std::string finished_step(int step, const std::string& command) const {
    store::Record::Options own = options(command);
    own.part = {record_id_of(task_in(task(step, 0)).value()), 0};
    store::Record record(own);
    for (const store::Setting& setting : slurm_settings(task(step, 0))) record.add(setting);
    record.finish(store::State::done);
    std::filesystem::last_write_time(record.path(),
                                     std::chrono::file_clock::now() + std::chrono::hours(step));
    return record.id();
  }

  std::optional<std::string> continued_by(int step, const std::string& command) const {
    return run_before_requeue(options(command), "ownrunid", task(step, 1));
  }

  store::TemporaryFolder folder_;
};

TEST_F(RequeueOfManyNodes, FindsTheRunOfItsStepWithoutItsSettings) {
  store::Record::Options own = options("train");
  own.part = {record_id_of(task_in(task(0, 0)).value()), 0};
  const store::Record unfinished(own);
  EXPECT_EQ(continued_by(0, "train"), unfinished.id());
}

TEST_F(RequeueOfManyNodes, SearchesIfTheScriptSkipsAStep) {
  finished_step(0, "prepare");
  const std::string training = finished_step(1, "train");
  EXPECT_EQ(continued_by(0, "train"), training);
}

TEST_F(RequeueOfManyNodes, ContinuesTheLastOfEqualSteps) {
  finished_step(0, "train");
  const std::string last = finished_step(1, "train");
  EXPECT_EQ(continued_by(0, "train"), last);
}

class Continues : public testing::Test {
 protected:
  std::string finished_run(const std::string& name) {
    store::Record::Options options = store::options_in(folder_);
    options.name = name;
    options.kind = store::Kind::measure;
    store::Record record(options);
    record.finish(store::State::done);
    last_file_ = record.path();
    return record.id();
  }

  std::string continued(const std::string& wanted) const {
    return run_to_continue(folder_.path(), wanted, "").id;
  }

  store::TemporaryFolder folder_;
  std::filesystem::path last_file_;
};

TEST_F(Continues, OnlyARunOfExactlyThatName) {
  const std::string stem(70, 'x');
  for (const auto& [one, other] :
       {std::pair<std::string, std::string>(stem + "1e-5", stem + "2e-5"),
        {"基线", "改进"},
        {"org_model", "org/model"}}) {
    const std::string first = finished_run(one);
    EXPECT_THROW(continued(other), base::Error);
    const std::string second = finished_run(other);
    EXPECT_EQ(continued(one), first);
    EXPECT_EQ(continued(other), second);
  }
}

TEST_F(Continues, AWholeIdButNotItsBeginning) {
  const std::string id = finished_run("pretraining");
  EXPECT_EQ(continued(id), id);
  EXPECT_EQ(continued("last"), id);
  EXPECT_EQ(continued(last_file_), id);
  EXPECT_THROW(continued(id.substr(0, 3)), base::Error);
}

}  // namespace parajoule::measure::requeue_test
