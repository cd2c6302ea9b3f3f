#include "metering/measure/lineup.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <set>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/measure/clocks.h"
#include "metering/store/contents.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "metering/store/settings.h"

namespace parajoule::measure {
namespace {

using base::Seconds;
using energy::Span;
using store::Standing;

/// The nodes of one run are not started further apart than this, unless another runs meanwhile.
constexpr Seconds longest_gap{60};

base::Error not_a_part(const std::filesystem::path& file, std::string_view why) {
  return {base::Fault::usage, fmt::format("'{}' {}", file.string(), why)};
}

TrainingRank moved_by(const TrainingRank& rank, Seconds shift) {
  return {.process = rank.process,
          .rank = rank.rank,
          .node = rank.node,
          .ranks = rank.ranks,
          .stepped = Span{rank.stepped->begin + shift, rank.stepped->end + shift}};
}

bool has_steps(const PartFacts& part) {
  return std::ranges::any_of(part.ranks, [](const auto& rank) { return rank.stepped.has_value(); });
}

class LiningUp {
 public:
  explicit LiningUp(std::span<const PartFacts> parts) : parts_(parts), order_(parts.size()) {
    lineup_.placements.resize(parts.size());
    std::iota(order_.begin(), order_.end(), 0);
    std::ranges::stable_sort(
        order_, {}, [&](std::size_t i) -> const std::string& { return parts[i].run.started_utc; });
    for (const PartFacts& part : parts) {
      has_one_id_ &= part.run.id == parts.front().run.id;
      // The times are taken together, because reading the parts may have taken a while.
      written_.push_back(store::last_written(part.file));
      lineup_.latest_write = std::max(lineup_.latest_write, written_.back());
    }
  }

  Lineup result() && {
    place_by_wall_clocks();
    correct_clocks();
    begin_at_earliest_part();
    number_nodes();
    decide_outcome();
    return std::move(lineup_);
  }

 private:
  Seconds& shift(std::size_t part) { return lineup_.placements[part].shift; }
  Span span_of(std::size_t part) {
    return {parts_[part].span.begin + shift(part), parts_[part].span.end + shift(part)};
  }

  /// Files are compared with each other, because the reader's clock may be wrong too.
  bool is_silent(std::size_t part) const {
    return parts_[part].standing == Standing::unknown && written_[part] &&
           *lineup_.latest_write - *written_[part] > store::longest_write_pause;
  }
  bool is_written(std::size_t part) const {
    return store::may_be_running(parts_[part].standing) && !is_silent(part);
  }

  /// The parts of one machine share its monotonic clock.
  void place_by_wall_clocks() {
    const double origin = store::seconds_of_utc(parts_[order_.front()].run.started_utc);
    std::map<std::string_view, std::size_t> known;
    for (const std::size_t i : order_) {
      const auto [machine, is_new] = known.try_emplace(parts_[i].machine.boot_id, machines_.size());
      if (is_new) machines_.emplace_back();
      machines_[machine->second].push_back(i);
      const std::size_t first = machines_[machine->second].front();
      shift(i) = !is_new && parts_[i].clock && parts_[first].clock
                     ? shift(first) + Seconds(*parts_[i].clock - *parts_[first].clock)
                     : Seconds(store::seconds_of_utc(parts_[i].run.started_utc) - origin);
    }
  }

  void correct(std::size_t machine, Seconds correction) {
    for (const std::size_t i : machines_[machine]) shift(i) += correction;
    if (std::chrono::abs(correction) > Seconds(2))
      wrong_clocks_.emplace_back(correction, parts_[machines_[machine].front()].machine.host);
  }

