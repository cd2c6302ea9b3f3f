#include "metering/store/reader.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstring>
#include <fstream>
#include <map>
#include <span>

#include <fmt/format.h>
#include <sqlite3.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/store/database.h"
#include "metering/store/file_name.h"
#include "metering/store/insert.h"
#include "metering/store/notes.h"
#include "metering/store/process.h"
#include "metering/store/schema.h"

namespace parajoule::store {

// The ways to a record's content: as it lies there, recovered, or in a copy.

/// A record that can be read, and the folder of its copy if it had to be copied. The copy is
/// removed with it.
class OpenRecord {
 public:
  /// Throws as `Reader` does.
  OpenRecord(const std::filesystem::path& file,
             const std::function<FileSystem(const std::filesystem::path&)>& on);

  const Database& database() const { return *database_; }
  /// Whether the file itself is open for writing, because a writer left something to clear away.
  bool recovering() const { return recovering_; }

 private:
  void open(const std::filesystem::path& file, Database::Access access,
            const std::filesystem::path& called);
  void open_copy(const std::filesystem::path& file);

  /// A folder that is gone with its owner; usually there is none.
  struct Folder {
    std::filesystem::path path = {};
    Folder() = default;
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;
    ~Folder();
  };

  Folder copy_;  ///< outlives the database in it
  std::unique_ptr<Database> database_;
  bool recovering_ = false;
};

namespace {

using std::filesystem::path;

path beside(const path& file, const char* suffix) {
  path name = file;
  return name += suffix;
}

bool holds_something(const path& file) {
  std::error_code absent;
  return std::filesystem::file_size(file, absent) > 0 && !absent;
}

// Bytes 18 and 19 of an SQLite file are 2 while it is used with a write-ahead log
// (sqlite.org/fileformat2.html, 1.3).
bool uses_log(const path& file) {
  char header[20] = {};
  std::ifstream(file, std::ios::binary).read(header, sizeof header);
  return header[18] == 2 || header[19] == 2;
}

bool left_open(const path& file) {
  return uses_log(file) || holds_something(beside(file, "-wal")) ||
         holds_something(beside(file, "-journal"));
}

bool may_change(const path& file) {
  return access(file.c_str(), W_OK) == 0 && access(file.parent_path().c_str(), W_OK) == 0;
}

// What a folder or disk that takes nothing more answers; a copy elsewhere may still be read.
bool stands_in_the_way(int code) {
  return code == SQLITE_CANTOPEN || code == SQLITE_READONLY || code == SQLITE_PERM ||
         code == SQLITE_FULL || code == SQLITE_IOERR;
}

void require_file(const path& file, const path& called) {
  std::error_code failed;
  const auto status = std::filesystem::status(file, failed);
  if (status.type() == std::filesystem::file_type::not_found)
    throw base::Error(base::Fault::input, fmt::format("there is no record '{}'", called.string()));
  if (status.type() != std::filesystem::file_type::regular)
    throw base::Error(
        base::Fault::input,
        fmt::format("'{}' is not a record of a run: it is not a regular file", called.string()));
}

}  // namespace

OpenRecord::OpenRecord(const path& given, const std::function<FileSystem(const path&)>& on) {
  const path file = std::filesystem::absolute(given);
  require_file(file, given);
  const bool left = left_open(file);
  // On other file systems a writer that lives may look like one that died, and recovering the file
  // under it would destroy it.
  const bool here = left && may_change(file) && on(file.parent_path()).shared_memory;
  try {
    open(file, here ? Database::Access::write : Database::Access::read, given);
    recovering_ = here;
  } catch (const DatabaseError& error) {
    if (!stands_in_the_way(error.code)) throw;
    if (left)
      open_copy(file);
    else
      open(file, Database::Access::still, given);
  }
}

OpenRecord::Folder::~Folder() {
  std::error_code nothing;
  if (!path.empty()) std::filesystem::remove_all(path, nothing);
}

void OpenRecord::open(const path& file, Database::Access access, const path& called) {
  database_ =
      std::make_unique<Database>(file, Database::Options{.access = access, .called = called});
  database_->whole("SELECT count(*) FROM sqlite_master");  // SQLite looks at the file only now
}

void OpenRecord::open_copy(const path& file) {
  database_.reset();
  std::string folder = temporary_folder() / "parajoule-record-XXXXXX";
  if (!mkdtemp(folder.data()))
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot make a folder '{}' to recover the record in: {}", folder,
                                  strerror(errno)));
  copy_.path = folder;
  const path copy = copy_.path / "record.db";
  try {
    std::filesystem::copy_file(file, copy);
    for (const char* suffix : {"-wal", "-journal"})
      if (holds_something(beside(file, suffix)))
        std::filesystem::copy_file(beside(file, suffix), beside(copy, suffix));
  } catch (const std::filesystem::filesystem_error& error) {
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot copy the record '{}' to recover it in '{}': {}",
                                  file.string(), folder, error.code().message()));
  }
  std::filesystem::permissions(copy, std::filesystem::perms::owner_write,
                               std::filesystem::perm_options::add);
  open(copy, Database::Access::write, file);
}

