#include "metering/store/spare_folder.h"

#include <fmt/format.h>

#include "base/error.h"
#include "metering/store/file_name.h"

namespace parajoule::store {

using std::filesystem::path;

std::string kept_elsewhere(std::string why, const std::function<path(const path&)>& keep) {
  if (const std::string unusable = unusable_tmpdir(); !unusable.empty()) why += "; " + unusable;
  for (const path& folder : temporary_folders()) {
    try {
      return fmt::format("{}; it is kept as {}", why, keep(folder).string());
    } catch (const base::Error& error) {
      if (error.fault == base::Fault::bug) throw;
      why += fmt::format("; {}", error.what());
    }
  }
  throw base::Error(base::Fault::environment, why);
}

std::string finish_somewhere(Record& record, State state, std::string_view why) {
  try {
    record.finish(state, why);
    return {};
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::bug) throw;
    return kept_elsewhere(error.what(), [&](const path& folder) {
      record.rescue(folder);
      return record.path();
    });
  }
}

}  // namespace parajoule::store