  void correct_clocks() {
    std::vector<std::vector<TrainingRank>> ranks(machines_.size());
    for (std::size_t machine = 0; machine < machines_.size(); ++machine)
      for (const std::size_t i : machines_[machine])
        for (const TrainingRank& rank : parts_[i].ranks)
          if (rank.stepped) ranks[machine].push_back(moved_by(rank, shift(i)));
    const std::vector<Seconds> corrections = clock_corrections(ranks);
    for (std::size_t machine = 0; machine < machines_.size(); ++machine)
      correct(machine, corrections[machine]);
    if (has_one_id_) correct_clocks_without_steps();
    if (wrong_clocks_.empty()) return;
    const auto& [most, host] = *std::ranges::max_element(
        wrong_clocks_, {}, [](const auto& clock) { return std::chrono::abs(clock.first); });
    lineup_.warnings.push_back(fmt::format(
        "the clock of {} is {:.0f} s {}{}; the times here are corrected", host,
        std::chrono::abs(most).count(), most < Seconds(0) ? "ahead" : "behind",
        wrong_clocks_.size() > 1 ? fmt::format(", and {} more differ", wrong_clocks_.size() - 1)
                                 : ""));
  }

  /// Returns the parts by whose clocks those without steps are set, in the order of their ends.
  std::vector<std::size_t> reference_parts() {
    std::vector<std::size_t> parts = order_;
    const auto prefer = [&](const auto& is_wanted) {
      if (std::ranges::any_of(parts, is_wanted)) std::erase_if(parts, std::not_fn(is_wanted));
    };
    prefer([&](std::size_t i) { return has_steps(parts_[i]); });
    if (!has_steps(parts_[parts.front()])) {
      Seconds longest{0};
      for (const std::size_t i : parts) longest = std::max(longest, parts_[i].span.length());
      prefer([&](std::size_t i) { return parts_[i].span.length() >= longest - longest_gap; });
    }
    std::ranges::stable_sort(parts, {}, [&](std::size_t i) { return span_of(i).end; });
    return parts;
  }

  /// Parts that are being written end at the same moment, and the others cannot lie outside the
  /// time of the job.
  void correct_clocks_without_steps() {
    constexpr Seconds oldest_row{20};
    std::vector<std::size_t> references = reference_parts();
    Span job = span_of(references[(references.size() - 1) / 2]);
    if (has_steps(parts_[references.front()]))
      for (const std::size_t i : references)
        job = {std::min(job.begin, span_of(i).begin), std::max(job.end, span_of(i).end)};
    std::erase_if(references, [&](std::size_t i) { return !is_written(i); });
    const Seconds now =
        references.empty() ? job.end : span_of(references[(references.size() - 1) / 2]).end;
    for (std::size_t machine = 0; machine < machines_.size(); ++machine) {
      const std::vector<std::size_t>& own = machines_[machine];
      if (std::ranges::any_of(own, [&](std::size_t i) { return has_steps(parts_[i]); })) continue;
      const Span span{span_of(own.front()).begin, span_of(own.back()).end};
      if (!references.empty() && is_written(own.back())) {
        if (std::chrono::abs(now - span.end) > oldest_row) correct(machine, now - span.end);
      } else if (span.begin > job.end + longest_gap || span.end < job.begin - longest_gap) {
        correct(machine, job.begin - span.begin);
      }
    }
  }

  void begin_at_earliest_part() {
    const double origin = store::seconds_of_utc(parts_[order_.front()].run.started_utc);
    std::ranges::stable_sort(order_, {}, [&](std::size_t i) { return shift(i); });
    const Seconds earliest = shift(order_.front());
    for (Placement& placement : lineup_.placements) placement.shift -= earliest;
    lineup_.run = parts_[order_.front()].run;
    if (!has_one_id_) lineup_.run.id = store::random_id();
    if (wrong_clocks_.empty()) return;
    constexpr double latest_start = 9e9;  // The system's clock ends in the year 2262.
    const Seconds start(std::clamp(origin + earliest.count(), 0.0, latest_start));
    lineup_.run.started_utc = store::written_utc(std::chrono::system_clock::time_point(
        std::chrono::round<std::chrono::milliseconds>(start)));
  }

