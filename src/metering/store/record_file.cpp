// The contents of one file, as they were when they were first asked for.

#include <algorithm>
#include <cmath>
#include <map>
#include <span>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/store/amend.h"
#include "metering/store/contents.h"
#include "metering/store/insert.h"
#include "metering/store/open_record.h"
#include "metering/store/schema.h"
#include "metering/store/stored_words.h"
#include "metering/store/upgrade.h"

namespace parajoule::store {

namespace {

[[noreturn]] void refuse(const std::filesystem::path& file, std::string_view why) {
  throw base::Error(base::Fault::input, fmt::format("'{}' {}", file.string(), why));
}

// The columns of ours that `table` holds as plain stored values. A view, a virtual table or a
// computed column could make reading it run for ever.
bool has_columns(const Database& database, std::string_view table_name,
                 std::span<const char* const> columns) {
  Statement table(database,
                  "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = ? AND "
                  "rootpage > 0");
  table.bind(0, table_name);
  std::int64_t tables = 0;
  if (table.next()) table.read(0, tables);
  if (tables != 1) return false;
  Statement column(database, "SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0");
  column.bind(0, table_name);
  std::vector<std::string> names;
  while (column.next()) column.read(0, names.emplace_back());
  const auto is_there = [&](std::string_view name) { return std::ranges::contains(names, name); };
  return std::ranges::all_of(columns, is_there);
}

template <class Row>
bool has_table(const Database& database) {
  return has_columns(database, Table<Row>::name, Table<Row>::columns);
}

template <class... Rows>
struct Tables {
  static bool all_in(const Database& database) { return (has_table<Rows>(database) && ...); }
};

/// Returns the version of its format.
int require_record(const Database& database) {
  const std::filesystem::path& file = database.called();
  const std::int64_t found = database.whole("PRAGMA user_version");
  const bool has_run = has_table<Run>(database);
  if (has_run && found > version)
    refuse(file, fmt::format("is a record of version {} and this program reads versions up to {}: "
                             "use the parajoule that wrote it, or a later one",
                             found, version));
  if (std::error_code unknown; std::filesystem::file_size(file, unknown) == 0)
    refuse(file, "is not a record of a run: it is empty");
  if (!has_run || found < 1)
    refuse(file, "is not a record of a run: an SQLite file of another kind");
  if (!EachTable<Tables>::all_in(database))
    refuse(file, "is not a valid record: tables or columns are missing");
  return int(found);
}

/// Returns false after the last row.
template <class Row>
bool read_next(Statement& statement, Row& row) {
  if (!statement.next()) return false;
  int column = 0;
  std::apply([&](auto&... field) { (statement.read(column++, field), ...); },
             Table<Row>::fields(row));
  return true;
}

/// Topics of later releases are left out, so that their notes read as any other.
std::map<std::string, NoteFact> facts_by_text(const Database& database) {
  Statement statement(database,
                      fmt::format("SELECT {}, text FROM note_fact WHERE topic IN ('{}')",
                                  columns_of<NoteFact>(), fmt::join(words<Topic>, "','")));
  std::map<std::string, NoteFact> facts;
  for (NoteFact fact{}; read_next(statement, fact);) {
    std::string text;
    statement.read(int(Table<NoteFact>::columns.size()), text);
    facts.emplace(std::move(text), fact);
  }
  return facts;
}

/// The rows after one rowid, up to another.
struct Rowids {
  std::int64_t after = 0, last = INT64_MAX;
};

template <class Row>
std::vector<Row> rows_in(const Database& database, std::optional<Rowids> rowids = {}) {
  Statement statement(
      database, fmt::format("SELECT {} FROM {}{}", columns_of<Row>(), Table<Row>::name,
                            rowids ? fmt::format(" WHERE rowid > {} AND rowid <= {}", rowids->after,
                                                 rowids->last)
                                   : ""));
  std::vector<Row> rows;
  for (Row row{}; read_next(statement, row);) rows.push_back(row);
  return rows;
}

template <class Row>
struct TableState {
  std::int64_t summed = 0;     ///< The stored overview has the rows up to this rowid.
  std::int64_t settled = 0;    ///< The rows up to this rowid can be read later.
  std::vector<Row> open = {};  ///< The writer may still replace these.

