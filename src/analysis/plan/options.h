#pragma once

// The options of `parajoule plan`.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include <CLI/App.hpp>

#include "analysis/plan/request.h"

namespace parajoule::plan {

struct Options {
  std::string file;
  std::vector<std::string> pilots;
  Request request;
  TariffOptions tariffs;
  std::string start;  ///< empty: now
  bool run_pilots = false;
  bool here = false;
  std::vector<std::string> methods;
  std::string pilot_time = "2min";
  int pilot_repeats = 1;
  bool json = false;
  std::size_t write = 0;  ///< a row of the table
  tables::Notation notation;
};

/// `options` must outlive the command.
void add_options(CLI::App& command, Options& options);

/// Adds the options that say how to read the tables of the command's `--price` and `--carbon`.
void add_table_options(CLI::App& command, TariffOptions& options);

/// The words behind `parajoule` by which a job makes the same pilot runs.
std::vector<std::string> pilot_words(const Options& options);

/// What `--price`, `--carbon` and `--start` say. Read before pilot runs are made: throws as
/// `Tariff::told` and `moment_in`.
class Costs {
 public:
  explicit Costs(const Options& options);

  /// What the run to take costs, and when to start it; empty without prices and emissions.
  std::string text(const Answer& answer) const;
  Starts starts(const Answer& answer) const;

 private:
  Moment earliest() const;

  std::optional<Tariff> price_;
  std::optional<Tariff> carbon_;
  std::optional<Moment> start_;  ///< none: now
};

}  // namespace parajoule::plan
