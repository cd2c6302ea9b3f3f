#include "analysis/summary/tensorboard.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/metrics/earlier_records.h"
#include "analysis/summary/event_file.h"
#include "base/error.h"
#include "metering/measure/account.h"
#include "metering/measure/global_steps.h"
#include "metering/measure/series.h"
#include "metering/measure/settings.h"
#include "metering/store/file_name.h"

namespace parajoule::summary {
namespace {

using base::Seconds;
using measure::GlobalStep;
using JoulesByLabel = std::map<energy::Label, double>;

/// The sources that count in the totals of a record, each with the span of its node.
class CountedSources {
 public:
  explicit CountedSources(const store::Reader& record) {
    std::map<int, energy::NodeAccount> commands;
    if (record.run().kind == store::Kind::measure)
      for (auto& node : measure::account_of(record).nodes)
        commands[node.node.node] = std::move(node.command);
    for (auto& [node, series] : measure::series_of(record)) {
      const auto read = measure::span_of(series);
      if (!read || read->length() <= Seconds(0)) continue;
      const auto whole = commands.contains(node) ? commands[node] : energy::account(series, *read);
      for (std::size_t i = 0; i < whole.sources.size(); ++i) {
        if (!whole.sources[i].counts || !whole.sources[i].energy) continue;
        total_[series[i].description.label] += whole.sources[i].energy->value;
        sources_.emplace_back(std::move(series[i]), whole.span);
      }
    }
  }

  const JoulesByLabel& total() const { return total_; }

  JoulesByLabel within(energy::Span span) const {
    JoulesByLabel joules;
    for (const auto& [series, whole] : sources_) {
      const energy::Span part{std::max(span.begin, whole.begin), std::min(span.end, whole.end)};
      if (part.length() <= Seconds(0)) continue;
      if (const auto found = energy::account(measure::near(series, part), part).energy)
        joules[series.description.label] += found->value;
    }
    return joules;
  }

 private:
  std::vector<std::pair<energy::Series, energy::Span>> sources_;
  JoulesByLabel total_;
};

/// A record may hold any text, but a file's name may not.
std::string plain_name(std::string name) {
  std::ranges::replace_if(
      name, [](unsigned char letter) { return std::isalnum(letter) == 0; }, '_');
  return name.substr(0, 60);
}

/// One record on its way into an event file.
class Curves {
 public:
  explicit Curves(const store::Reader& record)
      : record_(record),
        settings_(record.rows<store::Setting>()),
        steps_(measure::global_steps(record, settings_)),
        sources_(record),
        start_(std::max(0.0, store::seconds_of_utc(record.run().started_utc))) {}

  bool empty() const { return steps_.empty(); }
  const JoulesByLabel& total() const { return sources_.total(); }

  /// `earlier` is the energy of the starts before this one.
  void write(const std::filesystem::path& folder, const JoulesByLabel& earlier) const {
    const std::string id = plain_name(record_.run().id);
    EventFile file(folder / fmt::format("events.out.tfevents.{:010.0f}.parajoule.{}", start_, id),
                   start_);
    for (const GlobalStep& step : steps_)
      file.scalar("train/loss", step.loss_sum / step.loss_samples, moment(step));
    write_energy(file, earlier);
    record_.each<store::Epoch>([&](const store::Epoch& row) {
      const auto after = std::ranges::upper_bound(steps_, row.seconds, {}, &GlobalStep::end);
      file.scalar(fmt::format("{}/{}", row.set, row.metric), row.numerator / row.denominator,
                  {after == steps_.begin() ? after->number - 1 : std::prev(after)->number,
                   start_ + row.seconds.count()});
    });
    file.finish();
  }

 private:
  EventFile::Moment moment(const GlobalStep& step) const {
    return {step.number, start_ + step.end.count()};
  }

  /// The first point has the energy of the start, and the last that of the end; no rate has either.
  void write_energy(EventFile& file, const JoulesByLabel& earlier) const {
    // A shorter window would show the meters' steps, and TensorBoard shows 1000 points.
    const Seconds window = std::max(Seconds(1), (steps_.back().end - steps_.front().end) / 1000);
    const double tokens = tokens_per_sample(settings_, steps_);
    JoulesByLabel so_far = earlier;
    Seconds begin{-HUGE_VAL};
    double samples = 0;
    for (const GlobalStep& step : steps_) {
      const bool first = &step == &steps_.front(), last = &step == &steps_.back();
      samples += step.samples;
      const double seconds = (step.end - begin).count();
      if (!last && step.end - begin < window) continue;
      if (!first && samples > 0)
        file.scalar("train/samples_per_second", samples / seconds, moment(step));
      for (const auto& [label, joules] : sources_.within({begin, step.end})) {
        so_far[label] += joules;
        if (first) continue;
        const std::string name = fmt::format("energy/{}_", energy::name_of(label));
        file.scalar(name + "watts", joules / seconds, moment(step));
        file.scalar(name + "joules_per_sample", joules / samples, moment(step));
        file.scalar(name + "joules_per_token", joules / samples / tokens, moment(step));
      }
      if (last) {
        so_far = earlier;
        for (const auto& [label, joules] : total()) so_far[label] += joules;
      }
      write_totals(file, so_far, moment(step));
      begin = step.end;
      samples = 0;
    }
  }

  void write_totals(EventFile& file, const JoulesByLabel& totals, EventFile::Moment at) const {
    const double grams_per_joule =
        measure::number_in<double>(settings_, "carbon_grams_per_kilowatt_hour").value_or(NAN) *
        measure::number_in<double>(settings_, "pue").value_or(1) / 3.6e6;
    for (const auto& [label, joules] : totals) {
      file.scalar(fmt::format("energy/{}_joules", energy::name_of(label)), joules, at);
      file.scalar(fmt::format("energy/{}_co2_grams", energy::name_of(label)),
                  joules * grams_per_joule, at);
    }
  }

  const store::Reader& record_;
  std::vector<store::Setting> settings_;
  std::vector<GlobalStep> steps_;
  CountedSources sources_;
  double start_;
};

}  // namespace

Exported write_tensorboard(const store::Reader& record, const std::filesystem::path& logs) {
  std::vector<std::filesystem::path> files = {record.path()};
  const auto missing = metrics::visit_earlier_records(
      record, [&](const store::Reader& earlier) { files.insert(files.begin(), earlier.path()); });
  const store::Run first = store::Reader(files.front()).run();
  const auto folder = logs / fmt::format("{}-{}", plain_name(first.name), plain_name(first.id));
  JoulesByLabel earlier;
  bool written = false;
  for (const auto& file : files) {
    const store::Reader start(file);
    const Curves curves(start);
    if (!curves.empty()) {
      std::error_code reported_by_the_file;
      std::filesystem::create_directories(folder, reported_by_the_file);
      curves.write(folder, earlier);
      written = true;
    }
    for (const auto& [label, joules] : curves.total()) earlier[label] += joules;
  }
  if (!written)
    throw base::Error(
        base::Fault::usage,
        fmt::format("the run {} has no training steps, which TensorBoard needs; `measure` records "
                    "them with --torch, if the program trains; --timeline exports any run",
                    record.run().id));
  return {folder, missing};
}

}  // namespace parajoule::summary
