#pragma once

// Rows into their table.

#include <span>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/secrets.h"
#include "metering/store/database.h"
#include "metering/store/stored_words.h"
#include "metering/store/tables.h"

namespace parajoule::store {

/// Column names as SQL wants them, with commas between: one of ours is one of its words.
template <class Row>
std::string columns_of() {
  return fmt::format("\"{}\"", fmt::join(Table<Row>::columns, "\",\""));
}

template <class Row>
void run_with_row(Statement& statement, const Row& row) {
  int place = 0;
  std::apply([&](const auto&... field) { (statement.bind(place++, field), ...); },
             Table<Row>::fields(row));
  statement.run();
}

inline void insert_fact(const Database& database, const NoteFact& fact, const std::string& text) {
  Statement statement(database,
                      fmt::format("INSERT OR IGNORE INTO note_fact({}, text) VALUES(?,?,?,?,?)",
                                  columns_of<NoteFact>()));
  statement.bind(int(Table<NoteFact>::columns.size()), text);
  run_with_row(statement, fact);
}

/// The row without secrets in those fields that may quote a command line.
template <class Row>
Row masked(Row row) {
  const auto mask = [](std::string& text) { text = base::without_secrets(text); };
  if constexpr (std::is_same_v<Row, Run>) {
    mask(row.name);
    mask(row.command);
  }
  if constexpr (std::is_same_v<Row, Setting>) mask(row.value);
  if constexpr (std::is_same_v<Row, Note>) mask(row.text);
  return row;
}

/// Adds `rows`, `masked`, at the end of their table. A setting that is there already is replaced.
template <class Row>
void insert(const Database& database, std::span<const Row> rows) {
  if (rows.empty()) return;
  constexpr std::size_t count = Table<Row>::columns.size();
  std::string places = "?";
  for (std::size_t column = 1; column < count; ++column) places += ",?";
  Statement statement(database, fmt::format("INSERT {}INTO {}({}) VALUES({})",
                                            std::is_same_v<Row, Setting> ? "OR REPLACE " : "",
                                            Table<Row>::name, columns_of<Row>(), places));
  if constexpr (std::is_same_v<Row, Setting>) {
    for (const Setting& row : in_stored_words(rows)) run_with_row(statement, masked(row));
  } else {
    for (const Row& given : rows) {
      const Row row = masked(given);
      run_with_row(statement, row);
      if constexpr (std::is_same_v<Row, Note>)
        if (row.fact) insert_fact(database, *row.fact, row.text);
    }
  }
}

}  // namespace parajoule::store
