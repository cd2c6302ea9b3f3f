#include "analysis/metrics/run_account.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "analysis/metrics/record_ranks.h"
#include "base/parse.h"
#include "metering/measure/account.h"
#include "metering/measure/series.h"

namespace parajoule::metrics {
namespace {

/// The series of each node, in the order of the nodes.
NodeSeries series_of(const store::Reader& record) {
  NodeSeries all;
  for (auto& [node, series] : measure::series_of(record)) all.push_back(std::move(series));
  return all;
}

/// The moments of the first and the last reading; none without any.
std::optional<std::pair<base::Seconds, base::Seconds>> span_of(const NodeSeries& nodes) {
  std::optional<std::pair<base::Seconds, base::Seconds>> span;
  for (const auto& node : nodes)
    if (const auto own = measure::span_of(node)) {
      if (!span) span = {own->begin, own->end};
      span->first = std::min(span->first, own->begin);
      span->second = std::max(span->second, own->end);
    }
  return span;
}

StretchAccount account_of(const NodeSeries& nodes, const store::Stretch& work) {
  StretchAccount account{.work = work, .nodes = {}, .totals = {}};
  const energy::Span span{work.begin, work.end};
  if (span.length() <= base::Seconds(0)) return account;
  for (const auto& series : nodes) {
    account.nodes.push_back(energy::account(series, span));
    account.totals += account.nodes.back().totals;
  }
  if (work.devices > 0)
    account.figures = energy::figures(account.totals, {.devices = work.devices,
                                                       .wall = span.length(),
                                                       .samples = work.samples,
                                                       .passes = work.passes});
  return account;
}

std::optional<energy::StudyAccount> study_account_of(const store::Reader& record,
                                                     const NodeSeries& nodes,
                                                     const store::Stretch& work) {
  if (record.setting("meter_profile") != "study" || work.devices == 0) return {};
  const std::string batch = record.setting("local_batch_size").value_or("");
  const std::int64_t local_batch_size = base::leading_number<std::int64_t>(batch).value_or(0);
  if (local_batch_size <= 0) return {};
  return energy::study_account(nodes, {.devices = work.devices,
                                       .updates = work.passes / work.devices,
                                       .local_batch_size = local_batch_size});
}

bool count(BadSamples& bad, const store::Note& note) {
  const std::string_view text = note.text;
  if (text.starts_with(store::skipped_sample))
    ++bad.skipped;
  else if (text.starts_with(store::replaced_sample))
    ++bad.replaced;
  else if (text.starts_with(store::mended_damage))
    bad.mended +=
        base::leading_number<std::int64_t>(text.substr(store::mended_damage.size())).value_or(0);
  else
    return false;
  bad.notes.push_back(note);
  return true;
}

/// Puts each note where it is shown.
void sort_notes(std::vector<store::Note> notes, RunAccount& account) {
  measure::MeteringNotes metering = measure::take_metering_notes(notes);
  account.unmeasured = std::move(metering.unmeasured);
  account.unmetered = std::move(metering.unmetered);
  account.metering_cost = std::move(metering.metering_cost);
  std::erase_if(notes, [&](const store::Note& note) { return count(account.bad_samples, note); });
  account.notes = std::move(notes);
}

/// Of a command: energies are those of the time it ran, on each node its own.
void account_command(const store::Reader& record, RunAccount& account) {
  measure::Account measured = measure::account_of(record);
  store::Stretch& work = account.summary.whole;
  const auto begin = [](const measure::NodeEnergy& node) { return node.command.span.begin; };
  work.begin = measured.nodes.empty() ? base::Seconds(0)
                                      : begin(*std::ranges::min_element(measured.nodes, {}, begin));
  work.end = work.begin + measured.wall;
  account.whole = {.work = work, .nodes = {}, .totals = measured.totals};
  if (measured.training && measured.training->tokens() > 0)
    account.whole.tokens = double(measured.training->tokens());
  for (measure::NodeEnergy& node : measured.nodes)
    account.whole.nodes.push_back(std::move(node.command));
}

void count_tokens(const store::Reader& record, StretchAccount& account) {
  const double tokens =
      number_setting(record, "tokens_per_sample").value_or(0) * double(account.work.samples);
  if (tokens > 0) account.tokens = tokens;
}

/// Without series of a command, whose readings `measure` has read for itself.
RunWithSeries read(const store::Reader& record) {
  const bool command = record.run().kind == store::Kind::measure;
  NodeSeries series = command ? NodeSeries() : series_of(record);
  store::Summary summary = store::summarise(record, span_of(series));
  RunAccount account{.summary = summary,
                     .whole = {},
                     .settled = {},
                     .study = {},
                     .unmeasured = {},
                     .unmetered = {},
                     .metering_cost = {},
                     .bad_samples = {},
                     .notes = {}};
  if (command) {
    account_command(record, account);
  } else {
    account.whole = account_of(series, summary.whole);
    account.study = study_account_of(record, series, summary.whole);
    if (summary.settled) account.settled = account_of(series, *summary.settled);
    count_tokens(record, account.whole);
    if (account.settled) count_tokens(record, *account.settled);
  }
  sort_notes(record.rows<store::Note>(), account);
  return {std::move(account), std::move(series)};
}

}  // namespace

RunWithSeries account_with_series(const store::Reader& record) {
  RunWithSeries run = read(record);
  if (run.series.empty()) run.series = series_of(record);
  return run;
}

RunAccount account_of(const store::Reader& record) { return read(record).account; }

std::optional<base::Joules> joules_setting(const store::Reader& record, const std::string& key) {
  const auto number = number_setting(record, key);
  if (!number) return {};
  return base::Joules{*number};
}

std::optional<base::Joules> profile_energy(const store::Reader& record) {
  const auto profile = record.setting("meter_profile");
  if (!profile || profile != record.setting("import.format")) return {};
  return joules_setting(record, "theirs.joules");
}

}  // namespace parajoule::metrics
