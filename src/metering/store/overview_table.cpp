// Data is a sequence of little-endian doubles, in the order of the functions `members` below. A
// list or a text follows its length. That order is part of the record's format.

#include "metering/store/overview_table.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>

#include <fmt/format.h>

#include "metering/store/database.h"

namespace parajoule::store {

namespace {

using base::Seconds;

static_assert(std::endian::native == std::endian::little);

template <class Type, class Plain>
concept Is = std::same_as<std::remove_const_t<Type>, Plain>;

void members(auto& code, Is<base::Joules> auto& joules) { code(joules.value); }
void members(auto& code, Is<energy::Span> auto& span) { code(span.begin, span.end); }
void members(auto& code, Is<EnergyMark> auto& mark) { code(mark.at, mark.joules); }
void members(auto& code, Is<LongStep> auto& step) {
  code(step.begin, step.end, step.excess, step.place, step.phase, step.spent);
}
void members(auto& code, Is<energy::Series> auto& series) { code(series.condensed, series.rows); }

void members(auto& code, Is<energy::Condensed> auto& lost) {
  code(lost.peak.value, lost.scatter, lost.usual_distance, lost.gaps.missed_rounds);
  for (auto& count : lost.gaps.by_cause) code(count);
}

void members(auto& code, Is<SummedRows> auto& rows) {
  code(rows.readings, rows.phases, rows.steps, rows.extent.readings, rows.extent.last);
}

void members(auto& code, Is<StepBlock> auto& block) {
  code(block.steps, block.steps_with_samples, block.samples, block.sent_bytes, block.last_number,
       block.evaluations, block.checkpoints, block.end, block.waited, block.longest, block.phases);
}

void members(auto& code, Is<SampledStep> auto& step) {
  code(step.place, step.samples, step.whole, step.waited, step.data_wait, step.between_steps,
       step.paused);
}

void members(auto& code, Is<ProcessSums> auto& sums) {
  code(sums.sources, sums.phase_names, sums.settling_steps, sums.steps, sums.block_steps,
       sums.blocks, sums.unfinished, sums.sample, sums.has_phases, sums.begin, sums.end,
       sums.last_step, sums.last_checkpoint, sums.saved_steps, sums.usual_step, sums.longest_pause,
       sums.long_steps);
}

void members(auto& code, Is<RegionSums::Energy> auto& energy) {
  code(energy.source, energy.joules, energy.resolution, energy.covered);
}

void members(auto& code, Is<RegionSums> auto& region) {
  code(region.node, region.name, region.entered, region.time, region.until, region.energies);
}

/// A reading with this value is a gap, whose text follows.
constexpr double gap_mark = -1e30;

class Encoder {
 public:
  static std::string data_of(const auto& value) {
    Encoder encoder;
    encoder(value);
    return std::move(encoder.data_);
  }

  void operator()(const auto&... values) { (put(values), ...); }

 private:
  void put(double value) { data_.append(std::bit_cast<std::array<char, 8>>(value).data(), 8); }
  void put(Seconds value) { put(value.count()); }
  void put(const std::string& text) {
    put(text.size());
    data_ += text;
  }
  void put(const energy::Row& row) {
    const auto* gap = std::get_if<energy::Gap>(&row.reading);
    (*this)(row.at, gap ? gap_mark : std::get<double>(row.reading));
    if (gap) put(energy::written(*gap));
  }
  template <class Value>
  void put(const std::vector<Value>& values) {
    put(values.size());
    for (const Value& value : values) put(value);
  }
  template <class Value>
  void put(const std::optional<Value>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class Value>
  void put(const Value& value) {
    if constexpr (std::is_integral_v<Value>)
      put(double(value));
    else
      members(*this, value);
  }

  std::string data_;
};

[[noreturn]] void refuse_overview(const Database& database) {
  throw base::Error(base::Fault::input,
                    fmt::format("the overview in the record '{0}' is damaged; after `sqlite3 '{0}' "
                                "'DROP TABLE overview'` it is computed from the rows",
                                database.called().string()));
}

class Decoder {
 public:
  Decoder(const Database& database, std::string_view data) : database_(database), data_(data) {}

  void operator()(auto&... values) { (get(values), ...); }
  void require(bool holds) const {
    if (!holds) refuse_overview(database_);
  }

