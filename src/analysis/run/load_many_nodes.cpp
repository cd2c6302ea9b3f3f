#include "analysis/run/load_many_nodes.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/roll_call.h"
#include "metering/measure/sharing.h"
#include "metering/store/folder.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using measure::TrainingRank;

/// A damaged record may hold any counts.
void add_bounded(std::int64_t& sum, std::int64_t more) {
  sum = std::min(sum + more, std::int64_t(1) << 53);
}

std::size_t place_in_part(const measure::PartFacts& part, const TrainingRank& rank) {
  return std::size_t(std::ranges::find(part.ranks, rank.process, &TrainingRank::process) -
                     part.ranks.begin());
}

}  // namespace

std::optional<ManyNodes> ManyNodes::of(const std::filesystem::path& file) {
  const std::vector<std::filesystem::path> files = store::parts_of(file);
  if (files.size() <= measure::most_nodes_in_detail) return {};
  ManyNodes all;
  all.file_ = file;
  all.parts_.reserve(files.size());
  all.sums_.reserve(files.size());
  std::vector<std::string> left_out;
  for (const std::filesystem::path& part : files) try {
      all.parts_.push_back(std::move(all.sums_.emplace_back(load_node_sum(part)).part));
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      left_out.push_back(fmt::format("a node is left out: {}", error.what()));
    }
  if (all.parts_.empty()) return {};
  const int nodes = int(files.size()) - all.leave_out_foreign_parts(left_out);
  measure::Lineup& lineup = all.lineup_ = measure::line_up(all.parts_);
  if (lineup.nodes < std::ssize(all.parts_)) return {};
  lineup.expected_nodes = std::max(lineup.expected_nodes, nodes);
  std::ranges::move(left_out, std::back_inserter(lineup.warnings));
  all.ranks_ = measure::ranks_in_attempts(all.parts_, lineup);
  return all;
}

/// Returns their number.
int ManyNodes::leave_out_foreign_parts(std::vector<std::string>& warnings) {
  std::vector<std::string> reasons = measure::foreign_parts(parts_);
  for (auto place = std::ssize(reasons) - 1; place >= 0; --place) {
    if (reasons[std::size_t(place)].empty()) continue;
    parts_.erase(parts_.begin() + place);
    sums_.erase(sums_.begin() + place);
    warnings.push_back(std::move(reasons[std::size_t(place)]));
  }
  return int(reasons.size() - parts_.size());
}

void ManyNodes::each_node(const std::function<void(const Node&)>& visit) const {
  for (std::size_t part = 0; part < parts_.size(); ++part) {
    Node node = std::move(load_totals(store::Reader(parts_[part].file)).nodes.front());
    node.machine.node = lineup_.placements[part].node;
    visit(node);
  }
}

void each_node_in_detail(const Run& run, const std::function<void(const Node&)>& visit) {
  if (!run.sample) return void(std::ranges::for_each(run.nodes, visit));
  if (const auto nodes = ManyNodes::of(run.file)) return nodes->each_node(visit);
  std::ranges::for_each(load_totals(run.file).nodes, visit);  // It has been merged meanwhile.
}

const RankSum& ManyNodes::sum_of(const TrainingRank& rank) const {
  const auto part = std::size_t(rank.node);
  return sums_[part].ranks[place_in_part(parts_[part], rank)];
}

std::span<const TrainingRank> ManyNodes::ranks_of(int attempt) const {
  return std::ranges::equal_range(ranks_, attempt, {}, &TrainingRank::attempt);
}

