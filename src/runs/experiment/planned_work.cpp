#include "runs/experiment/planned_work.h"

#include <fmt/format.h>

#include "base/fnv.h"
#include "runs/experiment/keys.h"
#include "runs/experiment/simulated_tables.h"

namespace parajoule::experiment {
namespace {

constexpr std::string_view before_checksum = " checksum ";

}  // namespace

std::string work_mark(const std::vector<Wish>& file) {
  Recorded given;
  for (const Wish& wish : file)
    if (!is_simulated_table(wish.table) && wish.key != "folder")
      given[wish.table.empty() ? wish.key : wish.table + '.' + wish.key] =
          base::written(wish.value);
  std::uint64_t checksum = base::fnv_offset_basis;
  for (const auto& [key, value] : given)
    // The options of a choice that the file leaves at its default have no known key, and count.
    if (key_of(key, given) == nullptr || changes_work(key, given))
      checksum = base::fnv1a(fmt::format("{} = {}\n", key, value), checksum);
  return fmt::format("{}{:016x}", before_checksum, checksum);
}

std::vector<Wish> with_edits_marked(std::vector<Wish> file) {
  for (Wish& wish : file) {
    auto* const text = std::get_if<std::string>(&wish.value);
    if (text != nullptr && wish.table.empty() && wish.key == "prediction" &&
        text->find(before_checksum) != text->npos && !text->ends_with(work_mark(file)))
      *text += edited_mark;
  }
  return file;
}

}  // namespace parajoule::experiment
