#include "metering/meter/amd_nodes.h"

#include <charconv>
#include <map>
#include <string_view>
#include <system_error>

#include <fmt/format.h>

#include "metering/meter/kernel_file.h"

namespace parajoule::meter {

namespace fs = std::filesystem;

namespace {

/// The number in the line `name 123`; 0 if there is none.
std::uint64_t property(std::string_view text, std::string_view name) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (!line.starts_with(name) || line.size() <= name.size() || line[name.size()] != ' ') continue;
    std::uint64_t number = 0;
    std::from_chars(line.data() + name.size() + 1, line.data() + line.size(), number);
    return number;
  }
  return 0;
}

/// The folders of the nodes, by their numbers.
std::map<int, fs::path> node_folders(const fs::path& nodes) {
  std::map<int, fs::path> folders;
  std::error_code error;
  for (fs::directory_iterator entry(nodes, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    int number = 0;
    const auto [rest, wrong] = std::from_chars(name.data(), name.data() + name.size(), number);
    if (wrong == std::errc() && rest == name.data() + name.size())
      folders.emplace(number, entry->path());
  }
  return folders;
}

}  // namespace

std::string amd_gpu_name(std::uint64_t unique_id) { return fmt::format("GPU-{:016x}", unique_id); }

std::optional<std::vector<AmdNode>> amd_nodes(const fs::path& sys) {
  const auto folders = node_folders(sys / "class/kfd/kfd/topology/nodes");
  if (folders.empty()) return {};
  std::vector<AmdNode> nodes;
  for (const auto& [number, folder] : folders) {
    const auto id = number_in(folder / "gpu_id");
    if (!id || *id == 0) continue;  // hidden, or a processor
    const auto read = KernelFile(folder / "properties").text();
    const auto* text = std::get_if<std::string>(&read);
    if (!text) continue;
    nodes.push_back({.address = property(*text, "domain") << 32 | property(*text, "location_id"),
                     .name = amd_gpu_name(property(*text, "unique_id"))});
  }
  return nodes;
}

}  // namespace parajoule::meter
