// Seeded jobs of 2 to 64 nodes, with wrong clocks, requeues, restarts, dead and replaced nodes, and
// files that arrive late. Their nodes meet, continue and end through the code that `measure` uses.

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/run/wording.h"
#include "analysis/testing/made_up_nodes.h"
#include "base/seed.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/measure/roll_call.h"
#include "metering/testing/test_record.h"

namespace parajoule::run {
namespace random_clusters_test {

using std::chrono::hours;
using std::chrono::minutes;
using std::filesystem::path;

class RandomJob {
 public:
  explicit RandomJob(std::uint64_t seed) : chance_{seed, 100} {}

  void run_and_check() {
    for (int launches = 1 + draw(3); launches > 1; --launches) {
      const std::vector<path> files = start(plan_launch(Fate::killed));
      for (const path& file : files) set_written(file, -minutes(10 * launches));
      age_rolls();
      ++restart_count_;
    }
    const Fate fate = draw(5) == 0 ? Fate::loses_node : Fate::done;
    const std::vector<MadeUpPart> parts = plan_launch(fate);
    const std::vector<path> summaries = end(parts, start(parts));
    ASSERT_THAT(summaries, testing::SizeIs(1));
    check(summaries.front(), fate);
    if (late_.empty()) return;
    const std::vector<path> so_far = measure::parts_to_read(summaries.front());
    if (so_far.size() > 1 && fate == Fate::done && draw(2) == 0)
      measure::merge(so_far, folder_.path());
    for (const path& file : std::exchange(late_, {}))
      std::filesystem::rename(file, folder_.path() / file.filename());
    check(store::find_record(folder_.path(), id_), fate);
  }

 private:
  enum class Fate : std::uint8_t { done, loses_node, killed };

