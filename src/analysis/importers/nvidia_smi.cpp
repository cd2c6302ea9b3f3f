#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "analysis/importers/log_nodes.h"
#include "analysis/importers/nvidia_smi_columns.h"
#include "analysis/importers/old_run.h"
#include "analysis/importers/readers.h"
#include "analysis/importers/reading_sink.h"
#include "analysis/importers/repeated_lines.h"
#include "analysis/importers/rounds.h"
#include "analysis/importers/sensors.h"
#include "analysis/importers/writers.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/energy/pieces.h"
#include "metering/store/rows.h"

namespace parajoule::importers {
namespace nvidia_smi {
namespace {

using base::Seconds;

/// Pauses are found in batches of a GPU's lines. Whether a distance is one also depends on the four
/// lines on each side (energy/pieces.h), so batches overlap.
constexpr std::size_t lines_in_batch = 8192, neighbour_lines = 4;

/// Reads times, and parses their date only once a minute.
class MomentCache {
 public:
  std::optional<Moment> moment(std::string_view text) {
    constexpr std::size_t length = std::string_view("2025/11/30 10:11:").size();
    const bool has_seconds =
        text.size() == length + 2 || (text.size() > length + 2 && text[length + 2] == '.');
    const ShortDecimal seconds = has_seconds ? short_decimal(text.substr(length)) : ShortDecimal{};
    if (seconds.scale == 0 || seconds.digits >= 60 * seconds.scale) return moment_of(text);
    // Older processors take three times as long to divide numbers of 64 bits.
    const std::int64_t nanoseconds = seconds.digits * (1'000'000'000 / int(seconds.scale));
    if (text.substr(0, length) != minute_text_) {
      const auto parsed = moment_of(text);
      if (!parsed) return {};
      minute_text_ = text.substr(0, length);
      minute_start_ = parsed->nanoseconds - nanoseconds;
    }
    return Moment{.nanoseconds = minute_start_ + nanoseconds, .zoned = false};
  }

 private:
  std::string minute_text_;
  std::int64_t minute_start_ = 0;
};

struct GpuLine {
  Seconds at;
  std::size_t number;
};

struct Gpu;
using KeyedGpu = std::pair<const std::string, Gpu>;

struct Gpu {
  int first_source;
  std::string title;
  std::int64_t shift = 0;                 ///< nanoseconds that the clock went back, all together
  std::optional<std::int64_t> last = {};  ///< when it was read last, shifted
  std::int64_t usual = 0;                 ///< nanoseconds between the two readings before
  std::int64_t passed = 0;                ///< the same, even if that was a pause
  std::vector<GpuLine> lines = {};        ///< the latest batch
  std::size_t judged_lines = 0;           ///< those of the batch that were searched for pauses
  double last_watts = 0;
  std::optional<Seconds> last_power = {};
  double joules = 0;  ///< the trapezoid over all its lines
  std::size_t readings = 0;
  double limit = 0;                       ///< the highest so far, in watts
  std::optional<WriterWatch> watch = {};  ///< of a node's first GPU, if other nodes may look alike
  KeyedGpu* follower = nullptr;           ///< the GPU of the line after its latest one
};

/// The places of those lines to which the energy draws no line from the one before.
std::vector<std::size_t> lines_after_pauses(const std::vector<GpuLine>& lines) {
  std::vector<std::size_t> places;
  const auto may_be_pause = [shortest = energy::longest_bridge(Seconds(0)).count()](
                                const GpuLine& before, const GpuLine& line) {
    return (line.at - before.at).count() > shortest;
  };
  if (std::ranges::adjacent_find(lines, may_be_pause) == lines.end()) return places;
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

class LogReader {
 public:
  /// The lines are divided among the `writers`, each of which is a node.
  LogReader(const Content& content, Writers writers) : content_(content), writers_(writers) {
    file_.definition = {
        "nvidia-smi",
        "only power, no energy. The first column is what is usually computed from such a log: the "
        "trapezoid rule over all readings at their times in the log, however far apart they are",
        "ours shifts readings back by half the time over which the board averages (if the log "
        "names the GPU), extends the ends by as much, and leaves a gap where two readings are more "
        "than 5 s and ten usual intervals apart"};
  }

  OldFile read() {
    content_.each_part([&](const LogPart& part) { read_part(part); });
    if (gpus_.empty()) throw nothing_in(content_, "line", file_.bad);
    finish();
    return std::move(file_);
  }

  /// Returns the programs that seem to have written the lines of one GPU. Call it after `read`.
  Writers hidden_writers() {
    Writers most;
    // Without a sure number of GPUs, the pattern may come from the guess, which has its own doubt.
    for (auto& [key, gpu] : gpus_)
      if (gpu.watch && !is_guess_)
        most = std::ranges::max(gpu.watch->writers(), most, {}, &Writers::count);
    return most;
  }

  /// Returns the programs that may have taken turns evenly. Call it after `read`.
  std::size_t even_writers() const {
    std::size_t most = 1;
    for (const auto& [key, gpu] : gpus_)
      if (gpu.watch && !is_guess_) most = std::max(most, gpu.watch->even_writers());
    return most;
  }

  /// A clock is seldom set back, so a log that often goes back was sorted by something else.
  void require_order() const {
    constexpr std::size_t fewest_steps_back = 8, steps_forward_per_step_back = 3;
    if (steps_back_ >= fewest_steps_back &&
        steps_back_ * steps_forward_per_step_back > steps_forward_)
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: {} lines are earlier than their GPU's line before; sort the lines by "
                      "time, from the oldest",
                      content_.path, steps_back_));
  }