 private:
  template <class Value>
  Value next() {
    Value value{};
    get(value);
    return value;
  }
  void get(double& value) {
    require(data_.size() >= sizeof value);
    std::memcpy(&value, data_.data(), sizeof value);
    data_.remove_prefix(sizeof value);
    require(std::abs(value) <= -gap_mark);
  }
  void get(Seconds& value) {
    value = Seconds(next<double>());
    require(std::chrono::abs(value) <= OverviewFold::after_all_rows);
  }
  void get(std::string& text) {
    const auto size = next<std::size_t>();
    require(size <= data_.size());
    text = data_.substr(0, size);
    data_.remove_prefix(size);
  }
  void get(energy::Row& row) {
    get(row.at);
    if (const auto value = next<double>(); value != gap_mark)
      row.reading = value;
    else
      row.reading = energy::parse_gap(next<std::string>());
  }
  template <class Value>
  void get(std::vector<Value>& values) {
    const auto size = next<std::size_t>();
    require(size <= data_.size() / sizeof(double));
    values.resize(size);
    for (Value& value : values) get(value);
  }
  template <class Value>
  void get(std::optional<Value>& value) {
    if (next<bool>()) get(value.emplace());
  }
  template <class Value>
  void get(Value& value) {
    if constexpr (std::is_integral_v<Value>) {
      const auto number = next<double>();
      require(number >= 0 && number <= std::min(0x1p53, double(std::numeric_limits<Value>::max())));
      value = Value(number);
    } else {
      members(*this, value);
    }
  }

  const Database& database_;
  std::string_view data_;
};

bool is_consistent(const ProcessSums& sums) {
  double steps = 0;
  for (const StepBlock& block : sums.blocks) steps += double(block.steps);
  for (const LongStep& step : sums.long_steps)
    if (step.place >= sums.steps || step.phase >= sums.phase_names.size() ||
        step.spent.size() != 1 + sums.sources.size() || step.spent.front() <= 0)
      return false;
  const std::size_t sources = sums.has_phases ? sums.sources.size() : 0;
  return steps == double(sums.steps) && std::ranges::all_of(sums.blocks, &StepBlock::steps) &&
         sums.block_steps > 0 && sums.phase_names.size() > ProcessSums::short_wait &&
         sums.begin.joules.size() == sources && sums.end.joules.size() == sources;
}

}  // namespace

void RowExtent::add_reading(Seconds moment) {
  if (!readings) readings = {moment, moment};
  readings = {std::min(readings->begin, moment), std::max(readings->end, moment)};
  last = std::max(last, moment);
}

void RowExtent::add(const TimedRows& rows) {
  for (const Reading& row : rows.readings) add_reading(row.seconds);
  for (const Phase& row : rows.phases) last = std::max(last, row.end);
  for (const Step& row : rows.steps) last = std::max(last, row.seconds);
}

OverviewRows encode_overview(const Overview& overview, const SummedRows& summed) {
  OverviewRows rows = {{{"rows", 0}, Encoder::data_of(summed)}};
  for (const auto& [source, series] : overview.series)
    rows[{"source", source}] = Encoder::data_of(series);
  for (const auto& [process, sums] : overview.processes)
    rows[{"process", process}] = Encoder::data_of(sums);
  for (int place = 0; const RegionSums& region : overview.regions)
    rows[{"region", place++}] = Encoder::data_of(region);
  rows[{"count", 0}] = Encoder::data_of(rows.size() + 1);
  return rows;
}

void write_overview(const Database& database, const OverviewRows& rows) {
  database.run(
      "CREATE TABLE IF NOT EXISTS overview(kind TEXT NOT NULL, number INTEGER NOT NULL, "
      "data BLOB NOT NULL, PRIMARY KEY(kind, number))");
  Statement statement(database, "INSERT OR REPLACE INTO overview VALUES(?,?,?)");
  for (const auto& [key, data] : rows) {
    statement.bind(0, key.first);
    statement.bind(1, key.second);
    statement.bind_blob(2, data);
    statement.run();
  }
}

SummedRows read_summed_rows(const Database& database) {
  Statement statement(database, "SELECT data FROM overview WHERE kind = 'rows'");
  if (!statement.next()) refuse_overview(database);
  SummedRows summed;
  Decoder(database, statement.blob(0))(summed);
  return summed;
}

Overview read_overview(const Database& database) {
  Overview overview;
  Statement statement(database, "SELECT kind, number, data FROM overview ORDER BY kind, number");
  std::size_t count = 0, expected = 0;
  for (; statement.next(); ++count) {
    std::string kind;
    int number = 0;
    statement.read(0, kind);
    statement.read(1, number);
    Decoder decode(database, statement.blob(2));
    if (kind == "count") {
      decode(expected);
    } else if (kind == "source") {
      decode(overview.series[number]);
      decode.require(std::ranges::is_sorted(overview.series[number].rows, {}, &energy::Row::at));
    } else if (kind == "process") {
      decode(overview.processes[number]);
      decode.require(is_consistent(overview.processes[number]));
    } else if (kind == "region") {
      decode(overview.regions.emplace_back());
    }
  }
  if (count != expected) refuse_overview(database);
  return overview;
}

}  // namespace parajoule::store
