#include "metering/measure/joined_record.h"

#include <algorithm>
#include <list>
#include <map>
#include <set>

#include <fmt/format.h>
#include <sys/resource.h>

#include "base/error.h"
#include "metering/energy/condense.h"
#include "metering/energy/gpu_use.h"
#include "metering/measure/requeue.h"
#include "metering/measure/roll_call.h"
#include "metering/measure/series.h"
#include "metering/measure/sharing.h"
#include "metering/measure/spans.h"
#include "metering/saver/record.h"
#include "metering/store/amend.h"
#include "metering/store/contents.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "metering/store/settings.h"
#include "metering/store/source_settings.h"

namespace parajoule::measure {

namespace {

using base::Seconds;
using energy::Series;
using energy::Span;
using std::filesystem::path;

/// A part keeps settings of the whole run under this prefix.
constexpr std::string_view whole_prefix = "whole.";
constexpr std::string_view merged_parts_key = "merged_parts";

base::Error unmergeable(const std::filesystem::path& file, std::string_view why) {
  return {base::Fault::usage, fmt::format("'{}' {}", file.string(), why)};
}

bool same_source(const energy::Description& a, const energy::Description& b) {
  return a.device == b.device && a.quantity == b.quantity && a.label == b.label &&
         a.covers == b.covers;
}

const double* value_of(const energy::Row& row) { return std::get_if<double>(&row.reading); }

/// What a counter showed at a moment, on the line through the readings around it.
std::optional<double> value_at(const Series& series, Seconds at) {
  const energy::Row* before = nullptr;
  for (const energy::Row& row : series.rows) {
    const double* value = value_of(row);
    if (!value) continue;
    if (row.at >= at) {
      if (!before) return row.at == at ? std::optional(*value) : std::nullopt;
      const double part = (at - before->at) / (row.at - before->at);
      return *value_of(*before) + part * (*value - *value_of(*before));
    }
    before = &row;
  }
  return {};
}

void widen(std::optional<Span>& span, const std::optional<Span>& more) {
  if (!more) return;
  if (!span) span = *more;
  span->begin = std::min(span->begin, more->begin);
  span->end = std::max(span->end, more->end);
}

/// Returns the last value up to a moment, or 0 outside the readings.
double count_at(const Series& series, Seconds at) {
  const auto next = std::ranges::upper_bound(series.rows, at, {}, &energy::Row::at);
  if (next == series.rows.begin() || at > series.rows.back().at) return 0;
  const double* value = value_of(*std::prev(next));
  return value ? *value : 0;
}

/// A setting that says something of a part as such, or of a node, which gets another number.
bool of_part(const store::Setting& setting) {
  return setting.key == "process" || setting.key == "clock" || setting.key == "tasks" ||
         setting.key == "status" || setting.key == "nodes" || setting.key.starts_with("command.") ||
         setting.key.starts_with("idle.") || setting.key.starts_with("process.") ||
         setting.key.starts_with("told.") || setting.key.starts_with("update_period.") ||
         setting.key.starts_with("load.") || setting.key == roll_key ||
         store::is_source_setting(setting);
}

/// The record of one node, and how its rows become rows of the whole.
struct Part {
  struct SourcePlace {
    int source;
    Seconds after = Seconds::min();  ///< Another part has its readings until then.
    double offset = 0;               ///< Counters count from arbitrary starts.
    /// Two commands on one node have counted each other's processes on a GPU as foreign.
    std::vector<Series> adopted = {};
    double adopted_sign = 0;
  };

  explicit Part(const path& file) : record(file), settings(record.rows<store::Setting>()) {
    std::ranges::move(record.contents().settings_for_merging(), std::back_inserter(settings));
    facts = facts_of_part(record, settings);
    node = facts.machine;
    sources = store::with_source_settings(record.rows<store::Source>(), settings);
    extent = record.contents().extent();
  }

  std::optional<Span> shifted(std::optional<Span> span) const {
    if (span) span = {span->begin + shift, span->end + shift};
    return span;
  }