  /// Logs that follow each other cannot be divided as if their programs had taken turns.
  void require_no_step_back() const {
    if (steps_back_ > 0)
      throw base::Error(base::Fault::input,
                        fmt::format("{}: goes back in time, so --nodes cannot divide it; if the "
                                    "nodes' logs follow each other, give each its header again",
                                    content_.path));
  }

 private:
  void read_part(const LogPart& part) {
    lines_ = Lines(part.text);
    header_ = part.header;
    if (header_.empty())
      while (lines_.next(header_) && !is_nvidia_smi(header_)) {
      }
    rows_ = lines_;
    places_.clear();
    if (!columns_)
      columns_.emplace(header_, rows_, fmt::format("{}, line {}", content_.path, lines_.number()));
    for (std::string_view line; lines_.next(line);) {
      if (!part.own.contains(lines_.number())) continue;
      line_ = part.own.in_file(lines_.number());
      row(line);
    }
  }

  bool names_gpu(const std::vector<std::string_view>& cells) const {
    return columns_->key && !says_nothing(cells[*columns_->key]);
  }

  /// Finds the GPU of each line of the part that names none, for each node apart.
  void find_places() {
    std::map<std::string, std::pair<std::vector<UnnamedLine>, std::vector<std::size_t>>,
             std::less<>>
        logs;
    LogNodes nodes;
    std::vector<std::string_view> cells;
    std::int64_t read = 0;
    for (std::string_view line; rows_.next(line);) {
      if (line == header_) nodes.head();
      split(line, ',', cells);
      const auto moment =
          cells.size() == columns_->count ? moments_.moment(cells[columns_->time]) : std::nullopt;
      if (!moment) continue;
      read = content_.in_utc(*moment, read);
      nodes.line(read, columns_->host ? cells[*columns_->host] : "");
      if (read < 0 || names_gpu(cells)) continue;
      auto& [lines, numbers] = logs[std::string(nodes.key(""))];
      const double watts = number_in(cells[columns_->kept.front().place], "W");
      lines.push_back({read, std::isnan(watts) ? 0 : watts});
      numbers.push_back(rows_.number());
    }
    places_.resize(rows_.number() + 1);
    has_unnamed_gpus_ = true;
    for (const auto& [node, log] : logs) {
      const Rounds rounds = rounds_of(log.first);
      is_guess_ = is_guess_ || rounds.is_guess;
      for (std::size_t i = 0; i < log.second.size(); ++i) places_[log.second[i]] = rounds.places[i];
    }
  }

  /// What tells the GPU of this line from others: what the file says of it, else its place in its
  /// round.
  std::string_view gpu_key() {
    if (names_gpu(cells_)) return cells_[*columns_->key];
    if (places_.empty()) find_places();
    return {place_text_.begin(),
            std::to_chars(place_text_.begin(), place_text_.end(), places_[lines_.number()]).ptr};
  }

  void bad(std::string what) {
    content_.rows.leave_out(line_);
    if (file_.bad.size() < most_bad_lines) file_.bad.push_back({line_, std::move(what)});
  }

  /// The warnings about single lines are bounded, like the lines that could not be read.
  void warn_about_line(Seconds at, std::string text) {
    if (++line_warnings_ <= most_bad_lines) add_warning(run_, std::move(text), at);
  }

