#include "analysis/show/exports/timeline.h"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "analysis/run/simulation.h"
#include "base/json.h"
#include "metering/store/stages.h"
#include "metering/store/tables.h"

namespace parajoule::exports {
namespace {

using Json = nlohmann::json;

// Ranks have their own numbers as processes; nodes begin where no rank is.
constexpr int first_node = 100'000'000;

double microseconds(base::Seconds moment) { return moment.count() * 1e6; }

std::string quoted(std::string_view text) { return base::json_text(Json(text)); }

}  // namespace

Timeline::Timeline(const std::filesystem::path& file) : file_(file) { file_.text() << "["; }

void Timeline::event(const std::string& json) {
  file_.text() << (named_.empty() ? "\n" : ",\n") << json;
  bytes_ += double(json.size() + 2);
}

void Timeline::name(int process, std::string_view kind, int number) {
  if (named_.contains(process)) return;
  event(fmt::format(R"({{"ph":"M","name":"process_name","pid":{},"args":{{"name":"{} {}"}}}})",
                    process, kind, number));
  named_.insert(process);
  if (!label_.empty())
    event(fmt::format(R"({{"ph":"M","name":"process_labels","pid":{},"args":{{"labels":{}}}}})",
                      process, quoted(std::string_view(label_))));
  if (kind != "rank") return;
  thread(process, Lane::device, "device");
  thread(process, Lane::link, "link");
}

void Timeline::thread(int rank, Lane lane, std::string_view title) {
  event(fmt::format(R"({{"ph":"M","name":"thread_name","pid":{},"tid":{},"args":{{"name":"{}"}}}})",
                    rank, int(lane), title));
}

void Timeline::span(int rank, Lane lane, std::string_view what, base::Seconds begin,
                    base::Seconds end) {
  name(rank, "rank", rank);
  event(fmt::format(R"({{"ph":"X","name":{},"pid":{},"tid":{},"ts":{},"dur":{}}})", quoted(what),
                    rank, int(lane), microseconds(begin), microseconds(end - begin)));
}

void Timeline::value(int node, std::string_view curve, base::Seconds at, double value) {
  name(first_node + node, "node", node);
  event(fmt::format(R"({{"ph":"C","name":{},"pid":{},"ts":{},"args":{{"value":{}}}}})",
                    quoted(curve), first_node + node, microseconds(at), value));
}

void Timeline::word(std::string_view text, base::Seconds at) {
  name(first_node, "node", 0);
  event(fmt::format(R"({{"ph":"i","s":"g","name":{},"pid":{},"tid":0,"ts":{}}})", quoted(text),
                    first_node, microseconds(at)));
}

void Timeline::finish() {
  file_.text() << "\n]\n";
  file_.end();
}

namespace {

/// One source's readings as the curve of its power.
class PowerCurve {
 public:
  PowerCurve(const store::Source& source, Timeline& timeline)
      : source_(&source),
        timeline_(&timeline),
        name_(fmt::format("{}, W ({})", source.device, store::text_of(source.label))) {}

  void add(const store::Reading& reading) {
    if (!reading.value) {
      before_.reset();
      return;
    }
    if (source_->quantity == store::Quantity::power) {
      timeline_->value(source_->node, name_, reading.seconds, *reading.value);
      return;
    }
    // The mean power of a span holds from its beginning.
    if (before_ && reading.seconds > before_->seconds)
      timeline_->value(
          source_->node, name_, before_->seconds,
          (*reading.value - *before_->value) / (reading.seconds - before_->seconds).count());
    before_ = reading;
  }

 private:
  const store::Source* source_;
  Timeline* timeline_;
  std::string name_;
  std::optional<store::Reading> before_ = {};
};

void write_power(const store::Reader& record, Timeline& timeline) {
  const std::vector<store::Source> sources = record.rows<store::Source>();
  std::map<int, PowerCurve> curves;
  for (const store::Source& source : sources)
    if (source.quantity == store::Quantity::energy || source.quantity == store::Quantity::power)
      curves.emplace(source.source, PowerCurve(source, timeline));
  record.each<store::Reading>([&](const store::Reading& reading) {
    const auto curve = curves.find(reading.source);
    if (curve != curves.end()) curve->second.add(reading);
  });
}

}  // namespace

void write_timeline(const store::Reader& record, const std::filesystem::path& file) {
  Timeline timeline(file);
  if (const auto simulation = run::simulation_in(record))
    timeline.label_processes(simulation->text());
  const bool bubble = store::has_bubble(store::stages_in(record));
  std::set<int> ranks;
  record.each<store::Phase>([&](const store::Phase& phase) {
    ranks.insert(phase.rank);
    std::string what =
        bubble && phase.name == "exposed_communication" ? "pipeline bubble" : phase.name;
    std::ranges::replace(what, '_', ' ');
    timeline.span(phase.rank, Timeline::Lane::device, what, phase.begin, phase.end);
  });
  for (const int rank : ranks) {
    const auto passes = store::passes_in(record, rank);
    if (!passes.empty()) timeline.thread(rank, Timeline::Lane::microbatches, "microbatches");
    for (const auto& [action, begin, end] : passes)
      timeline.span(rank, Timeline::Lane::microbatches, action, begin, end);
  }
  write_power(record, timeline);
  record.each<store::Note>(
      [&](const store::Note& note) { timeline.word(note.text, note.seconds); });
  timeline.finish();
}

}  // namespace parajoule::exports