  /// Returns the series of `sources`, on the clock of the whole.
  std::vector<Series> series() const {
    auto overview = record.is_long() ? std::optional(record.contents().overview()) : std::nullopt;
    std::vector<Series> all =
        std::move(series_of(record, overview ? &*overview : nullptr)[node.node]);
    for (Series& one : all)
      for (energy::Row& row : one.rows) row.at += shift;
    return all;
  }

  const auto& known(const auto& numbers, int number) const {
    const auto found = numbers.find(number);
    if (found != numbers.end()) return found->second;
    throw base::Error(
        base::Fault::input,
        fmt::format(
            "'{}' is not a valid record: a row is of source or process {}, which it does not have",
            record.path().string(), number));
  }

  // These return whether the whole has the row.
  bool convert(store::Reading& row) const {
    const SourcePlace& to = known(source_places, row.source);
    row.source = to.source;
    row.seconds += shift;
    if (row.value) {
      *row.value += to.offset;
      for (const Series& partner : to.adopted)
        row.value = std::max(0.0, *row.value + to.adopted_sign * count_at(partner, row.seconds));
    }
    return row.seconds > to.after;
  }
  bool convert(store::Phase& row) const {
    row.rank = known(processes, row.rank);
    row.begin += shift;
    row.end += shift;
    return true;
  }
  bool convert(store::Step& row) const {
    row.rank = known(processes, row.rank);
    row.seconds += shift;
    if (without_samples.contains(row.rank)) row.samples = 0;
    return true;
  }
  bool convert(store::Epoch& row) const {
    row.seconds += shift;
    return true;
  }
  bool convert(store::Note& row) const {
    row.seconds += shift;
    return true;
  }

  store::Reader record;
  std::vector<store::Setting> settings;
  PartFacts facts;  ///< until the parts are lined up
  store::RowExtent extent;
  store::Node node;
  std::vector<store::Source> sources;
  Seconds shift{0};  ///< Its moments are so much later on the clock of the whole.
  int place = 0;     ///< of its node
  std::map<int, SourcePlace> source_places;
  std::map<int, int> processes;
  std::set<int> without_samples;  ///< by their numbers in the whole
};

/// An open part takes up to three files. It can still be read after a merge has removed it.
bool can_keep_open(std::size_t parts) {
  rlimit limit{};
  return parts <= most_nodes_in_detail && getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
         limit.rlim_cur >= 16 + 4 * parts;
}

std::set<int> processes_of(const Part& part, const std::vector<TrainingRank>& ranks) {
  std::set<int> numbers = numbers_in_ranges(store::find(part.settings, processes_key).value_or(""));
  for (const TrainingRank& rank : ranks) numbers.insert(rank.process);
  return numbers;
}

class JoinedRecord : public store::RecordContents {
 public:
  enum class BadParts : std::uint8_t { refused, left_out };