  /// A container that is started again on its machine counts as a further node.
  void number_nodes() {
    std::map<std::string_view, std::pair<int, Seconds>> latest;  // node of each machine, its end
    Seconds end = span_of(order_.front()).end;
    for (const std::size_t i : order_) {
      const Span span = span_of(i);
      const store::Node& machine = parts_[i].machine;
      const auto [found, is_new] = latest.try_emplace(machine.boot_id, 0, span.end);
      auto& [node, node_end] = found->second;
      const bool is_later = !is_new && span.length() > Seconds(0) && span.begin > node_end;
      if (is_later && !has_one_id_)
        throw not_a_part(parts_[i].file,
                         fmt::format("is of the same node as another ({}), but of another time: "
                                     "these are two runs, not two nodes of one run",
                                     machine.host));
      if (!has_one_id_ && span.begin > end + longest_gap) throw of_another_time(i);
      if (is_new || is_later) node = lineup_.nodes++;
      lineup_.placements[i].node = node;
      node_end = std::max(node_end, span.end);
      end = std::max(end, span.end);
    }
  }

  /// The stranger is on the side with fewer records.
  base::Error of_another_time(std::size_t first_later) const {
    const auto earlier = std::size_t(std::ranges::find(order_, first_later) - order_.begin());
    std::pair<std::size_t, std::size_t> parts(order_.front(), first_later);
    if (2 * earlier > order_.size()) std::swap(parts.first, parts.second);
    const auto& [stranger, other] = parts;
    return not_a_part(parts_[stranger].file,
                      fmt::format("is of another time ({}) than '{}' ({}): these are two runs, "
                                  "not two nodes of one run",
                                  parts_[stranger].run.started_utc, parts_[other].file.string(),
                                  parts_[other].run.started_utc));
  }

  /// Returns for each part whether the job went on without it. Under srun, a task that ends early
  /// has not been replaced, and its status counts.
  std::vector<bool> replaced_parts() {
    std::vector<bool> replaced(parts_.size());
    const std::vector<TrainingRank> ranks = ranks_in_attempts(parts_, lineup_);
    if (ranks.empty()) return replaced;
    const int last = ranks.back().attempt;
    Span steps = *ranks.back().stepped;
    std::set<std::size_t> members;
    for (const TrainingRank& rank : ranks) {
      if (rank.attempt != last) continue;
      members.insert(std::size_t(rank.node));
      steps = {std::min(steps.begin, rank.stepped->begin), std::max(steps.end, rank.stepped->end)};
    }
    for (std::size_t i = 0; i < parts_.size(); ++i)
      replaced[i] = !members.contains(i) && (has_steps(parts_[i]) ? span_of(i).end < steps.end
                                                                  : span_of(i).end < steps.begin &&
                                                                        !parts_[i].tasks_of_job);
    return replaced;
  }

  void decide_outcome() {
    const std::vector<bool> replaced = replaced_parts();
    std::set<Standing> standings;
    std::vector<std::string> silent;
    int tasks_of_job = 0;
    lineup_.status = 0;
    lineup_.expected_nodes = lineup_.nodes;
    lineup_.run.state = store::State::done;
    for (std::size_t i = 0; i < parts_.size(); ++i) {
      const PartFacts& part = parts_[i];
      tasks_of_job = std::max(tasks_of_job, part.tasks_of_job);
      lineup_.expected_nodes = std::max(lineup_.expected_nodes, part.nodes);
      lineup_.placements[i].is_written = is_written(i);
      if (replaced[i]) continue;
      lineup_.tasks += std::min(part.tasks, INT32_MAX - lineup_.tasks);
      lineup_.status =
          lineup_.status && part.status ? std::max(lineup_.status, part.status) : std::nullopt;
      if (part.run.state != store::State::done) lineup_.run.state = store::State::failed;
      if (is_silent(i))
        silent.push_back(part.machine.host);
      else
        standings.insert(part.standing);
    }
    if (tasks_of_job > 0 && lineup_.tasks >= tasks_of_job) lineup_.expected_nodes = lineup_.nodes;
    lineup_.standing = silent.empty() ? Standing::done : Standing::killed;
    if (silent.empty() && standings.contains(Standing::failed)) lineup_.standing = Standing::failed;
    for (const Standing standing : {Standing::unknown, Standing::killed, Standing::running})
      if (standings.contains(standing)) lineup_.standing = standing;
    if (store::may_be_running(lineup_.standing)) lineup_.run.state = store::State::running;
    if (silent.empty()) return;
    lineup_.warnings.push_back(fmt::format(
        "the record of {}{} breaks off; later energy there is not counted", silent.front(),
        silent.size() > 1 ? fmt::format(" and {} more nodes", silent.size() - 1) : ""));
  }