  /// The node's name in the line, or else one for the program that wrote it.
  std::string_view host_of(std::string_view key, std::int64_t read) {
    if (columns_->host) return cells_[*columns_->host];
    if (writers_.count == 1) return "";
    WriterTurns& turns = turns_.try_emplace(std::string(key), writers_).first->second;
    writer_name_ = "node " + std::to_string(turns.writer_at(read));
    return writer_name_;
  }

  [[gnu::hot]] void row(std::string_view line) {
    if (line == header_) {
      for (auto& [key, gpu] : gpus_)
        if (gpu.watch) gpu.watch->add_header();
      return nodes_.head();
    }
    split(line, ',', cells_);
    if (cells_.size() != columns_->count) return bad(wrong_count(cells_.size(), columns_->count));
    const std::string_view time = cells_[columns_->time];
    const auto moment = moments_.moment(time);
    if (!moment) return bad(fmt::format("'{}' is not a time", base::shown(time)));
    const std::int64_t read = previous_read_ = content_.in_utc(*moment, previous_read_);
    const std::string_view key = gpu_key();
    if (nodes_.line(read, host_of(key, read)) && start_)
      warn_about_line(seconds(std::max(read, *start_)),
                      fmt::format("line {}: another log of the same time begins here; its GPUs "
                                  "are taken as those of another node",
                                  line_));
    Gpu& gpu = gpu_of(nodes_.key(key));
    if (!is_near(gpu, read))
      return bad(fmt::format("'{}' is years away from the lines before", base::shown(time)));
    const Seconds at = moment_on(gpu, read);
    gpu.lines.push_back({at, line_});
    if (gpu.lines.size() == lines_in_batch) mark_pauses(gpu, lines_in_batch - neighbour_lines);
    if (gpu.watch) gpu.watch->add(read);
    keep_limit(gpu);
    const double watts_before = gpu.last_watts;
    for (std::size_t i = 0; i < columns_->kept.size(); ++i) keep(gpu, i, at);
    if (gpu.last_watts != watts_before) require_new_line(read, gpu.last_watts);
  }

  void require_new_line(std::int64_t read, double watts) {
    const std::string_view host = columns_->host ? cells_[*columns_->host] : "";
    if (const std::size_t earlier = repeated_lines_.add(line_, read, watts, host); earlier != 0)
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: the lines up to {} repeat those up to {}, so their energy would count "
                      "twice; remove the repeated stretch, or import the longest copy alone",
                      content_.path, line_, earlier));
  }

  std::string cell(std::optional<std::size_t> place) const {
    return place && !says_nothing(cells_[*place]) ? std::string(cells_[*place]) : "";
  }

  Gpu& gpu_of(std::string_view key) {
    // GPUs take turns, so the one that followed last time is tried first.
    KeyedGpu* found = latest_ ? latest_->second.follower : nullptr;
    if (!found || found->first != key) {
      auto entry = gpus_.find(key);
      if (entry == gpus_.end()) entry = gpus_.emplace(std::string(key), described()).first;
      found = &*entry;
      if (latest_) latest_->second.follower = found;
    }
    latest_ = found;
    return found->second;
  }

  /// The sources of the GPU of this line.
  Gpu described() {
    const std::string index = cell(columns_->index), name = cell(columns_->name);
    const std::string key = cell(columns_->key);
    const LogNodes::Place place = nodes_.add(key.empty() ? "" : index);
    const std::string number = index.empty() ? std::to_string(place.before) : index;
    Gpu entry{.first_source = int(run_.sources.size()), .title = "GPU " + number};
    if (place.before == 0 && !columns_->host && (key.empty() || !columns_->is_key_unique))
      entry.watch.emplace();
    for (const KeptColumn& kept : columns_->kept) {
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
      if (const double watts = number_in(cell(columns_->default_limit), "W"); watts > 0.0)
        source.gpu->default_limit = watts;
      if (role.quantity == store::Quantity::power) {
        source.resolution = 0.01;
        describe_power({name, cell(columns_->driver)}, role.column, source);
      }
      run_.sources.push_back(std::move(source));
    }
    return entry;
  }