  /// A `given` lineup needs all of `files`.
  JoinedRecord(std::span<const path> files, BadParts bad_parts, std::optional<Lineup> given = {})
      : keeps_parts_open_(can_keep_open(files.size())) {
    std::vector<PartFacts> facts;
    for (const path& file : files) try {
        facts.push_back(std::move(parts_.emplace_back(file).facts));
        use(parts_.back());
      } catch (const base::Error& error) {
        const bool is_last_hope = parts_.empty() && &file == &files.back();
        if (bad_parts == BadParts::refused || error.fault == base::Fault::bug || is_last_hope)
          throw;
        warn(fmt::format("a node is left out: {}", error.what()));
      }
    const auto unreadable = int(files.size() - parts_.size());
    if (bad_parts == BadParts::left_out) leave_out_foreign_parts(facts);
    if (given) {
      lineup_ = *std::move(given);
      lineup_.run.command = parts_.front().record.run().command;
    } else {
      lineup_ = line_up(std::exchange(facts, {}));
      lineup_.expected_nodes = std::max(lineup_.expected_nodes, lineup_.nodes + unreadable);
    }
    for (const std::string& text : lineup_.warnings) warn(text);
    for (auto placement = lineup_.placements.begin(); Part& part : parts_) {
      part.place = placement->node;
      part.shift = placement++->shift;
    }
    parts_.sort([](const Part& a, const Part& b) { return a.shift < b.shift; });
    keep_one_earlier_run();
    std::vector<std::vector<Part*>> nodes(std::size_t(lineup_.nodes));
    for (Part& part : parts_) {
      nodes[std::size_t(part.place)].push_back(&part);
      add_settings_of(part);
    }
    for (const std::vector<Part*>& parts : nodes) add_node(parts);
    for (store::Setting& setting : store::source_settings(sources_)) set(std::move(setting));
    set("tasks", lineup_.tasks);
    set("nodes", lineup_.expected_nodes);
    set(std::string(merged_parts_key), parts_.size());
    if (lineup_.status) set("status", *lineup_.status);
    add_processes();
    for (Part& part : parts_) {
      part.settings = std::vector<store::Setting>();
      part.sources = std::vector<store::Source>();
    }
  }

  const store::Run& run() const override { return lineup_.run; }
  const SmallTables& small_tables() const override { return tables_; }
  store::RowExtent extent() const override { return extent_; }

  store::Standing standing() const override { return lineup_.standing; }

  std::vector<path> files() const override {
    std::vector<path> all;
    for (const Part& part : parts_) all.push_back(part.record.path());
    return all;
  }

  void add_chunks(std::int64_t size, store::Chunks<store::Reading>& chunks) const override {
    add_converted(size, chunks);
  }
  void add_chunks(std::int64_t size, store::Chunks<store::Phase>& chunks) const override {
    add_converted(size, chunks);
  }
  void add_chunks(std::int64_t size, store::Chunks<store::Step>& chunks) const override {
    add_converted(size, chunks);
  }
  void add_chunks(std::int64_t size, store::Chunks<store::Epoch>& chunks) const override {
    add_converted(size, chunks);
  }
  void add_chunks(std::int64_t size, store::Chunks<store::Note>& chunks) const override {
    add_converted(size, chunks);
    chunks.push_back({[this] { return warnings_; }});
  }

  std::int64_t row_count() const override {
    std::int64_t count = 0;
    for (const Part& part : parts_)
      count += std::min(part.record.contents().row_count(), INT64_MAX - count);
    return count;
  }

  store::Overview overview() const override {
    if (nodes_.size() < parts_.size()) return store::overview_of_rows(*this);
    store::Overview whole;
    for (const Part& part : parts_) {
      store::Overview own = use(part).contents().overview();
      const auto renumber = [&](int& source) {
        source = part.known(part.source_places, source).source;
      };
      for (const auto& [source, to] : part.source_places)
        for (energy::Row& row : (whole.series[to.source] = std::move(own.series[source])).rows)
          row.at += part.shift;
      for (auto& [process, sums] : own.processes) {
        sums.shift(part.shift);
        std::ranges::for_each(sums.sources, renumber);
        whole.processes[part.known(part.processes, process)] = std::move(sums);
      }
      for (store::RegionSums& region : own.regions) {
        region.node = part.place;
        std::ranges::for_each(region.energies, renumber, &store::RegionSums::Energy::source);
        whole.regions.push_back(std::move(region));
      }
      whole.bound_blocks();
    }
    return whole;
  }

 private:
  /// Returns the record of a part. Of many parts, only the one that was used last stays open.
  const store::Reader& use(const Part& part) const {
    if (!keeps_parts_open_ && open_part_ && open_part_ != &part)
      open_part_->record.contents().release();
    open_part_ = &part;
    return part.record;
  }

  void warn(std::string text) {
    warnings_.push_back(
        {.seconds = Seconds(0), .severity = store::Severity::warning, .text = std::move(text)});
  }

