#pragma once

// A word on the command line may be a path, or the name of a run.

#include <filesystem>
#include <string>

#include "base/error.h"
#include "metering/store/folder.h"

namespace parajoule::cli {

/// A file or folder takes precedence over a run. A folder without any records does not, because an
/// imported run is named after the folder of its traces.
inline bool means_path(const std::string& word, const std::string& records) {
  std::error_code failed;
  if (!std::filesystem::is_directory(word, failed)) return std::filesystem::exists(word, failed);
  for (std::filesystem::recursive_directory_iterator entry(word, failed), end;
       !failed && entry != end; entry.increment(failed))
    if (entry->path().extension() == ".db") return true;
  try {
    const std::filesystem::path folder = store::records_folder(records);
    return store::one_file_of_each_run(folder, word).empty() ||
           store::find_record(folder, word) == word;
  } catch (const base::Error&) {
    return true;  // No run has this name.
  }
}

}  // namespace parajoule::cli
