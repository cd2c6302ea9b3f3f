#include "metering/store/live_tables.h"

#include <algorithm>
#include <cmath>
#include <iterator>

#include <fmt/format.h>

#include "metering/store/database.h"
#include "metering/store/insert.h"

namespace parajoule::store {

namespace {

using base::Seconds;

constexpr Seconds closing_period{120};

template <class Row>
void append_rows(std::vector<Row>& rows, std::vector<Row>& more) {
  rows.insert(rows.end(), std::make_move_iterator(more.begin()),
              std::make_move_iterator(more.end()));
}

template <class Row>
bool is_same_row(const Row& a, const Row& b) {
  if constexpr (std::is_same_v<Row, Step>)
    return a.rank == b.rank && a.step == b.step;  // A loss may be NaN.
  else
    return a == b;
}

template <class Row>
void insert_one(const Database& database, const Row& row) {
  insert<Row>(database, std::span(&row, 1));
}

}  // namespace

/// `rows` replace some of those that were open `before`. Returns how many had no room.
template <class Row>
std::int64_t LiveTables::Tail<Row>::close(const std::vector<Row>& before, std::vector<Row> rows,
                                          std::size_t most) {
  const bool is_full = closed.size() >= most;
  const std::int64_t dropped = is_full ? std::ssize(std::exchange(rows, {})) : 0;
  const auto same = std::ranges::mismatch(before, rows, is_same_row<Row>).in1 - before.begin();
  written = std::min(written, closed.size() + std::size_t(same));
  has_stale_rows = true;
  append_rows(closed, rows);
  return dropped;
}

template <class Row>
void LiveTables::Tail<Row>::write(const Database& database, const std::vector<Row>& open) const {
  const std::size_t of_closed = std::min(written, closed.size());
  if (has_stale_rows)
    database.run(fmt::format("DELETE FROM {} WHERE rowid > {}", Table<Row>::name,
                             settled + std::int64_t(written)));
  insert<Row>(database, std::span(closed).subspan(of_closed));
  insert<Row>(database, std::span(open).subspan(written - of_closed));
}

template <class Row>
void LiveTables::Tail<Row>::committed(const std::vector<Row>& open) {
  settled += std::ssize(std::exchange(closed, {}));
  written = open.size();
  has_stale_rows = false;
}

void LiveTables::add(TimedRows rows, Seconds now) {
  if (fold_.overview().series.empty()) now_ = now;
  if (!rows.readings.empty()) now_ = std::max(now_, rows.readings.back().seconds);
  append_rows(open_.readings, rows.readings);
  for (Phase& phase : rows.phases) {
    const auto closed = closed_phases_end_.find(phase.rank);
    if (closed != closed_phases_end_.end() && revising_processes_.contains(phase.rank)) {
      if (phase.end <= closed->second) continue;
      phase.begin = std::max(phase.begin, closed->second);
    }
    open_.phases.push_back(std::move(phase));
  }
  append_rows(open_.steps, rows.steps);
  const Seconds cut =
      closing_period * std::floor((now_ - OverviewFold::look_ahead) / closing_period);
  if (cut > closed_until_.value_or(Seconds(0))) close(cut, true);
  const std::size_t most_open = most_rows_ * ((nodes_ + 3) / 4);
  if (open_.size() <= most_open) return;
  constexpr Seconds latest_rows{2};  // Their readings may still be on the way.
  close(now_ - latest_rows, true);
  if (open_.size() > most_open / 2) close(OverviewFold::after_all_rows, false);
}

void LiveTables::finish() {
  if (closed_until_ && open_.size() > 0) close(OverviewFold::after_all_rows, false);
}

void LiveTables::close(Seconds cut, bool waits_for_steps) {
  const auto in_file = [](const auto& open, const auto& tail) {
    const std::size_t count = tail.written - std::min(tail.written, tail.closed.size());
    return std::vector(open.begin(), open.begin() + std::ptrdiff_t(count));
  };
  const TimedRows before{in_file(open_.readings, readings_), in_file(open_.phases, phases_),
                         in_file(open_.steps, steps_)};
  TimedRows rows = fold_.take(open_, cut, open_regions_, waits_for_steps);
  extent_.add(rows);
  for (const Phase& phase : rows.phases)
    if (fold_.overview().processes.contains(phase.rank))
      closed_phases_end_[phase.rank] = std::max(phase.end, closed_phases_end_[phase.rank]);
  has_thinned_ |= thinning_.thin(rows, fold_.overview());
  dropped_rows_ += readings_.close(before.readings, std::move(rows.readings), most_rows_) +
                   phases_.close(before.phases, std::move(rows.phases), most_rows_) +
                   steps_.close(before.steps, std::move(rows.steps), most_rows_);
  closed_until_ = std::min(cut, now_);
  has_new_sums_ = true;
}

void LiveTables::take_back_phases(int process, Seconds since) {
  const auto is_taken_back = [&](const Phase& phase) {
    return phase.rank == process && phase.begin >= since;
  };
  const auto first = std::ranges::find_if(open_.phases, is_taken_back) - open_.phases.begin();
  phases_.written = std::min(phases_.written, phases_.closed.size() + std::size_t(first));
  phases_.has_stale_rows = true;
  std::erase_if(open_.phases, is_taken_back);
  revising_processes_.insert(process);
}

void LiveTables::clear_samples(int process) {
  cleared_processes_.insert(process);
  for (std::vector<Step>* steps : {&steps_.closed, &open_.steps})
    for (Step& step : *steps)
      if (step.rank == process) step.samples = 0;
}

void LiveTables::write_sums(const Database& database) {
  const auto end_of = [](const auto& tail) { return tail.settled + std::ssize(tail.closed); };
  OverviewRows rows = encode_overview(
      fold_.overview(), {end_of(readings_), end_of(phases_), end_of(steps_), extent_});
  std::erase_if(rows, [&](const auto& row) {
    new_hashes_[row.first] = std::hash<std::string>()(row.second);
    return new_hashes_[row.first] == stored_hashes_[row.first];
  });
  write_overview(database, rows);
  const auto set = [&](std::string_view key, auto value) {
    insert_one(database, Setting{std::string(key), fmt::to_string(value), "record"});
  };
  if (has_thinned_) set(thinned_key, thinning_.from().count());
  if (dropped_rows_ + unseen_rows_ > 0) set(lost_rows_key, dropped_rows_ + unseen_rows_);
}

void LiveTables::write(const Database& database) {
  readings_.write(database, open_.readings);
  phases_.write(database, open_.phases);
  insert<Phase>(database, open_regions_);
  steps_.write(database, open_.steps);
  for (const int process : cleared_processes_)
    database.run(fmt::format("UPDATE step SET samples = 0 WHERE rowid > {} AND rank = {}",
                             steps_.settled - 1'000'000, process));
  if (has_new_sums_) write_sums(database);
  const auto warn = [&](const char* text) {
    insert_one(database, Note{.seconds = now_, .severity = Severity::warning, .text = text});
  };
  if (dropped_rows_ > 0 && !has_told_dropped_)
    warn(
        "the record could not be written for a long time, so its tables lack rows; the totals "
        "include them");
  if (unseen_rows_ > 0 && !has_told_unseen_)
    warn(
        "the record's disk did not answer for a long time, so rows are missing; only the totals "
        "of energy counters include them");
}

void LiveTables::committed() {
  readings_.committed(open_.readings);
  phases_.committed(open_.phases);
  phases_.has_stale_rows = !open_regions_.empty();
  steps_.committed(open_.steps);
  cleared_processes_.clear();
  if (std::exchange(has_new_sums_, false)) stored_hashes_ = new_hashes_;
  has_told_dropped_ = dropped_rows_ > 0;
  has_told_unseen_ = unseen_rows_ > 0;
}

}  // namespace parajoule::store