  void leave_out_foreign_parts(std::vector<PartFacts>& facts) {
    for (std::size_t place = 0; const std::string& why : foreign_parts(facts)) {
      if (why.empty()) {
        ++place;
        continue;
      }
      warn(why);
      const auto part = std::next(parts_.begin(), std::ptrdiff_t(place));
      if (open_part_ == &*part) open_part_ = nullptr;
      parts_.erase(part);
      facts.erase(facts.begin() + std::ptrdiff_t(place));
    }
  }

  /// Nodes that did not know of each other may have continued each other.
  void keep_one_earlier_run() {
    std::set<std::string_view> ids;
    for (const Part& part : parts_) ids.insert(part.record.run().id);
    for (bool has_one = false; Part& part : parts_) {
      const auto earlier = store::find(part.settings, continues_key);
      if (earlier && !ids.contains(*earlier) && !std::exchange(has_one, true)) continue;
      std::erase_if(part.settings, [](const store::Setting& setting) {
        return setting.key == continues_key || setting.key == continued_at_key;
      });
    }
  }

  template <class Row>
  void add_converted(std::int64_t size, store::Chunks<Row>& chunks) const {
    for (const Part& part : parts_)
      for (store::Chunk<Row>& chunk : part.record.contents().template chunks<Row>(size))
        chunks.push_back({[this, &part, read = std::move(chunk.rows)] {
                            use(part);
                            std::vector<Row> rows;
                            for (Row& row : read())
                              if (part.convert(row)) rows.push_back(std::move(row));
                            return rows;
                          },
                          chunk.begins_file});
  }

  void set(store::Setting setting) {
    const auto [place, is_new] = setting_places_.try_emplace(setting.key, settings_.size());
    (is_new ? settings_.emplace_back() : settings_[place->second]) = std::move(setting);
  }
  void set(std::string key, auto value, const char* origin = "merged") {
    set({std::move(key), fmt::to_string(value), origin});
  }

  /// Slurm tells each part the energy of the job so far, so the largest is that of the last part.
  void add_settings_of(const Part& part) {
    constexpr std::string_view so_far = "slurm.consumed_energy_joules";
    if (store::find(part.settings, saver::allowed_key))
      set(saver::shift_key + part.node.boot_id, part.shift.count());
    for (const store::Setting& setting : part.settings) {
      const bool is_more =
          setting.key == so_far && store::number_in<double>(part.settings, so_far) >
                                       store::number_in<double>(settings_, so_far);
      if (setting.key.starts_with(whole_prefix))
        set({setting.key.substr(whole_prefix.size()), setting.value, setting.origin});
      else if (is_more || !(of_part(setting) || setting.key == processes_key ||
                            setting_places_.contains(setting.key)))
        set(setting);
    }
  }

  int add_source(const Part& part, store::Source source) {
    source.source = int(sources_.size());
    source.node = part.place;
    return sources_.emplace_back(std::move(source)).source;
  }

  /// The parts before `partner` have counted its processes as foreign.
  static void adopt_processes(std::span<Part* const> earlier, const Series& partner) {
    if (partner.description.unit != energy::job_processes_unit) return;
    for (Part* part : earlier)
      for (const store::Source& source : part->sources) {
        const bool is_job = source.unit == energy::job_processes_unit;
        if (source.device != partner.description.device ||
            (!is_job && source.unit != energy::other_processes_unit))
          continue;
        Part::SourcePlace& place = part->source_places.at(source.source);
        place.adopted.push_back(partner);
        place.adopted_sign = is_job ? 1 : -1;
      }
  }