/// The first ended part has the settings that were added later. The lowest rank of each attempt
/// makes sure that the sample has them all. The slowest ranks explain the others' waiting. The
/// leader of `--save-energy` has the windows of all nodes.
std::vector<std::size_t> ManyNodes::choose_sample(std::size_t size) const {
  const auto ended =
      std::ranges::find_if_not(parts_, store::may_be_running, &measure::PartFacts::standing);
  std::set<std::size_t> sample = {ended == parts_.end() ? 0 : std::size_t(ended - parts_.begin())};
  for (std::size_t part = 0; part < sums_.size(); ++part)
    if (sums_[part].has_saving_rounds) sample.insert(part);
  std::span<const TrainingRank> longest;
  for (int attempt = 0; !ranks_of(attempt).empty(); ++attempt) {
    const auto ranks = ranks_of(attempt);
    sample.insert(std::size_t(ranks.front().node));
    if (longest.empty() || sum_of(ranks.front()).steps > sum_of(longest.front()).steps)
      longest = ranks;
  }
  std::vector<std::pair<Seconds, int>> paces;
  for (const TrainingRank& rank : longest) paces.emplace_back(sum_of(rank).own_step, rank.node);
  std::ranges::sort(paces, std::greater());
  for (const auto& [pace, part] : std::span(paces).first(std::min(paces.size(), size / 4)))
    sample.insert(std::size_t(part));
  for (const energy::Label label : labels) {
    const auto has_label = [&](const NodeSum& sum) {
      return total_of(sum.node.account.totals, label).has_value();
    };
    if (const auto first = std::ranges::find_if(sums_, has_label); first != sums_.end())
      sample.insert(std::size_t(first - sums_.begin()));
  }
  const std::size_t rest = size - std::min(size - 1, sample.size());
  for (std::size_t i = 0; i < rest; ++i) {
    const std::size_t count = longest.empty() ? parts_.size() : longest.size();
    const std::size_t place = (2 * i + 1) * count / (2 * rest);
    sample.insert(longest.empty() ? place : std::size_t(longest[place].node));
  }
  return {sample.begin(), sample.end()};
}

store::Reader ManyNodes::open_sample(std::span<const std::size_t> sample) const {
  std::vector<std::filesystem::path> files;
  for (const std::size_t part : sample) files.push_back(parts_[part].file);
  return measure::join_some(file_, files, lineup_.of_parts(sample));
}

/// `run` has the nodes of `sample`, with the first numbers.
void ManyNodes::add_other_nodes(std::span<const std::size_t> sample, Run& run) {
  node_numbers_.assign(parts_.size(), -1);
  const measure::Lineup own = lineup_.of_parts(sample);
  for (std::size_t i = 0; i < sample.size(); ++i) node_numbers_[sample[i]] = own.placements[i].node;
  run.nodes.reserve(parts_.size());
  for (std::size_t part = 0; part < parts_.size(); ++part) {
    if (node_numbers_[part] >= 0) continue;
    node_numbers_[part] = int(run.nodes.size());
    Node& node = run.nodes.emplace_back(std::move(sums_[part].node));
    node.machine.node = node_numbers_[part];
    for (Gpu& gpu : node.gpus) gpu.node = node.machine.node;
    node.account.span.begin += lineup_.placements[part].shift;
    node.account.span.end += lineup_.placements[part].shift;
    run.accelerators += std::min(sums_[part].accelerators, INT32_MAX - run.accelerators);
  }
  run.expected_nodes = lineup_.expected_nodes;
  set_span_of_commands(ranks_, run);
  add_up_nodes(run);
  std::size_t seen = 0;
  bool has_all_tasks = false;
  for (const measure::PartFacts& part : parts_) {
    seen += part.ranks.size();
    has_all_tasks |= part.tasks_of_job > 0 && lineup_.tasks >= part.tasks_of_job;
  }
  find_missing_nodes(has_all_tasks ? std::span<const TrainingRank>() : ranks_, seen - ranks_.size(),
                     run);
}

void ManyNodes::add_warnings(Run& run) const {
  constexpr std::size_t most = 100;
  std::set<std::string> told;
  for (const store::Note& note : run.notes) told.insert(note.text);
  for (std::size_t count = 0; const NodeSum& sum : sums_)
    for (const std::string& text : sum.warnings)
      if (count < most && told.insert(text).second) {
        run.notes.push_back({Seconds(0), {}, store::Severity::warning, text});
        ++count;
      }
}

