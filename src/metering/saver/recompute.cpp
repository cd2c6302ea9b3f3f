#include "metering/saver/recompute.h"

#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "metering/saver/record.h"
#include "metering/store/overview.h"
#include "metering/store/settings.h"
#include "metering/store/source_settings.h"

namespace parajoule::saver {
namespace {

/// Gives one node's windows their energy as the readings pass by.
class WindowPass {
 public:
  base::Seconds shift{0};
  std::vector<energy::Series> series;
  struct Entry {
    saving::NodeWindow* window;
    const GpuSet* gpus;
  };
  std::vector<Entry> windows;

  /// Returns false if no window is left.
  bool begin(std::size_t most_rows) {
    if (next_ == 0)
      std::ranges::sort(windows, {}, [](const Entry& one) { return one.window->end; });
    most_ = most_rows;
    stop_ = windows.size();
    return next_ < stop_;
  }

  void take(energy::Row row) {
    row.at -= shift;
    std::vector<energy::Row>& rows = series[row.source].rows;
    if (next_ == stop_ || row.at < from() || (!rows.empty() && rows.back().at >= until())) return;
    rows.push_back(std::move(row));
    if (++held_ > most_) make_room();
  }

  void end() {
    while (next_ < stop_) compute_next();
    for (energy::Series& source : series) source.rows = std::vector<energy::Row>();
    held_ = 0;
  }

 private:
  void compute_next() {
    const auto [window, gpus] = windows[next_++];
    add_energy(series, *gpus, *window);
  }

  base::Seconds from() const {
    return base::Seconds(windows[next_].window->begin) - readings_before;
  }
  base::Seconds until() const { return base::Seconds(windows[stop_ - 1].window->end); }

  void make_room() {
    const auto covers_next = [&](const energy::Series& source) {
      return !source.rows.empty() && source.rows.back().at.count() >= windows[next_].window->end;
    };
    while (next_ + 1 < stop_ && std::ranges::all_of(series, covers_next)) compute_next();
    // A source that lags far behind the others leaves the later windows to another pass.
    for (trim(); held_ > most_ / 2 && next_ + 1 < stop_; trim()) stop_ = (next_ + stop_) / 2;
    most_ = std::max(most_, 2 * held_);
  }

  void trim() {
    held_ = 0;
    for (auto& [description, rows, condensed] : series) {
      rows.erase(rows.begin(), std::ranges::lower_bound(rows, from(), {}, &energy::Row::at));
      const auto last = std::ranges::lower_bound(rows, until(), {}, &energy::Row::at);
      if (last != rows.end()) rows.erase(last + 1, rows.end());
      rows.shrink_to_fit();
      held_ += rows.size();
    }
  }

  std::size_t next_ = 0, stop_ = 0;  ///< the windows that this pass has yet to compute
  std::size_t held_ = 0, most_ = 0;  ///< rows
};

void pass_readings(const store::Reader& record, const std::vector<store::Setting>& settings,
                   std::map<int, WindowPass>& nodes, std::size_t most_rows) {
  std::map<int, std::pair<WindowPass*, std::size_t>> places;
  for (const store::Source& source :
       store::with_source_settings(record.rows<store::Source>(), settings)) {
    if (!is_read_for_windows(source)) continue;
    WindowPass& node = nodes[source.node];
    places[source.source] = {&node, node.series.size()};
    node.series.push_back({source, {}});
  }
  const auto begins = [&](auto& node) { return node.second.begin(most_rows / nodes.size()); };
  while (std::ranges::count_if(nodes, begins) > 0) {
    record.each<store::Reading>([&](const store::Reading& reading) {
      if (const auto place = places.find(reading.source); place != places.end())
        place->second.first->take(store::meter_row(reading, place->second.second));
    });
    for (auto& [number, node] : nodes) node.end();
  }
}

int number_after(std::string_view prefix, const store::Setting& setting) {
  return base::parse_number<int>(std::string_view(setting.key).substr(prefix.size())).value_or(-1);
}

/// The job's GPUs by the first round that has them.
std::map<int, GpuSet> gpus_by_round(const std::vector<store::Setting>& settings) {
  std::map<int, GpuSet> gpus{{std::numeric_limits<int>::min(), {}}};
  for (const store::Setting& setting : settings)
    if (setting.key.starts_with(gpus_key))
      gpus[number_after(gpus_key, setting)] = gpus_in(setting.value);
  return gpus;
}

}  // namespace

RecomputedWindows with_recomputed_windows(const store::Reader& record, std::size_t most_rows) {
  RecomputedWindows again{record.rows<store::Setting>()};
  std::map<int, WindowPass> nodes;
  std::map<std::string, WindowPass*> by_boot_id;
  for (const store::Node& node : record.rows<store::Node>()) {
    by_boot_id[node.boot_id] = &nodes[node.node];
    nodes[node.node].shift = base::Seconds(
        store::number_in<double>(again.settings, shift_key + node.boot_id).value_or(0));
  }
  const auto thinned = store::number_in<double>(again.settings, "thinned_from_seconds");
  const auto assign = [&](saving::NodeWindow& part, const GpuSet& gpus) {
    const auto node = by_boot_id.find(part.node);
    if (node == by_boot_id.end())
      again.lacks_nodes = true;
    else if (thinned &&
             part.end + std::max(0.0, node->second->shift.count()) + latest_reading > *thinned)
      again.thinned_from = base::Seconds(*thinned);
    else
      node->second->windows.push_back({&part, &gpus});
  };
  std::vector<std::pair<store::Setting*, saving::Round>> rounds;
  for (store::Setting& setting : again.settings)
    if (auto round = setting.key.starts_with(round_key) ? round_in(setting) : std::nullopt)
      rounds.emplace_back(&setting, *std::move(round));
  const std::map<int, GpuSet> gpus = gpus_by_round(again.settings);
  for (auto& [setting, round] : rounds) {
    const GpuSet& of_round = std::prev(gpus.upper_bound(number_after(round_key, *setting)))->second;
    for (saving::Window& window : round)
      for (saving::NodeWindow& part : window.nodes) assign(part, of_round);
  }
  pass_readings(record, again.settings, nodes, most_rows);
  for (const auto& [setting, round] : rounds) setting->value = round_setting(0, round).value;
  return again;
}

}  // namespace parajoule::saver