  /// A second meter goes on with a source where the readings of the first end.
  void add_shared_sources(std::span<Part* const> parts) {
    const auto first = std::ssize(sources_);
    std::map<int, energy::Point> ends;
    for (std::size_t number = 0; number < parts.size(); ++number) {
      Part& part = *parts[number];
      const auto known = std::ssize(sources_);
      use(part);
      for (auto source = part.sources.begin(); const Series& series : part.series()) {
        adopt_processes(parts.first(number), series);
        const auto same =
            std::find_if(sources_.begin() + first, sources_.begin() + known,
                         [&](const auto& other) { return same_source(other, *source); });
        Part::SourcePlace place{same == sources_.begin() + known ? add_source(part, *source)
                                                                 : same->source};
        if (const auto end = ends.find(place.source); end != ends.end()) {
          const auto [at, value] = end->second;
          const auto there =
              source->quantity == energy::Quantity::energy ? value_at(series, at) : value;
          place.after = there ? at : Seconds::max();
          place.offset = value - there.value_or(value);
        }
        if (const energy::Row* last = energy::last_value(series.rows);
            last && last->at > place.after)
          ends[place.source] = {last->at, *value_of(*last) + place.offset};
        part.source_places.emplace((source++)->source, place);
      }
    }
  }

  void add_node(std::span<Part* const> parts) {
    Part& first = *parts.front();
    nodes_.emplace_back(first.node).node = first.place;
    std::optional<Span> metered, command, idle;
    std::optional<double> cpu, load;
    for (const Part* part : parts) {
      const store::RowExtent& own = part->extent;
      const auto span = [&](std::string_view name) {
        return part->shifted(
            span_in(part->settings, name, part->node.node, own.readings.value_or(Span()).end));
      };
      const auto cpu_of = [&](const char* owner) {
        return store::number_in<double>(part->settings,
                                        fmt::format("{}.{}.cpu_seconds", owner, part->node.node));
      };
      widen(metered, part->shifted(own.readings));
      widen(command, span(command_span));
      if (!idle) idle = span(idle_span);
      if (const auto seconds = cpu_of("command")) cpu = cpu.value_or(0) + *seconds;
      load = std::max(load, cpu_of("load"));  // All saw the same load.
      extent_.last = std::max(extent_.last, own.last + part->shift);
    }
    widen(extent_.readings, metered);
    for (const auto& [name, span] : {std::pair(command_span, command), {idle_span, idle}})
      if (span)
        for (store::Setting& setting : settings_of(name, first.place, span->begin, span->end))
          set(std::move(setting));
    for (const auto& [owner, seconds] : {std::pair("command", cpu), {"load", load}})
      if (seconds) set(fmt::format("{}.{}.cpu_seconds", owner, first.place), *seconds, "found");
    if (parts.size() > 1) return add_shared_sources(parts);
    for (const store::Source& source : first.sources)
      first.source_places.emplace(source.source, Part::SourcePlace{add_source(first, source)});
  }

  /// A process keeps its number, unless an earlier part has that too.
  void add_processes() {
    std::vector<TrainingRank> all;
    std::set<int> taken;
    std::map<std::pair<int, int>, Seconds> first_steps;  // by node and rank
    for (Part& part : parts_) {
      std::vector<TrainingRank> ranks = training_ranks(part.settings);
      for (int number = 0; const int process : processes_of(part, ranks)) {
        number = std::max(number, std::min(process, 1 << 30));
        while (!taken.insert(number).second) ++number;
        part.processes[process] = number;
        set(fmt::format("process.{}.node", number), part.place);
      }
      for (TrainingRank& rank : ranks) {
        rank.process = part.processes.at(rank.process);
        rank.stepped = part.shifted(rank.stepped);
        if (rank.ended) *rank.ended += part.shift;
        all.push_back(rank);
        if (!rank.stepped) continue;
        const auto [known, is_new] =
            first_steps.try_emplace({part.place, rank.rank}, rank.stepped->begin);
        if (!is_new && std::chrono::abs(known->second - rank.stepped->begin) < Seconds(1e-7))
          throw unmergeable(
              part.record.path(),
              fmt::format("has the same steps of rank {} as another record; give each rank once",
                          rank.rank));
      }
    }
    count_across_nodes(std::move(all));
  }