  /// The limit shows which powers can be true. It may change, so the highest counts.
  void keep_limit(Gpu& gpu) {
    for (const std::size_t place : columns_->limits) {
      const double watts = number_in(cells_[place], "W");
      if (std::isnan(watts) || watts <= gpu.limit) continue;
      gpu.limit = watts;
      for (std::size_t i = 0; i < columns_->kept.size(); ++i)
        if (columns_->kept[i].role->quantity == store::Quantity::power)
          run_.sources[std::size_t(gpu.first_source) + i].limit = watts;
    }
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
    if (!start_) {
      start_ = nanoseconds;
      run_.started_utc = utc_of(nanoseconds);
    }
    std::int64_t at = nanoseconds + gpu.shift;
    if (gpu.last && at < *gpu.last) {
      const std::int64_t back = *gpu.last - at;
      at = *gpu.last + gpu.usual;
      gpu.shift = at - nanoseconds;
      ++steps_back_;
      warn_about_line(
          seconds(at),
          fmt::format("{}: the clock went back by {:.3f} s at line {}; the time since the line "
                      "before is assumed to be {:.3f} s, as usual",
                      gpu.title, double(back) * 1e-9, line_, double(gpu.usual) * 1e-9));
    } else if (gpu.last && at > *gpu.last) {
      ++steps_forward_;
      const std::int64_t passed = at - *gpu.last, before = std::exchange(gpu.passed, passed);
      gpu.usual = before > 0 && passed / 10 > before ? before : passed;
    }
    gpu.last = at;
    return seconds(at);
  }

  Seconds seconds(std::int64_t at) const { return Seconds(double(at - *start_) * 1e-9); }

  void add_gaps(const Gpu& gpu, Seconds at, const std::string& why) {
    for (int i = 0; i < std::ssize(columns_->kept); ++i)
      sink_.add_gap(gpu.first_source + i, at, why);
  }

  /// Marks as gaps those pauses before the line `end` of the batch that the energy leaves out.
  /// Later lines decide that too, because a long interval may be the first of a slower rate.
  void mark_pauses(Gpu& gpu, std::size_t end) {
    for (const std::size_t i : lines_after_pauses(gpu.lines)) {
      if (i < gpu.judged_lines || i >= end) continue;
      const GpuLine &before = gpu.lines[i - 1], &line = gpu.lines[i];
      const Seconds pause = line.at - before.at;
      const std::string why =
          fmt::format("nothing was read for {:.3f} s before line {}, or the clock was set",
                      pause.count(), line.number);
      warn_about_line(line.at, gpu.title + ": " + why);
      const Seconds due = std::min(i > 1 ? before.at - gpu.lines[i - 2].at : pause, pause / 2);
      add_gaps(gpu, before.at + due, "late: " + why);
    }
    gpu.judged_lines = std::min(end, neighbour_lines);
    gpu.lines.erase(gpu.lines.begin(), gpu.lines.begin() + std::ptrdiff_t(end - gpu.judged_lines));
  }

  /// The line counts as used unless the power that counts is damaged.
  void keep(Gpu& gpu, std::size_t kept, Seconds at) {
    const auto [place, role] = columns_->kept[kept];
    const int source = gpu.first_source + int(kept);
    const std::string_view whole = cells_[place];
    const double number = number_in(whole, role->theirs);
    const bool has_number = !std::isnan(number);
    const bool is_cut_off = has_number && place + 1 == cells_.size() &&
                            columns_->ends_with_decimals && lacks_decimals(whole);
    if (has_number && !is_cut_off &&
        (number >= 0 || role->quantity == store::Quantity::temperature)) {
      sink_.add_value(source, at, number * role->factor);
      if (kept == 0) add_up(gpu, at, number);
    } else if (says_nothing(whole)) {
      sink_.add_gap(source, at,
                    fmt::format("failed: nvidia-smi says {}", whole.empty() ? "nothing" : whole));
    } else {
      const std::string why =
          is_cut_off ? fmt::format("'{}' seems to be cut off", base::shown(whole))
                     : fmt::format("'{}' is no number of {}", base::shown(whole), role->column);
      bad(why);
      return sink_.add_gap(source, at, "failed: " + why);
    }
    if (kept == 0) content_.rows.use(line_);
  }

  static void add_up(Gpu& gpu, Seconds at, double watts) {
    if (gpu.last_power) gpu.joules += (watts + gpu.last_watts) / 2 * (at - *gpu.last_power).count();
    gpu.last_power = at;
    gpu.last_watts = watts;
    ++gpu.readings;
    if (gpu.watch) gpu.watch->add_power(watts);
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
    add_warning(run_, fmt::format("{}: {}: the sum lacks its energy of that time", gpu.title, why),
                whole);
    if (gpu.last && *gpu.last < end)
      add_gaps(gpu, std::min(seconds(*gpu.last) + usual, whole), "failed: " + why);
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
      add_warning(run_, text);
  }