std::vector<ManyNodes::AttemptCount> ManyNodes::count_attempts() const {
  std::vector<AttemptCount> counts;
  for (int attempt = 0; !ranks_of(attempt).empty(); ++attempt) {
    const auto placed = ranks_of(attempt);
    std::vector<TrainingRank> ranks;
    for (const TrainingRank& rank : placed) {
      const measure::PartFacts& part = parts_[std::size_t(rank.node)];
      ranks.push_back(part.ranks[place_in_part(part, rank)]);
      ranks.back().process = int(ranks.size()) - 1;
    }
    const measure::Counted counted = measure::count_once(ranks, given_);
    AttemptCount& count = counts.emplace_back(AttemptCount{.ranks = int(ranks.size())});
    bool lacks_samples = false, lacks_tokens = false;
    for (const TrainingRank& rank : ranks) {
      const RankSum& sum = sum_of(placed[std::size_t(rank.process)]);
      const std::int64_t samples = counted.without_samples.contains(rank.process) ? 0 : sum.samples;
      count.steps = std::max(count.steps, sum.steps);
      add_bounded(count.passes, sum.steps);
      add_bounded(count.samples, samples);
      add_bounded(count.tokens, rank.tokens);
      lacks_samples |= samples == 0 && rank.counts_samples;
      lacks_tokens |= rank.tokens == 0 && rank.counts_tokens;
    }
    if (lacks_samples) count.samples = 0;
    if (lacks_tokens) count.tokens = 0;
  }
  return counts;
}

/// The sample may be some seconds ahead of the sums. Steps and attempts that only it has keep its
/// counts for each step. Returns false if it lacks an attempt.
bool ManyNodes::count_all_ranks(Run& run) const {
  const std::vector<AttemptCount> counts = count_attempts();
  if (counts.empty()) return true;
  if (!run.training || run.job.attempts.size() < counts.size()) return false;
  Training& training = *run.training;
  const double own_tokens = double(training.tokens) / double(training.ranks.size());
  const auto own_samples = double(run.job.attempts.back().samples);
  run.whole.passes = 0;
  for (std::size_t i = 0; i < run.job.attempts.size(); ++i) {
    const AttemptCount& all = counts[std::min(i, counts.size() - 1)];
    Attempt& attempt = run.job.attempts[i];
    if (i < counts.size()) attempt.steps = std::max(attempt.steps, all.steps);
    const auto for_all_steps = [&](std::int64_t count) {
      const double factor = double(attempt.steps) / double(std::max<std::int64_t>(1, all.steps));
      return std::int64_t(std::min(std::round(double(count) * factor), 0x1p53));
    };
    attempt.ranks = all.ranks;
    attempt.samples = for_all_steps(all.samples);
    attempt.tokens = for_all_steps(all.tokens);
    add_bounded(run.whole.passes, for_all_steps(all.passes));
    training.all_ranks = std::max(training.all_ranks, all.ranks);
  }
  training.steps = run.job.sum(&Attempt::steps);
  run.whole.samples = training.samples = run.job.known_sum(&Attempt::samples);
  training.tokens = run.job.known_sum(&Attempt::tokens);
  run.whole.tokens = training.tokens > 0 ? std::optional(double(training.tokens)) : std::nullopt;
  if (own_samples > 0)
    run.sample->samples_factor = double(run.job.attempts.back().samples) / own_samples;
  // The MFU holds only if the sample has its share of every stage and of the tokens.
  const double tokens = double(training.tokens) / training.all_ranks;
  if (training.is_pipeline || std::abs(own_tokens - tokens) > 0.02 * tokens)
    training.utilisation = {};
  return true;
}

void ManyNodes::add_paces(Run& run) const {
  run.paces.clear();
  if (ranks_.empty()) return;
  const auto longest = std::ranges::max_element(run.job.attempts, {}, &Attempt::steps);
  for (const TrainingRank& rank : ranks_of(int(longest - run.job.attempts.begin())))
    run.paces.push_back({rank.rank, node_numbers_[std::size_t(rank.node)], sum_of(rank).own_step});
}