namespace {

[[noreturn]] void refuse(const std::filesystem::path& file, std::string_view why) {
  throw base::Error(base::Fault::input, fmt::format("'{}' {}", file.string(), why));
}

// The columns of ours that `table` holds as plain stored values. A view, a virtual table or a
// computed column could make reading it run for ever.
template <class Row>
bool has_table(const Database& database,
               std::initializer_list<std::string_view> further_columns = {}) {
  Statement table(database,
                  "SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = ? AND "
                  "rootpage > 0");
  table.bind(0, Table<Row>::name);
  std::int64_t tables = 0;
  if (table.next()) table.read(0, tables);
  if (tables != 1) return false;
  Statement column(database, "SELECT name FROM pragma_table_xinfo(?) WHERE hidden = 0");
  column.bind(0, Table<Row>::name);
  std::vector<std::string> names;
  while (column.next()) column.read(0, names.emplace_back());
  const auto is_there = [&](std::string_view name) {
    return std::ranges::find(names, name) != names.end();
  };
  return std::ranges::all_of(Table<Row>::columns, is_there) &&
         std::ranges::all_of(further_columns, is_there);
}

template <class... Rows>
struct Tables {
  static bool all_in(const Database& database) { return (has_table<Rows>(database) && ...); }
};

void require_record(const Database& database) {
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

void each_note(const Database& database, const std::function<void(const Note&)>& visit) {
  Statement notes(database, fmt::format("SELECT {} FROM note", columns_of<Note>()));
  const bool has_facts = has_table<NoteFact>(database, {"text"});
  std::optional<std::map<std::string, NoteFact>> facts;
  for (Note note{}; read_next(notes, note); note = {}) {
    // The facts are read while `notes` is open, so that both are of one moment in a running job.
    if (has_facts && !facts) facts = facts_by_text(database);
    if (!facts)
      note.fact = fact_of_earlier_note(note);
    else if (const auto found = facts->find(note.text); found != facts->end())
      note.fact = found->second;
    visit(note);
  }
}

}  // namespace

Reader::Reader(const std::filesystem::path& file,
               const std::function<FileSystem(const std::filesystem::path&)>& on)
    : path_(file), record_(std::make_unique<OpenRecord>(file, on)) {
  require_record(record_->database());
  const std::vector<Run> runs = rows<Run>();
  if (runs.size() != 1)
    refuse(file, fmt::format("is not a valid record: it contains {} runs", runs.size()));
  run_ = runs.front();
  if (record_->recovering() && standing() == Standing::killed) clear_up();
}

Reader::Reader(Reader&& other) noexcept = default;
Reader::~Reader() = default;

// What the killed writer could not do: leave a file that stands alone.
void Reader::clear_up() const {
  try {
    record_->database().text("PRAGMA journal_mode = DELETE");
  } catch (const DatabaseError&) {
    // Another reader is at it, or the disk is full: the record can be read all the same.
  }
}

template <class Row>
void Reader::each(const std::function<void(const Row&)>& visit) const {
  if constexpr (std::is_same_v<Row, Note>) {
    each_note(record_->database(), visit);
  } else {
    Statement statement(record_->database(),
                        fmt::format("SELECT {} FROM {}", columns_of<Row>(), Table<Row>::name));
    for (Row row{}; read_next(statement, row);) visit(row);
  }
}

template <class Row>
std::vector<Row> Reader::rows() const {
  std::vector<Row> all;
  each<Row>([&](const Row& row) { all.push_back(row); });
  return all;
}

std::optional<std::string> Reader::setting(std::string_view key) const {
  Statement statement(record_->database(), "SELECT value FROM setting WHERE key = ?");
  statement.bind(0, key);
  if (!statement.next()) return {};
  std::string value;
  statement.read(0, value);
  return value;
}

Standing Reader::standing() const {
  if (run_.kind == Kind::measure && run_.state == State::done &&
      setting("status").value_or("0") != "0")
    return Standing::failed;  // the record is complete, but its command failed
  if (run_.state != State::running) return Standing(int(run_.state));
  switch (life_of(setting("process").value_or(""))) {
    case Life::alive:
      return Standing::running;
    case Life::gone:
      return Standing::killed;
    case Life::elsewhere:
      return Standing::unknown;
  }
  return Standing::unknown;
}

base::Seconds Reader::last_seconds() const {
  double last = 0;
  Statement statement(record_->database(),
                      "SELECT max(seconds) FROM reading UNION ALL SELECT max(seconds) FROM step "
                      "UNION ALL SELECT max(seconds) FROM epoch UNION ALL SELECT max(seconds) FROM "
                      "note UNION ALL SELECT max(end_seconds) FROM phase");
  while (statement.next()) {
    double seconds = 0;
    statement.read(0, seconds);
    if (std::isfinite(seconds)) last = std::max(last, seconds);
  }
  return base::Seconds(last);
}

// Not by `each`: to pass ten million readings through it takes seconds.
std::pair<base::Seconds, base::Seconds> Reader::metered() const {
  Statement statement(record_->database(), "SELECT min(seconds), max(seconds) FROM reading");
  statement.next();
  double first = 0, last = 0;
  statement.read(0, first);
  statement.read(1, last);
  if (!std::isfinite(last - first)) return {base::Seconds(0), last_seconds()};
  return {base::Seconds(first), base::Seconds(last)};
}

template void Reader::each(const std::function<void(const Run&)>&) const;
template void Reader::each(const std::function<void(const Setting&)>&) const;
template void Reader::each(const std::function<void(const Node&)>&) const;
template void Reader::each(const std::function<void(const Source&)>&) const;
template void Reader::each(const std::function<void(const Reading&)>&) const;
template void Reader::each(const std::function<void(const Phase&)>&) const;
template void Reader::each(const std::function<void(const Step&)>&) const;
template void Reader::each(const std::function<void(const Epoch&)>&) const;
template void Reader::each(const std::function<void(const Note&)>&) const;
template std::vector<Run> Reader::rows() const;
template std::vector<Setting> Reader::rows() const;
template std::vector<Node> Reader::rows() const;
template std::vector<Source> Reader::rows() const;
template std::vector<Reading> Reader::rows() const;
template std::vector<Phase> Reader::rows() const;
template std::vector<Step> Reader::rows() const;
template std::vector<Epoch> Reader::rows() const;
template std::vector<Note> Reader::rows() const;

std::string_view word_for(Standing standing) {
  switch (standing) {
    case Standing::running:
      return "running";
    case Standing::done:
      return "done";
    case Standing::stopped:
      return "stopped";
    case Standing::failed:
      return "failed";
    case Standing::killed:
      return "killed";
    case Standing::unknown:
      break;
  }
  return "running?";
}

}  // namespace parajoule::store
