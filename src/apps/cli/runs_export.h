#pragma once

// parajoule runs export: the rows of a record, for other programs.

#include <filesystem>
#include <functional>
#include <string>

#include "metering/store/provenance.h"

namespace parajoule::cli {

struct ExportOptions {
  bool csv = false, json = false;
  std::string table = {}, to = {};
  std::string perun = {}, timeline = {}, tensorboard = {};  ///< the places to write to
  store::Provenance provenance = store::Provenance::hidden;
};

using FindRecord = std::function<std::filesystem::path()>;

/// Options that do not go together are refused before the record is looked for.
void export_run(const FindRecord& find_record, const ExportOptions& options);

}  // namespace parajoule::cli
