#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "analysis/importers/log_nodes.h"
#include "analysis/importers/old_run.h"
#include "analysis/importers/readers.h"
#include "analysis/importers/rounds.h"
#include "analysis/importers/sensors.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/energy/pieces.h"
#include "metering/store/rows.h"

namespace parajoule::importers {
namespace {

// The columns that `nvidia-smi --query-gpu` writes, as `nvidia-smi --help-query-gpu` lists them.

/// What a column tells, if it is one of those we keep.
struct Role {
  std::string_view column;
  store::Quantity quantity;
  std::string_view unit;    ///< of ours
  std::string_view theirs;  ///< behind the numbers
  double factor;
};
constexpr Role roles[] = {
    {"power.draw", store::Quantity::power, "watts", "W", 1},
    {"power.draw.average", store::Quantity::power, "watts", "W", 1},
    {"power.draw.instant", store::Quantity::power, "watts", "W", 1},
    {"temperature.gpu", store::Quantity::temperature, "celsius", "", 1},
    {"utilization.gpu", store::Quantity::utilisation, "fraction", "%", 0.01},
    {"memory.used", store::Quantity::memory, "bytes", "MiB", 1024.0 * 1024},
    {"clocks.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
    {"clocks.current.sm", store::Quantity::clock, "hertz", "MHz", 1e6},
};

bool says_nothing(std::string_view cell) {
  return cell.starts_with('[') || cell == "N/A" || cell.empty();
}

std::optional<double> number_in(std::string_view cell, const Role& role) {
  if (cell.ends_with(role.theirs)) cell.remove_suffix(role.theirs.size());
  return number_of(base::trimmed(cell));
}

bool lacks_decimals(std::string_view cell) {
  return cell.find_first_not_of(" 0123456789") == std::string_view::npos;
}

/// Whether rows end with a power as nvidia-smi writes it, `312.40`, so that one with `31` is torn.
/// A spreadsheet would have dropped the last zero, and write whole watts without decimals.
bool end_with_decimals(Lines rows) {
  constexpr std::size_t most_rows = 1000;
  std::size_t count = 0, whole = 0;
  bool keeps_zeros = false;
  for (std::string_view row; count < most_rows && rows.next(row); ++count) {
    std::string_view cell = row.substr(row.rfind(',') + 1);
    if (cell.ends_with(" W")) cell.remove_suffix(2);
    if (lacks_decimals(cell)) ++whole;
    keeps_zeros = keeps_zeros ||
                  (cell.ends_with('0') && cell.size() > 3 && cell.rfind('.') == cell.size() - 3);
  }
  return keeps_zeros && 10 * whole <= count;
}

// Column names of scripts that call nvidia-smi with `noheader` and write a header of their own.

std::optional<std::size_t> numbering_column(const std::vector<std::string_view>& head) {
  for (const char* name : {"gpu_index", "gpu_idx", "gpu_id"})
    if (const auto place = column(head, name)) return place;
  return {};
}

/// A column such as `power_w`. It needs a column of GPUs beside it: wall meters use such names too.
std::optional<std::size_t> renamed_power(const std::vector<std::string_view>& head) {
  if (!column(head, "timestamp") || (!numbering_column(head) && !column(head, "gpu"))) return {};
  for (const char* name : {"gpu_power_w", "power_draw_w", "power_draw", "power_w", "power_watts"})
    if (const auto place = column(head, name)) return place;
  return {};
}

/// A column such as `gpu_id`. `gpu` may also be a model or a load, so the first of `rows` have to
/// repeat a cycle of different values in it.
std::optional<std::size_t> renamed_index(const std::vector<std::string_view>& head, Lines rows) {
  if (const auto place = numbering_column(head)) return place;
  const auto place = column(head, "gpu");
  if (!place) return {};
  constexpr std::size_t most_rows = 64;
  std::vector<std::string_view> cells, values;
  for (std::string_view row; values.size() < most_rows && rows.next(row);) {
    split(row, ',', cells);
    if (cells.size() == head.size() && cells[*place] != "gpu") values.push_back(cells[*place]);
  }
  const std::size_t cycle = std::set<std::string_view>(values.begin(), values.end()).size();
  if (cycle < 2 || values.size() < 2 * cycle) return {};
  const bool repeats =
      std::equal(values.begin() + std::ptrdiff_t(cycle), values.end(), values.begin());
  return repeats ? place : std::nullopt;
}

using base::Seconds;

constexpr std::size_t first_lines = 10'000;  // enough to see how many programs wrote them

struct GpuLine {
  Seconds at;
  std::size_t number;
  std::size_t readings_before;  ///< of the run
};

struct Gpu {
  int first_source;
  std::string title;
  std::int64_t shift = 0;                 ///< nanoseconds that the clock went back, all together
  std::optional<std::int64_t> last = {};  ///< when it was read last, shifted
  std::int64_t usual = 0;                 ///< nanoseconds between the two readings before
  std::int64_t passed = 0;                ///< the same, even if that was a pause
  std::vector<GpuLine> lines = {};
  double last_watts = 0;
  std::optional<Seconds> last_power = {};
  double joules = 0;  ///< the trapezoid over all its lines
  std::size_t readings = 0;
};

/// The places of those lines to which the energy draws no line from the one before.
std::vector<std::size_t> lines_after_pauses(const std::vector<GpuLine>& lines) {
  std::vector<std::size_t> places;
  if (lines.size() < 2) return places;
  std::vector<energy::Point> points;
  points.reserve(lines.size());
  for (const GpuLine& line : lines) points.push_back({line.at, 0});
  const std::vector<energy::Piece> pieces = energy::pieces_of_power(points, Seconds(0));
  for (std::size_t i = 1; i < lines.size(); ++i)
    if (lines[i].at > lines[i - 1].at &&
        !std::ranges::binary_search(pieces, lines[i].at, {},
                                    [](const energy::Piece& piece) { return piece.span.end; }))
      places.push_back(i);
  return places;
}

class NvidiaSmiReader {
 public:
  explicit NvidiaSmiReader(const Content& content) : content_(content), lines_(content.bytes) {
    file_.definition = {
        "nvidia-smi",
        "only power, no energy. The first column is what is usually computed from such a log: the "
        "trapezoid rule over all readings at their times in the log, however far apart they are",
        "ours shifts readings back by half the time over which the board averages (if the log "
        "names the GPU), extends the ends by as much, and leaves a gap where two readings are more "
        "than 5 s and ten usual intervals apart"};
  }

  /// `line`: the head; empty if the file has it.
  OldFile read(std::string_view line) {
    if (line.empty())
      while (lines_.next(line) && !is_nvidia_smi(line)) {
      }
    head(line);
    rows_ = lines_;
    ends_with_decimals_ = end_with_decimals(rows_);
    while (lines_.next(line)) row(line);
    if (gpus_.empty()) throw nothing_in(content_, "line", file_.bad);
    finish();
    return std::move(file_);
  }

 private:
  struct Kept {
    std::size_t column;
    const Role* role;
  };

  void head(std::string_view line) {
    head_line_ = line;
    split(line, ',', head_);
    for (std::string_view& cell : head_) cell = without_unit(cell);
    const auto time = column(head_, "timestamp");
    if (!time)
      throw base::Error(base::Fault::input,
                        fmt::format("{}, line {}: has no column 'timestamp': add it to the query",
                                    content_.path, lines_.number()));
    time_ = *time;
    for (const char* name :
         {"uuid", "gpu_uuid", "pci.bus_id", "gpu_bus_id", "index", "serial", "gpu_serial"})
      if (!key_) key_ = column(head_, name);
    for (const char* name : {"hostname", "host", "node", "nodename", "host_name", "node_name"})
      if (!host_) host_ = column(head_, name);
    index_ = column(head_, "index");
    if (!index_) index_ = renamed_index(head_, lines_);
    if (!key_) key_ = index_;
    name_ = column(head_, "name");
    if (!name_) name_ = column(head_, "gpu_name");
    driver_ = column(head_, "driver_version");
    for (const Role& role : roles)
      if (const auto place = column(head_, role.column)) kept_.push_back({*place, &role});
    if (const auto place = renamed_power(head_); place && !first_power())
      kept_.insert(kept_.begin(), Kept{*place, &roles[0]});
    if (!first_power())
      throw base::Error(base::Fault::input,
                        fmt::format("{}, line {}: has no column 'power.draw': add it to the query",
                                    content_.path, lines_.number()));
  }

  bool names_gpu(const std::vector<std::string_view>& cells) const {
    return key_ && !says_nothing(cells[*key_]);
  }

  /// Finds the GPU of each line that names none, for each node apart.
  void find_places() {
    std::map<std::string, std::pair<std::vector<UnnamedLine>, std::vector<std::size_t>>> logs;
    LogNodes nodes;
    std::vector<std::string_view> cells;
    for (std::string_view line; rows_.next(line);) {
      if (line == head_line_) nodes.head();
      split(line, ',', cells);
      const auto moment = cells.size() == head_.size() ? moment_of(cells[time_]) : std::nullopt;
      if (!moment) continue;
      const std::int64_t read = content_.in_utc(*moment);
      nodes.line(read, host_ ? cells[*host_] : "");
      if (read < 0 || names_gpu(cells)) continue;
      auto& [lines, numbers] = logs[std::string(nodes.key(""))];
      lines.push_back({read, number_in(cells[first_power()->column], roles[0]).value_or(0)});
      numbers.push_back(rows_.number());
    }
    places_.resize(rows_.number() + 1);
    for (const auto& [node, log] : logs) {
      const Rounds rounds = rounds_of(log.first);
      is_guess_ = is_guess_ || rounds.is_guess;
      for (std::size_t i = 0; i < log.second.size(); ++i) places_[log.second[i]] = rounds.places[i];
    }
  }

  /// What tells the GPU of this line from others: what the file says of it, else its place in its
  /// round.
  std::string_view gpu_key() {
    if (names_gpu(cells_)) return cells_[*key_];
    if (places_.empty()) find_places();
    place_text_ = std::to_string(places_[lines_.number()]);
    return place_text_;
  }

  void bad(std::string what) { file_.bad.push_back({lines_.number(), std::move(what)}); }

  void row(std::string_view line) {
    if (line == head_line_) return nodes_.head();
    split(line, ',', cells_);
    if (cells_.size() != head_.size()) return bad(wrong_count(cells_.size(), head_.size()));
    const auto moment = moment_of(cells_[time_]);
    if (!moment) return bad(fmt::format("'{}' is not a time", base::shown(cells_[time_])));
    const std::int64_t read = content_.in_utc(*moment);
    const std::string_view host = host_ ? cells_[*host_] : "";
    if (nodes_.line(read, host) && start_)
      note(store::Severity::warning, std::max(read, *start_),
           fmt::format("line {}: another log of the same time begins here; its GPUs are taken as "
                       "those of another node",
                       lines_.number()));
    Gpu& gpu = gpu_of(nodes_.key(gpu_key()));
    if (!is_near(gpu, read))
      return bad(
          fmt::format("'{}' is years away from the lines before", base::shown(cells_[time_])));
    const Seconds at = moment_on(gpu, read);
    gpu.lines.push_back({at, lines_.number(), run_.readings.size()});
    if (gpu.first_source == 0 && first_gpu_.size() < first_lines) first_gpu_.push_back(read);
    for (std::size_t i = 0; i < kept_.size(); ++i)
      keep(gpu, gpu.first_source + int(i), kept_[i], at);
  }

  std::string cell(std::optional<std::size_t> place) const {
    return place && !says_nothing(cells_[*place]) ? std::string(cells_[*place]) : "";
  }

  Gpu& gpu_of(std::string_view key) {
    if (latest_ && latest_->first == key) return latest_->second;
    auto found = gpus_.find(key);
    if (found == gpus_.end()) found = gpus_.emplace(std::string(key), described()).first;
    latest_ = &*found;
    return found->second;
  }

  /// The sources of the GPU of this line.
  Gpu described() {
    const std::string index = cell(index_), name = cell(name_), key = cell(key_);
    const LogNodes::Place place = nodes_.add(key.empty() ? "" : index);
    const std::string number = index.empty() ? std::to_string(place.before) : index;
    Gpu entry{.first_source = int(run_.sources.size()), .title = "GPU " + number};
    for (const Kept& kept : kept_) {
      const Role& role = *kept.role;
      store::Source source{
          {.device = entry.title,
           .device_kind = "gpu",
           .quantity = role.quantity,
           .unit = std::string(role.unit),
           .label = store::Label::measured,
           .covers = fmt::format("{}{} ({}), {} of nvidia-smi", entry.title,
                                 name.empty() ? "" : " " + name,
                                 key.empty() ? "which one is not told" : key, role.column)},
          int(run_.sources.size()),
          place.node};
      source.gpu = {.vendor = "nvidia", .model = name, .uuid = key.starts_with("GPU-") ? key : ""};
      if (role.quantity == store::Quantity::power) {
        source.resolution = 0.01;
        describe_power({name, cell(driver_)}, role.column, source);
      }
      run_.sources.push_back(std::move(source));
    }
    return entry;
  }

  /// A clock that jumps by years tells nothing, and sums of such jumps would not fit.
  bool is_near(const Gpu& gpu, std::int64_t nanoseconds) const {
    constexpr double ten_years = 3.2e17;
    constexpr double latest = 4e18;  // 2096
    const double own = double(nanoseconds), shifted = own + double(gpu.shift);
    const double start = start_ ? double(*start_) : own;
    return own >= 0 && shifted < latest && std::abs(own - start) < ten_years &&
           std::abs(shifted - start) < ten_years;
  }

  /// Seconds since the first line, by a clock that never goes back.
  Seconds moment_on(Gpu& gpu, std::int64_t nanoseconds) {
    if (!start_) start_ = nanoseconds;
    std::int64_t at = nanoseconds + gpu.shift;
    if (gpu.last && at < *gpu.last) {
      const std::int64_t back = *gpu.last - at;
      at = *gpu.last + gpu.usual;
      gpu.shift = at - nanoseconds;
      note(store::Severity::warning, at,
           fmt::format("{}: the clock went back by {:.3f} s at line {}; the time since the line "
                       "before is assumed to be {:.3f} s, as usual",
                       gpu.title, double(back) * 1e-9, lines_.number(), double(gpu.usual) * 1e-9));
    } else if (gpu.last && at > *gpu.last) {
      const std::int64_t passed = at - *gpu.last, before = std::exchange(gpu.passed, passed);
      gpu.usual = before > 0 && passed / 10 > before ? before : passed;
    }
    gpu.last = at;
    return seconds(at);
  }

  Seconds seconds(std::int64_t at) const { return Seconds(double(at - *start_) * 1e-9); }

  /// Marks as gaps those pauses that the energy leaves out. Later lines decide that too, because a
  /// long interval may be the first of a slower rate.
  void mark_pauses() {
    std::multimap<std::size_t, store::Reading> gaps;  // by the number of readings before them
    for (const auto& [key, gpu] : gpus_)
      for (const std::size_t i : lines_after_pauses(gpu.lines)) {
        const GpuLine &before = gpu.lines[i - 1], &line = gpu.lines[i];
        const Seconds pause = line.at - before.at;
        const std::string why =
            fmt::format("nothing was read for {:.3f} s before line {}, or the clock was set",
                        pause.count(), line.number);
        add_warning(run_, gpu.title + ": " + why, line.at);
        const Seconds due = std::min(i > 1 ? before.at - gpu.lines[i - 2].at : pause, pause / 2);
        for (int kept = 0; kept < std::ssize(kept_); ++kept)
          gaps.insert({line.readings_before,
                       {gpu.first_source + kept, before.at + due, {}, "late: " + why}});
      }
    if (gaps.empty()) return;
    auto gap = gaps.begin();
    for (std::size_t i = 0; store::Reading& reading : std::exchange(run_.readings, {})) {
      for (; gap != gaps.end() && gap->first == i; ++gap) run_.readings.push_back(gap->second);
      run_.readings.push_back(std::move(reading));
      ++i;
    }
  }

  void note(store::Severity severity, std::int64_t at, std::string text) {
    run_.notes.push_back({.seconds = seconds(at), .severity = severity, .text = std::move(text)});
  }

  void keep(Gpu& gpu, int source, const Kept& kept, Seconds at) {
    const std::string_view whole = cells_[kept.column];
    const auto number = number_in(whole, *kept.role);
    if (number && kept.column + 1 == cells_.size() && ends_with_decimals_ &&
        lacks_decimals(whole)) {
      const std::string why = fmt::format("'{}' seems to be cut off", base::shown(whole));
      bad(why);
      return add_gap(run_, source, at, "failed: " + why);
    }
    if (number && (*number >= 0 || kept.role->quantity == store::Quantity::temperature)) {
      add_value(run_, source, at, *number * kept.role->factor);
      if (&kept == first_power()) add_up(gpu, at, *number);
      return;
    }
    const bool told = says_nothing(whole);
    std::string why =
        told ? fmt::format("nvidia-smi says {}", whole.empty() ? "nothing" : whole)
             : fmt::format("'{}' is no number of {}", base::shown(whole), kept.role->column);
    if (!told) bad(why);
    add_gap(run_, source, at, "failed: " + why);
  }

  const Kept* first_power() const {
    for (const Kept& kept : kept_)
      if (kept.role->quantity == store::Quantity::power) return &kept;
    return nullptr;
  }

  static void add_up(Gpu& gpu, Seconds at, double watts) {
    if (gpu.last_power) gpu.joules += (watts + gpu.last_watts) / 2 * (at - *gpu.last_power).count();
    gpu.last_power = at;
    gpu.last_watts = watts;
    ++gpu.readings;
  }

  /// A GPU that is in the log no more, or has no power any more, while others go on.
  void tell_loss(const Gpu& gpu) {
    std::int64_t end = 0;
    for (const auto& [key, each] : gpus_) end = std::max(end, each.last.value_or(0));
    const Seconds since = gpu.last_power.value_or(Seconds(0)), whole = seconds(end);
    const Seconds usual(double(gpu.usual) * 1e-9);
    if (gpu.lines.size() < 2 || whole - since <= energy::longest_bridge(usual)) return;
    const std::string why =
        fmt::format("no power of it in the last {:.3f} s of the log", (whole - since).count());
    note(store::Severity::warning, end,
         fmt::format("{}: {}: the sum lacks its energy of that time", gpu.title, why));
    if (gpu.last && *gpu.last < end)
      for (std::size_t i = 0; i < kept_.size(); ++i)
        add_gap(run_, gpu.first_source + int(i), std::min(seconds(*gpu.last) + usual, whole),
                "failed: " + why);
  }

  /// A GPU that never tells its power would halve what an hour of the others took. One that does
  /// so once may come from a torn line.
  void count_devices() {
    std::string silent;
    std::size_t metered = 0;
    bool lacks_energy = false;
    for (const auto& [key, gpu] : gpus_)
      if (gpu.readings > 1) {
        ++metered;
      } else {
        silent += (silent.empty() ? "" : ", ") + gpu.title;
        lacks_energy = lacks_energy || gpu.lines.size() > 1;
      }
    set(run_, "devices", std::to_string(metered > 0 ? metered : gpus_.size()));
    if (metered == 0 || silent.empty()) return;
    const std::string text =
        fmt::format("no power of {} in this log, or only once: not counted as used", silent);
    if (lacks_energy)
      add_doubt(run_, "the energy may be too low: " + text);
    else
      note(store::Severity::warning, *start_, text);
  }

  /// `srun nvidia-smi -l 1 > log`: nothing says whether its tasks ran on one node or on several.
  void tell_writers() {
    if (key_ && (head_[*key_].ends_with("uuid") || head_[*key_].ends_with("serial"))) return;
    if (const std::size_t writers = host_ ? 1 : writers_of(first_gpu_); writers > 1)
      add_doubt(run_,
                fmt::format(
                    "{0} programs seem to have written this log at once; if they read "
                    "different GPUs, the energy is about {0} times as high: add uuid to the query",
                    writers));
  }

  void finish() {
    run_.name = content_.stem();
    run_.started_utc = utc_of(*start_);
    run_.nodes = nodes_.nodes();
    mark_pauses();
    tell_writers();
    count_devices();
    base::Joules sum;
    bool any = false;
    const auto power = std::size_t(first_power() - kept_.data());
    for (const auto& [key, gpu] : gpus_) {
      if (gpu.readings < 2) continue;
      any = true;
      sum += base::Joules{gpu.joules};
      run_.theirs.push_back(
          {.source = gpu.first_source + int(power), .energy = base::Joules{gpu.joules}});
    }
    if (any) run_.theirs.push_back({.energy = sum});
    for (const auto& [key, gpu] : gpus_) tell_loss(gpu);
    std::string passed_over;
    for (std::size_t i = 0; i < head_.size(); ++i)
      if (i != time_ && i != key_ && i != index_ && i != name_ && i != driver_ && i != host_ &&
          !std::ranges::contains(kept_, i, &Kept::column))
        passed_over += (passed_over.empty() ? "" : ", ") + std::string(head_[i]);
    if (!passed_over.empty())
      note(store::Severity::note, *start_, "ignored columns: " + passed_over);
    if (is_guess_)
      add_doubt(run_, fmt::format("{} GPU(s) are a guess, so the energy may be far off: no column "
                                  "says which GPU a line is from, and the times do not show it "
                                  "clearly; add index or uuid to the query",
                                  gpus_.size()));
    else if (!places_.empty())
      add_note(run_, fmt::format("no column says which GPU a line is from; by their times, the "
                                 "lines are taken as those of {} GPU(s)",
                                 gpus_.size()));
    file_.runs.push_back(std::move(run_));
  }

  const Content& content_;
  Lines lines_;
  Lines rows_{""};  ///< all below the head, for `find_places`
  OldFile file_;
  OldRun run_;
  std::string_view head_line_;
  std::vector<std::string_view> head_, cells_;
  std::size_t time_ = 0;
  std::optional<std::size_t> key_, index_, name_, driver_, host_;
  std::vector<Kept> kept_;
  std::map<std::string, Gpu, std::less<>> gpus_;
  std::pair<const std::string, Gpu>* latest_ = nullptr;
  std::optional<std::int64_t> start_;
  std::vector<std::uint8_t> places_;  ///< by the number of a line; empty while all name their GPU
  std::string place_text_;
  bool is_guess_ = false;
  bool ends_with_decimals_ = false;
  LogNodes nodes_;
  std::vector<std::int64_t> first_gpu_;  ///< when it was read, in nanoseconds
};

}  // namespace

bool is_nvidia_smi(std::string_view head) {
  Lines lines(head);
  std::string_view line;
  std::vector<std::string_view> cells;
  while (lines.next(line)) {
    if (line.contains("--query-gpu")) continue;  // the command, as a shell shows it
    split(line, ',', cells);
    if (renamed_power(cells)) return true;
    for (std::string_view cell : cells)
      if (without_unit(cell).starts_with("power.draw")) return true;
  }
  return false;
}

OldFile read_nvidia_smi(const Content& content) { return NvidiaSmiReader(content).read(""); }

OldFile read_nvidia_smi_as(const Content& content, std::string_view head) {
  return NvidiaSmiReader(content).read(head);
}

}  // namespace parajoule::importers