  std::span<const PartFacts> parts_;
  std::vector<std::size_t> order_;                  ///< the places of the parts, by their starts
  std::vector<std::vector<std::size_t>> machines_;  ///< the same for each boot id
  std::vector<std::pair<Seconds, std::string>> wrong_clocks_;  ///< corrections and hosts
  std::vector<std::optional<std::filesystem::file_time_type>> written_;
  bool has_one_id_ = true;
  Lineup lineup_;
};

}  // namespace

PartFacts facts_of_part(const store::Reader& record, const std::vector<store::Setting>& settings) {
  if (record.run().kind != store::Kind::measure)
    throw not_a_part(record.path(),
                     "is not a record of `parajoule measure`, so there is nothing to merge");
  const auto nodes = record.rows<store::Node>();
  if (nodes.size() != 1)
    throw not_a_part(
        record.path(),
        fmt::format("is a record of {} nodes; merge records of one node each", nodes.size()));
  const auto count = [&](std::string_view key, int usual) {
    constexpr int most = 1'000'000;  // A damaged record may claim any number.
    return std::clamp(store::number_in<int>(settings, key).value_or(usual), 0, most);
  };
  const auto clock = store::number_in<double>(settings, "clock");
  return {.file = record.path(),
          .run = record.run(),
          .standing = record.standing(),
          .machine = nodes.front(),
          .clock = clock && std::abs(*clock) <= 1e12 ? clock : std::nullopt,
          .span = record.contents().extent().readings.value_or(Span()),
          .ranks = training_ranks(settings),
          .status = store::number_in<int>(settings, "status"),
          .tasks = count("tasks", 1),
          .tasks_of_job = count("tasks_of_job", 0),
          .nodes = count("nodes", 1)};
}

Lineup Lineup::of_parts(std::span<const std::size_t> places) const {
  Lineup some = *this;
  some.placements.clear();
  std::set<int> numbers;
  for (const std::size_t place : places) numbers.insert(placements[place].node);
  for (const std::size_t place : places) {
    const auto number = std::distance(numbers.begin(), numbers.find(placements[place].node));
    some.placements.emplace_back(placements[place]).node = int(number);
  }
  some.nodes = int(numbers.size());
  return some;
}

std::vector<std::string> foreign_parts(std::span<const PartFacts> parts) {
  const auto is_misnamed = [](const PartFacts& part) {
    return store::is_misnamed(part.file, part.run);
  };
  std::vector<std::string> reasons(parts.size());
  if (std::ranges::all_of(parts, is_misnamed)) return reasons;
  for (std::size_t i = 0; i < parts.size(); ++i)
    if (is_misnamed(parts[i]))
      reasons[i] = fmt::format("'{}' is left out, because it is of the run {}",
                               parts[i].file.string(), parts[i].run.id);
  return reasons;
}

Lineup line_up(std::span<const PartFacts> parts) { return LiningUp(parts).result(); }

std::vector<TrainingRank> ranks_in_attempts(std::span<const PartFacts> parts,
                                            const Lineup& lineup) {
  std::vector<TrainingRank> ranks;
  for (std::size_t i = 0; i < parts.size(); ++i)
    for (const TrainingRank& rank : parts[i].ranks)
      if (rank.stepped)
        ranks.emplace_back(moved_by(rank, lineup.placements[i].shift)).node = int(i);
  number_attempts(ranks);
  return ranks;
}

}  // namespace parajoule::measure