  int draw(int count) { return int(chance_.below(std::uint64_t(count))); }
  double between(double least, double most) { return least + (most - least) * draw(100'000) / 1e5; }

  MadeUpPart new_node(double begin) {
    const int number = hosts_++;
    return {.host = fmt::format("node{}", number),
            .begin = begin + between(0, 5),
            .clock_ahead = draw(100) < wrong_clocks_percent_ ? between(-1800, 1800) : 0,
            .watts = between(200, 900),
            .keeps_sum = std::size_t(nodes_) > measure::most_nodes_in_detail,
            .settings = {{"nodes", fmt::to_string(nodes_), "found"}}};
  }

  /// A node that is killed has not written its last steps.
  void kill(MadeUpPart& part) {
    MadeUpPart::Stint& last = part.stints.back();
    last.steps -= draw(3);
    part.end = last.begin + last.steps * last.step_seconds + 0.3;
    part.status.reset();
  }

  std::vector<MadeUpPart> plan_launch(Fate fate) {
    std::vector<MadeUpPart> dead, alive;
    while (std::ssize(alive) < nodes_) alive.push_back(new_node(now_));
    for (int attempts = 1 + draw(3); attempts > 0; --attempts) {
      const MadeUpPart::Stint stint{0, nodes_, now_ + between(15, 40), 8 + draw(30),
                                    between(0.8, 1.2)};
      for (int rank = 0; MadeUpPart& part : alive) part.stints.emplace_back(stint).rank = rank++;
      now_ = stint.begin + stint.steps * stint.step_seconds;
      steps_.push_back(stint.steps);
      if (attempts == 1 || has_srun_) continue;
      for (int deaths = draw(std::min(nodes_, 4)); deaths > 0; --deaths) {
        MadeUpPart& part = alive[std::size_t(draw(nodes_))];
        if (part.stints.empty()) continue;
        kill(dead.emplace_back(std::exchange(part, new_node(now_ + 5))));
      }
    }
    for (MadeUpPart& part : alive) {
      part.end = now_ + between(1, 3);
      if (fate == Fate::killed) part.status.reset();
    }
    if (fate == Fate::loses_node) kill(alive[std::size_t(draw(nodes_))]);
    alive.insert(alive.end(), dead.begin(), dead.end());
    for (const MadeUpPart& part : alive) joules_ += part.joules();
    now_ += between(30, 300);
    return alive;
  }

  void place_under_srun(MadeUpPart& part, int node) const {
    part.part = {fmt::format("attempt{}", char('a' + restart_count_)), node};
    const std::map<std::string_view, std::string> variables = {
        {"SLURM_JOB_ID", "7"}, {"SLURM_RESTART_COUNT", fmt::to_string(restart_count_)}};
    const auto environment = [&](std::string_view name) {
      return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
    };
    const auto set = [&](std::string key, const auto& value) {
      part.settings.push_back({std::move(key), fmt::to_string(value), "found"});
    };
    set("slurm.job_id", 7);
    set("slurm.restart_count", restart_count_);
    if (const auto id = measure::run_before_requeue(part.options_for(folder_.path()), part.part.id,
                                                    environment))
      set("continues", *id);
    if (!part.status) return;
    set("tasks", 1);
    set("tasks_of_job", nodes_);
    set(fmt::format("task.{}.status", node), *part.status);
  }

  void place_by_roll(MadeUpPart& part) const {
    const measure::Launch launch = measure::join_launch(folder_.path(), "llama", nodes_, [&] {
      return restart_count_ == 0
                 ? std::nullopt
                 : std::optional(measure::run_to_continue(folder_.path(), "llama", ""));
    });
    part.part = launch.part;
    part.settings.push_back({std::string(measure::roll_key), launch.roll, "record"});
    if (launch.continues)
      std::ranges::move(launch.continues->settings(), std::back_inserter(part.settings));
  }

  /// A file from the future is being written, however long the test takes.
  std::vector<path> start(std::vector<MadeUpPart> parts) {
    std::vector<path> files;
    for (int node = 0; MadeUpPart& part : parts) {
      has_srun_ ? place_under_srun(part, node++) : place_by_roll(part);
      id_ = part.part.id;
      set_written(files.emplace_back(part.write(folder_.path())), hours(1));
    }
    return files;
  }

  void age_rolls() const {
    for (const auto& file : std::filesystem::recursive_directory_iterator(folder_.path()))
      if (file.path().parent_path().extension() == ".nodes") set_written(file.path(), -hours(1));
  }

  /// Returns the records of which a node would print the summary.
  std::vector<path> end(const std::vector<MadeUpPart>& parts, const std::vector<path>& files) {
    std::vector<path> ending, summaries;
    for (std::size_t i = 0; i < parts.size(); ++i)
      if (parts[i].status)
        ending.insert(ending.begin() + draw(int(ending.size()) + 1), files[i]);
      else
        set_written(files[i], -hours(1));
    age_rolls();
    const int late = draw(2) * std::min(draw((nodes_ + 1) / 2), int(ending.size()) - 1);
    for (path file : ending) {
      const bool is_late = std::ssize(late_) < late;
      const auto move_away = [&] {
        std::filesystem::rename(file, late_.emplace_back(elsewhere_.path() / file.filename()));
        file = late_.back();
      };
      set_written(file, {});
      if (is_late && has_srun_) move_away();
      if (const auto record = measure::end_node(file).record) summaries.push_back(*record);
      if (is_late && !has_srun_) move_away();
    }
    return summaries;
  }

  void check(const path& record, Fate fate) const {
    for (const Basis basis : {Basis::sampled, Basis::by_size}) {
      const run::Run run = load_job(record, basis);
      const auto total = run.job.usage().totals.measured.value();
      const run::Run listed = load_totals(record, basis);
      EXPECT_NEAR(listed.cost().measured / run.cost().measured, 1, 1e-3);
      EXPECT_EQ(listed.missing_nodes, run.missing_nodes);
      EXPECT_EQ(total.partial().empty(), late_.empty());
      if (!late_.empty()) {
        EXPECT_THAT(warnings_about(run), testing::Contains(testing::HasSubstr("counted")));
        EXPECT_EQ(run.job.attempts.size(), steps_.size());
        continue;
      }
      std::vector<std::int64_t> steps;
      for (const Attempt& attempt : run.job.attempts) steps.push_back(attempt.steps);
      EXPECT_EQ(steps, steps_);
      EXPECT_NEAR(total.energy().value / joules_, 1, 1e-3);
      EXPECT_EQ(run.standing, fate == Fate::done ? store::Standing::done : store::Standing::killed);
    }
  }

  base::Stream chance_;
  const int nodes_ = 2 + draw(draw(2) == 0 ? 7 : 63);
  const bool has_srun_ = draw(2) == 0;
  const int wrong_clocks_percent_ = std::array{0, 15, 100}.at(std::size_t(draw(3)));
  store::TemporaryFolder folder_, elsewhere_;
  int hosts_ = 0, restart_count_ = 0;
  double now_ = 0;
  std::string id_;  ///< of the last launch
  std::vector<path> late_;

  // The truth.
  std::vector<std::int64_t> steps_;
  double joules_ = 0;
};

void check_seeds(std::uint64_t first, std::uint64_t last) {
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    EXPECT_NO_THROW(RandomJob(seed).run_and_check());
  }
}

TEST(RandomClusters, HaveOneSummaryAndTheirTrueTotals) { check_seeds(1, 4); }
TEST(RandomClustersStress, HaveOneSummaryAndTheirTrueTotals) { check_seeds(1, 200); }

}  // namespace random_clusters_test
}  // namespace parajoule::run