  void find_end(const Database& database) {
    settled =
        database.whole(fmt::format("SELECT coalesce(max(rowid), 0) FROM {}", Table<Row>::name));
  }
  void read_open_rows(const Database& database, std::int64_t nodes) {
    constexpr std::int64_t most_open = 220'000;  // A writer that replaces rows has fewer.
    if (settled - summed > most_open * (1 + nodes / 4)) return;
    open = rows_in<Row>(database, Rowids{summed, std::exchange(settled, summed)});
  }
};

struct Snapshot {
  RecordContents::SmallTables small = {};
  TableState<Reading> readings = {};
  TableState<Phase> phases = {};
  TableState<Step> steps = {};
  TableState<Epoch> epochs = {};
  TableState<Note> notes = {};
  std::optional<RowExtent> summed = {};   ///< none without a stored overview
  std::optional<Overview> overview = {};  ///< as stored, if the writer may change it
};

Snapshot snapshot_of(const Database& database, bool is_written) {
  Snapshot now{.small = {in_our_words(rows_in<Setting>(database)), rows_in<Node>(database),
                         rows_in<Source>(database)}};
  [&](auto&... tables) { (tables.find_end(database), ...); }(now.readings, now.phases, now.steps,
                                                             now.epochs, now.notes);
  if (has_columns(database, "overview", std::array{"kind", "number", "data"})) {
    // The overview is out of date if somebody has deleted rows from the ends of the tables.
    const auto [readings, phases, steps, extent] = read_summed_rows(database);
    if (readings <= now.readings.settled && phases <= now.phases.settled &&
        steps <= now.steps.settled)
      std::tie(now.readings.summed, now.phases.summed, now.steps.summed, now.summed) =
          std::tie(readings, phases, steps, extent);
  }
  if (!is_written) return now;
  if (now.summed) now.overview = read_overview(database);
  [&](auto&... tables) {
    (tables.read_open_rows(database, std::ssize(std::get<std::vector<Node>>(now.small))), ...);
  }(now.readings, now.phases, now.steps);
  return now;
}

class RecordFile : public FileContents {
 public:
  RecordFile(const std::filesystem::path& file,
             const std::function<FileSystem(const std::filesystem::path&)>& on)
      : file_(file), record_(file, on) {
    record_.read([&](const Database& database) {
      version_ = require_record(database);
      const std::vector<Run> runs = rows_in<Run>(database);
      if (runs.size() != 1)
        refuse(file, fmt::format("is not a valid record: it contains {} runs", runs.size()));
      run_ = runs.front();
      status_ = database.text("SELECT value FROM setting WHERE key = 'status'");
      process_ = database.text("SELECT value FROM setting WHERE key = 'process'");
    });
    const Standing standing = RecordFile::standing();
    if (standing != Standing::unknown) record_.allow_checkpoint();
    if (!record_.recovering() || standing != Standing::killed) return;
    // Other machines take a file with a new time for one that is being written.
    const auto written = last_written(file);
    record_.clear_up();
    if (std::error_code failed; written) std::filesystem::last_write_time(file, *written, failed);
  }

  int format_version() const override { return version_; }
  const Run& run() const override { return run_; }
  std::vector<std::filesystem::path> files() const override { return {file_}; }
  const SmallTables& small_tables() const override { return snapshot().small; }

  Standing standing() const override { return standing_of(run_, status_, process_); }
  void release() const override { record_.release(); }

  std::vector<Setting> peek_settings(std::span<const std::string_view> keys) const override {
    std::vector<Setting> found;
    record_.read([&](const Database& database) {
      found.clear();
      Statement statement(
          database, fmt::format("SELECT {} FROM setting WHERE key = ?", columns_of<Setting>()));
      for (const std::string_view key : keys) {
        statement.bind(0, key);
        if (Setting row; read_next(statement, row)) found.push_back(std::move(row));
        statement.reset();
      }
    });
    return found;
  }

