#include "metering/meter/process_table.h"

#include <locale>
#include <memory>
#include <sstream>
#include <variant>

#include <dirent.h>
#include <unistd.h>

#include "base/parse.h"
#include "metering/meter/kernel_file.h"

namespace parajoule::meter {

std::optional<std::vector<int>> process_ids(const std::filesystem::path& proc) {
  const auto close_folder = [](DIR* open) { ::closedir(open); };
  const std::unique_ptr<DIR, decltype(close_folder)> folder(::opendir(proc.c_str()));
  if (!folder) return {};
  std::vector<int> ids;
  while (const dirent* entry = ::readdir(folder.get()))
    if (const auto id = base::parse_number<int>(entry->d_name)) ids.push_back(*id);
  return ids;
}

/// The fields are numbered as in proc(5). The name in brackets may hold any character.
std::optional<ProcessStat> read_process_stat(const std::filesystem::path& proc, int process) {
  const auto content = KernelFile(proc / std::to_string(process) / "stat").text();
  const auto* text = std::get_if<std::string>(&content);
  if (!text) return {};
  const std::size_t begin = text->find('(');
  const std::size_t end = text->rfind(')');
  if (begin == std::string::npos || end == std::string::npos) return {};
  std::istringstream fields(text->substr(end + 1));
  fields.imbue(std::locale::classic());
  char state = 0;
  int parent = 0;
  fields >> state >> parent;
  std::string skipped;
  for (int field = 5; field < 14; ++field) fields >> skipped;
  double user = 0, system = 0, reaped_user = 0, reaped_system = 0;
  if (!(fields >> user >> system >> reaped_user >> reaped_system)) return {};
  const base::Seconds one_tick(1 / double(sysconf(_SC_CLK_TCK)));
  return ProcessStat{.name = text->substr(begin + 1, end - begin - 1),
                     .is_zombie = state == 'Z',
                     .parent = parent,
                     .own_time = (user + system) * one_tick,
                     .reaped_time = (reaped_user + reaped_system) * one_tick};
}

}  // namespace parajoule::meter