  void add_theirs() {
    base::Joules sum;
    for (const auto& [key, gpu] : gpus_) {
      if (gpu.readings < 2) continue;
      sum += base::Joules{gpu.joules};
      run_.theirs.push_back({.source = gpu.first_source, .energy = base::Joules{gpu.joules}});
    }
    if (!run_.theirs.empty()) run_.theirs.push_back({.energy = sum});
  }

  void finish() {
    run_.name = content_.stem();
    run_.nodes = nodes_.nodes();
    for (auto& [key, gpu] : gpus_) mark_pauses(gpu, gpu.lines.size());
    if (line_warnings_ > most_bad_lines)
      add_warning(run_, fmt::format("{} more pauses and changes of the clock are not listed",
                                    line_warnings_ - most_bad_lines));
    count_devices();
    add_theirs();
    for (const auto& [key, gpu] : gpus_) tell_loss(gpu);
    if (!columns_->ignored.empty()) add_note(run_, "ignored columns: " + columns_->ignored);
    if (is_guess_)
      add_doubt(run_, fmt::format("{} GPU(s) are a guess, so the energy may be far off: no column "
                                  "says which GPU a line is from, and the times do not show it "
                                  "clearly; add index or uuid to the query",
                                  gpus_.size()));
    else if (has_unnamed_gpus_)
      add_note(run_, fmt::format("no column says which GPU a line is from; by their times, the "
                                 "lines are taken as those of {} GPU(s)",
                                 gpus_.size()));
    sink_.finish();
    file_.runs.push_back(std::move(run_));
  }

  const Content& content_;
  Writers writers_;
  OldFile file_;
  OldRun run_;
  ReadingSink sink_{content_, run_};
  std::optional<Columns> columns_;
  std::map<std::string, Gpu, std::less<>> gpus_;
  KeyedGpu* latest_ = nullptr;
  std::optional<std::int64_t> start_;
  std::int64_t previous_read_ = 0;
  std::size_t steps_back_ = 0, steps_forward_ = 0;  ///< in time, between the lines of a GPU
  LogNodes nodes_;
  std::map<std::string, WriterTurns> turns_;  ///< by the key of a GPU
  MomentCache moments_;
  RepeatedLines repeated_lines_;
  std::size_t line_warnings_ = 0;
  bool has_unnamed_gpus_ = false, is_guess_ = false;

  // These belong to the part and the line at hand.
  Lines lines_{""};
  Lines rows_{""};  ///< all below the header, for `find_places`
  std::string_view header_;
  std::vector<std::uint8_t> places_;  ///< by the number of a line; empty while all name their GPU
  std::size_t line_ = 0;              ///< its number in the file
  std::vector<std::string_view> cells_;
  std::array<char, 3> place_text_ = {};
  std::string writer_name_;
};

}  // namespace
}  // namespace nvidia_smi

OldFile read_nvidia_smi(const Content& content) {
  Writers writers;
  {
    nvidia_smi::LogReader reader(content, {});
    OldFile file = reader.read();
    writers = reader.hidden_writers();
    const bool tells_nodes =
        writers.count == 1 && (writers.period == 0 || file.runs.front().nodes.size() > 1);
    if (const std::size_t count = reader.even_writers();
        count > 1 && writers.count == 1 && !tells_nodes && !content.nodes)
      add_doubt(file.runs.front(),
                fmt::format("the energy may be too low: {0} programs seem to have written this log "
                            "in turns, and no column names their nodes: add --nodes {0} if each "
                            "read its own node, or --nodes 1 if not",
                            count));
    if (tells_nodes || content.nodes.value_or(writers.count) == 1) {
      reader.require_order();
      return file;
    }
    if (writers.count == 1 && reader.even_writers() == 1) reader.require_no_step_back();
  }
  const std::size_t nodes = content.nodes.value_or(0);
  // Programs that take turns evenly look like a single faster one, so only the user knows of them.
  if (writers.count == 1)
    writers = {.count = nodes, .period = writers.period * std::int64_t(nodes)};
  if (nodes != writers.count)
    throw base::Error(
        base::Fault::input,
        fmt::format("{0}: by its times, {1} programs wrote this log at once, and no column names "
                    "their nodes: add --nodes {1} if each read its own node, or --nodes 1 if all "
                    "read the same GPUs",
                    content.path, writers.count));
  OldFile file = nvidia_smi::LogReader(content, writers).read();
  add_note(file.runs.front(),
           fmt::format("the lines are divided among {} nodes by their times", writers.count));
  return file;
}

}  // namespace parajoule::importers