  void add_chunks(std::int64_t size, Chunks<Reading>& chunks) const override {
    add_chunks_after(0, snapshot().readings, size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Phase>& chunks) const override {
    add_chunks_after(0, snapshot().phases, size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Step>& chunks) const override {
    add_chunks_after(0, snapshot().steps, size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Epoch>& chunks) const override {
    add_chunks_after(0, snapshot().epochs, size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Note>& chunks) const override {
    add_chunks_after(0, snapshot().notes, size, chunks);
  }

  std::int64_t row_count() const override {
    const auto count = [](const auto& table) { return table.settled + std::ssize(table.open); };
    return count(snapshot().readings) + count(snapshot().phases) + count(snapshot().steps);
  }

  RowExtent extent() const override {
    const Snapshot& now = snapshot();
    RowExtent extent = now.summed.value_or(RowExtent());
    extent.add({now.readings.open, now.phases.open, now.steps.open});
    each_extreme(now.readings, "seconds", [&](base::Seconds at) { extent.add_reading(at); });
    const auto add = [&](base::Seconds at) { extent.last = std::max(extent.last, at); };
    each_extreme(now.phases, "end_seconds", add);
    each_extreme(now.steps, "seconds", add);
    each_extreme(now.epochs, "seconds", add);
    each_extreme(now.notes, "seconds", add);
    return extent;
  }

  Overview overview_for(const RecordContents& record) const override {
    const Snapshot& now = snapshot();
    Overview stored = now.overview.value_or(Overview());
    if (now.summed && !now.overview)
      record_.read([&](const Database& database) { stored = read_overview(database); });
    const auto unsummed = [&]<class Row>(const TableState<Row>& table) {
      Chunks<Row> chunks;
      add_chunks_after(table.summed, table, ChunksInOrder<Row>::chunk_size, chunks);
      return chunks;
    };
    return with_rows(record, std::move(stored),
                     {unsummed(now.readings), unsummed(now.phases), unsummed(now.steps)});
  }

 private:
  const Snapshot& snapshot() const {
    if (snapshot_) return *snapshot_;
    Snapshot now;
    record_.read([&](const Database& database) {
      now = snapshot_of(database, run_.state == State::running);
    });
    return snapshot_.emplace(std::move(now));
  }

  void add_facts(const Database& database, std::vector<Note>& notes) const {
    if (!facts_ && has_table<NoteFact>(database) &&
        has_columns(database, Table<NoteFact>::name, std::array{"text"}))
      facts_ = facts_by_text(database);
    if (!facts_) return;
    for (Note& note : notes)
      if (const auto found = facts_->find(note.text); found != facts_->end())
        note.fact = found->second;
  }

  /// Rowids may have any gaps, so the number of ranges has a limit.
  static void each_range(Rowids all, std::int64_t size, const auto& visit) {
    size = std::max(size, (all.last - all.after) >> 18);
    for (std::int64_t after = all.after; after < all.last; after += size)
      visit(Rowids{after, std::min(after + size, all.last)});
  }

  template <class Row>
  void add_chunks_after(std::int64_t after, const TableState<Row>& table, std::int64_t size,
                        Chunks<Row>& chunks) const {
    const std::size_t first = chunks.size();
    each_range({after, table.settled}, size, [&](Rowids rowids) {
      chunks.push_back({[this, rowids] {
        std::vector<Row> rows;
        record_.read([&](const Database& database) {
          rows = rows_in<Row>(database, rowids);
          if constexpr (std::is_same_v<Row, Note>) add_facts(database, rows);
        });
        return rows;
      }});
    });
    if (!table.open.empty()) chunks.push_back({[&table] { return table.open; }});
    if (chunks.size() > first) chunks[first].begins_file = true;
  }

  /// Visits the least and the greatest moment in each range of the rows that are neither summed nor
  /// open.
  template <class Row>
  void each_extreme(const TableState<Row>& table, const char* column, const auto& visit) const {
    each_range({table.summed, table.settled}, 100'000, [&](Rowids rowids) {
      std::array<double, 2> moments{};
      record_.read([&](const Database& database) {
        Statement statement(
            database,
            fmt::format("SELECT min({0}), max({0}) FROM {1} WHERE rowid > {2} AND rowid <= {3}",
                        column, Table<Row>::name, rowids.after, rowids.last));
        statement.next();
        statement.read(0, moments[0]);
        statement.read(1, moments[1]);
      });
      for (const double moment : moments)
        if (std::isfinite(moment)) visit(base::Seconds(moment));
    });
  }

  std::filesystem::path file_;
  mutable OpenRecord record_;
  int version_ = 0;
  Run run_;
  std::string status_, process_;
  mutable std::optional<Snapshot> snapshot_;
  mutable std::optional<std::map<std::string, NoteFact>> facts_;
};

}  // namespace

std::optional<Run> peek_run(const std::filesystem::path& file) try {
  if (std::error_code unknown; !std::filesystem::is_regular_file(file, unknown)) return {};
  const Database database(file, {.access = Database::Access::still});
  const std::vector<Run> runs =
      has_table<Run>(database) ? rows_in<Run>(database) : std::vector<Run>();
  return runs.size() == 1 ? std::optional(runs.front()) : std::nullopt;
} catch (const base::Error&) {
  return {};
}

std::optional<std::string> read_run_sum(const std::filesystem::path& file) try {
  if (std::error_code unknown; !std::filesystem::is_regular_file(file, unknown)) return {};
  const Database database(file, {.access = Database::Access::still});
  if (database.whole("PRAGMA user_version") > version ||
      !has_columns(database, "run_sum", std::array{"change_counter", "data"}))
    return {};
  Statement statement(database, "SELECT data FROM run_sum WHERE change_counter = ?");
  statement.bind(0, std::int64_t(database.change_counter()));
  return statement.next() ? std::optional<std::string>(statement.blob(0)) : std::nullopt;
} catch (const base::Error&) {
  return {};
}

std::optional<std::string> read_node_sum(const std::filesystem::path& file) {
  std::optional<std::string> data;
  OpenRecord(file, file_system).read([&](const Database& database) {
    data.reset();
    if (!has_columns(database, "node_sum", std::array{"data"})) return;
    if (Statement statement(database, "SELECT data FROM node_sum"); statement.next())
      data = statement.blob(0);
  });
  return data;
}

std::unique_ptr<RecordContents> open_record_file(
    const std::filesystem::path& file,
    const std::function<FileSystem(const std::filesystem::path&)>& on) {
  return upgraded(std::make_unique<RecordFile>(file, on));
}

}  // namespace parajoule::store
