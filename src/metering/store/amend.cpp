#include "metering/store/amend.h"

#include <span>

#include <fmt/format.h>

#include "base/error.h"
#include "metering/store/database.h"
#include "metering/store/insert.h"
#include "metering/store/reader.h"

namespace parajoule::store {
namespace {

template <class Row>
void insert_all(const Database& database, const std::vector<Row>& rows) {
  insert<Row>(database, std::span<const Row>(rows));
}

/// SQLite counts every transaction in the file's header, so a reader sees whether another has
/// followed this one. With a write-ahead log it does not count, so such a record gets no sum.
void write_run_sum(const Database& database, std::string_view data) {
  if (data.empty() || database.text("PRAGMA journal_mode") == "wal") return;
  const std::uint32_t counter_after_commit = database.change_counter() + 1;
  database.run(
      "CREATE TABLE IF NOT EXISTS run_sum(change_counter INTEGER NOT NULL, data BLOB NOT NULL); "
      "DELETE FROM run_sum");
  Statement statement(database, "INSERT INTO run_sum VALUES(?, ?)");
  statement.bind(0, std::int64_t(counter_after_commit));
  statement.bind_blob(1, data);
  statement.run();
}

}  // namespace

void amend(const std::filesystem::path& file, const Amendment& amendment) {
  const Standing standing = Reader(file).standing();  // clears up what a killed writer left
  if (standing == Standing::running || standing == Standing::unknown)
    throw base::Error(
        base::Fault::usage,
        fmt::format("'{}' is the record of a run that has not ended yet; wait for its end",
                    file.string()));
  const Database database(file, {.access = Database::Access::write});
  try {
    database.run("PRAGMA foreign_keys = ON; BEGIN IMMEDIATE");
    insert_all(database, amendment.settings);
    insert_all(database, amendment.sources);
    insert_all(database, amendment.readings);
    insert_all(database, amendment.notes);
    if (!amendment.readings.empty()) database.run("DROP TABLE IF EXISTS node_sum");
    write_run_sum(database, amendment.run_sum);
    database.run("COMMIT");
  } catch (...) {
    database.roll_back();
    throw;
  }
}

}  // namespace parajoule::store