  /// Ranks of different nodes may share their samples too.
  void count_across_nodes(std::vector<TrainingRank> ranks) {
    number_attempts(ranks);
    const Counted counted = count_once(ranks, per_step_in(settings_));
    std::set<std::string> told;
    for (Part& part : parts_) {
      for (const auto& [own, process] : part.processes)
        if (counted.without_samples.contains(process)) part.without_samples.insert(process);
      if (!counted.warnings.empty())
        use(part).each<store::Note>([&](const store::Note& note) { told.insert(note.text); });
    }
    for (const std::string& text : counted.warnings)
      if (told.insert(text).second) warn(text);
    for (const TrainingRank& rank : ranks) add_rank_settings(rank, "merged", settings_);
  }

  std::list<Part> parts_;
  bool keeps_parts_open_;
  mutable const Part* open_part_ = nullptr;
  Lineup lineup_;
  SmallTables tables_;
  std::vector<store::Setting>& settings_ = std::get<0>(tables_);
  std::vector<store::Node>& nodes_ = std::get<1>(tables_);
  std::vector<store::Source>& sources_ = std::get<2>(tables_);
  std::map<std::string, std::size_t> setting_places_;
  std::vector<store::Note> warnings_;
  store::RowExtent extent_;
};

/// Returns the parts beside a merged record if they are more than it was merged from; else none.
std::vector<path> parts_beyond(const store::Reader& record) {
  const auto merged = merged_parts_of(record);
  if (!merged) return {};
  const path& file = record.path();
  std::vector<path> parts =
      store::parts_in(file.has_parent_path() ? file.parent_path() : ".", record.run().id);
  if (parts.size() <= *merged) parts.clear();
  return parts;
}

}  // namespace

store::Reader join_records(std::span<const path> files, const path& folder) {
  auto joined = std::make_unique<JoinedRecord>(files, JoinedRecord::BadParts::refused);
  const store::Run run = joined->run();
  return {folder / store::file_name(run.started_utc, run.name, run.id), std::move(joined)};
}

store::Reader join_some(const path& record, std::span<const path> parts, Lineup lineup) {
  return {record, std::make_unique<JoinedRecord>(parts, JoinedRecord::BadParts::refused,
                                                 std::move(lineup))};
}

std::optional<std::size_t> merged_parts_of(const store::Reader& record) {
  if (record.run().kind != store::Kind::measure) return {};
  const auto settings =
      record.contents().peek_settings(std::array<std::string_view, 2>{merged_parts_key, "nodes"});
  if (!std::ranges::contains(settings, "merged", &store::Setting::origin)) return {};
  const auto parts = store::number_in<std::size_t>(settings, merged_parts_key);
  return parts ? parts : record.rows<store::Node>().size();
}

std::vector<path> parts_to_read(const path& record) {
  if (std::error_code unknown; !std::filesystem::exists(record, unknown))
    return store::parts_of(record);
  return parts_beyond(store::Reader(record));
}

store::Reader open_parts(const path& record, std::span<const path> parts) {
  return {record, std::make_unique<JoinedRecord>(parts, JoinedRecord::BadParts::left_out)};
}

store::Reader open_record(const path& file) {
  std::vector<path> parts = store::parts_of(file);
  if (parts.empty()) {
    store::Reader record(file);
    parts = parts_beyond(record);
    if (parts.empty()) return record;
  }
  return open_parts(file, parts);
}

void add_settings(const path& file, std::vector<store::Setting> settings, std::string run_sum) {
  store::Amendment amendment{.settings = std::move(settings), .run_sum = std::move(run_sum)};
  const std::vector<path> parts = parts_to_read(file);
  if (parts.empty()) return store::amend(file, amendment);
  for (store::Setting& setting : amendment.settings) setting.key.insert(0, whole_prefix);
  // The record of a node that died elsewhere never ends.
  const auto ended = std::ranges::find_if(parts, [](const path& part) {
    const store::Reader record(part);
    return !store::may_be_running(record.standing()) && !store::is_misnamed(part, record.run());
  });
  store::amend(ended == parts.end() ? parts.front() : *ended, amendment);
}

}  // namespace parajoule::measure
