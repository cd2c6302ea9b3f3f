#pragma once

// The outputs of `parajoule measure`: its summary, and the files that its options ask for.

#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "analysis/run/run.h"
#include "analysis/show/summary/measure_text.h"

namespace parajoule::cli {

struct MeasureArguments;

/// What the exporters are given when the command has ended.
struct Measured {
  run::Run run;
  std::string show_again;  ///< the command that prints all details
};

/// An option that names a file, and the function that writes it or throws Error.
struct Exporter {
  const char* option;
  void (*write)(const std::string& file, const Measured& measured);
  const char* help;
  bool replaces_summary = false;
  bool needs_all_ranks = false;  ///< A sample of many nodes is not enough.
};

/// In the order in which the help lists them and their files are written.
std::span<const Exporter> exporters();

/// Tells what the record of a command says, in all the ways that were asked for. Of several
/// nodes, only the last one tells. Returns what could not be written, a line each that names the
/// file, or where the other nodes' summary is.
std::vector<std::string> tell_measurement(const std::filesystem::path& record,
                                          const MeasureArguments& arguments);

/// Adds rows of CSV behind those of others, and the names of the columns to an empty file: whole,
/// whoever writes at the same moment. Throws Error{environment} that names the file, and
/// Error{usage} for one whose first line names other columns.
void append_rows(const std::string& file, const run::Run& run);

}  // namespace parajoule::cli
