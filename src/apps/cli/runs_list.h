#pragma once

// parajoule runs list: finds runs, and adds them up.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "analysis/run/job.h"
#include "metering/store/provenance.h"

namespace parajoule::cli {

struct ListOptions {
  std::optional<std::size_t> newest = {};
  bool all = false;
  std::optional<std::string> since = {}, until = {};
  std::vector<std::string> names = {}, users = {}, projects = {};
  bool total = false;
  std::optional<std::string> by = {};
  run::Conversions rates = {};
  bool json = false, csv = false;
  store::Provenance provenance = store::Provenance::hidden;
};

/// `records` is the folder of the command line, or empty. `columns` is the terminal's width.
void list_runs(const std::string& records, const ListOptions& options, std::size_t columns);

}  // namespace parajoule::cli
