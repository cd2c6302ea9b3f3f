#include "analysis/show/report/upgrade.h"

#include <string>

#include "base/json.h"
#include "base/plain_file.h"

namespace parajoule::report {

PageFiles files_without_manifest(const std::filesystem::path& folder, const PageFiles& wanted) try {
  const std::filesystem::path file = folder / "report.json";
  if (std::error_code missing; !std::filesystem::is_regular_file(file, missing)) return {};
  const nlohmann::json page = base::parse_json_or_throw(base::text_if_any(file));
  if (page.at("format") != "parajoule report") return {};
  PageFiles files = wanted;
  files.insert("figures/figures.gnuplot");
  for (const nlohmann::json& section : page.at("sections")) {
    for (const nlohmann::json& table : section.at("tables"))
      files.insert("tables/" + table.at("id").get<std::string>() + ".csv");
    for (const nlohmann::json& figure : section.at("figures"))
      for (const char* ending : {".svg", ".png"})
        files.insert("figures/" + figure.at("id").get<std::string>() + ending);
  }
  return files;
} catch (const nlohmann::json::exception&) {
  return {};  // The file is somebody else's.
}

}  // namespace parajoule::report