/// The sample shows when the job stood still, but its culprit may be any rank.
void ManyNodes::add_standstill(Run& run) const {
  if (!run.training || !run.training->standstill) return;
  Standstill& standstill = *run.training->standstill;
  const std::vector<Attempt>& attempts = run.job.attempts;
  const auto own = std::ranges::find_if(
      attempts, [&](const Attempt& attempt) { return attempt.span.end >= standstill.span.end; });
  const auto placed = ranks_of(int(own - attempts.begin()));
  std::vector<TrainingRank> ranks(placed.begin(), placed.end());
  for (TrainingRank& rank : ranks) {
    const measure::PartFacts& part = parts_[std::size_t(rank.node)];
    rank.facts = part.ranks[place_in_part(part, rank)].facts;
    rank.stage = part.ranks[place_in_part(part, rank)].stage;
    rank.node = node_numbers_[std::size_t(rank.node)];
  }
  standstill = load_standstill(ranks, run, standstill.span, standstill.threshold);
}

std::optional<Run> ManyNodes::run_of_sample(const store::Reader& record,
                                            std::span<const std::size_t> sample, Basis basis) {
  Run run{};
  run.sample = NodeSample{.nodes = int(sample.size())};
  RecordRows rows = load_until_totals(record, basis, run);
  given_ = measure::per_step_in(run.settings);
  const Cost own = run.cost();
  add_other_nodes(sample, run);
  for (const energy::Label label : labels)
    if (own.energy(label).value > 0)
      run.sample->energy_factors[label] = run.cost().energy(label) / own.energy(label);
  load_analysis(rows, run);
  run.sample->has_regions = !std::exchange(run.regions, {}).empty();
  if (!count_all_ranks(run)) return {};
  add_paces(run);
  add_standstill(run);
  add_warnings(run);
  run.job.records = {job_record_of(run)};
  if (run.training) run.whole.ranks = int(run.training->rank_count());
  add_figures(run.accelerators, run.whole);
  run.age = age();
  return run;
}

Seconds ManyNodes::age() const {
  const auto written = lineup_.latest_write;
  return written ? Seconds(std::chrono::file_clock::now() - *written) : Seconds::max();
}

RunFacts ManyNodes::facts() const {
  RunFacts facts = load_facts(open_sample(choose_sample(1)));
  facts.age = age();
  for (const measure::PartFacts& part : parts_) facts.node_cpus.insert(part.machine.cpus);
  return facts;
}

Run ManyNodes::totals() && {
  Run run{};
  run.file = file_;
  run.header = lineup_.run;
  run.standing = lineup_.standing;
  run.age = age();
  add_other_nodes({}, run);
  return run;
}

std::optional<Run> ManyNodes::sampled_run() && {
  const std::vector<std::size_t> sample = choose_sample(measure::most_nodes_in_detail);
  return run_of_sample(open_sample(sample), sample, Basis::by_size);
}

std::optional<LiveRun> ManyNodes::live_run() && {
  constexpr std::size_t sample_size = 4;
  constexpr Seconds oldest{30};
  // A live view needs the devices only for the energy of unused GPUs, and they are half of a sum.
  for (NodeSum& sum : sums_)
    if (Node& node = sum.node; std::ranges::all_of(node.gpus, &Gpu::counts)) {
      node.account = {.span = node.account.span, .sources = {}, .totals = node.account.totals};
      node.counted_with_all_gpus.clear();
    }
  const std::vector<std::size_t> sample = choose_sample(sample_size);
  const store::Reader record = open_sample(sample);
  auto run = run_of_sample(record, sample, Basis::overview);
  if (!run) return {};
  LiveRun live{.run = *std::move(run), .age = age()};
  Recent& recent = live.recent = load_recent(record, live.run);
  recent.gpus.reserve(live.run.gpus([](const Gpu&) { return true; }).size());
  recent.samples_per_second *= live.run.sample->samples_factor;
  for (std::size_t part = 0; part < parts_.size(); ++part) {
    if (node_numbers_[part] < std::ssize(sample)) continue;
    const Node& node = live.run.nodes[std::size_t(node_numbers_[part])];
    const measure::Placement& placement = lineup_.placements[part];
    const bool is_recent =
        placement.is_written || parts_[part].span.end + placement.shift >= recent.now - oldest;
    if (is_recent) recent.last_second += sums_[part].last_second;
    for (std::size_t i = 0; i < node.gpus.size(); ++i)
      recent.gpus.push_back(
          {is_recent ? sums_[part].gpus_now[i] : GpuReadings(), &node, &node.gpus[i]});
  }
  return live;
}

}  // namespace parajoule::run
