#include "training/train/weights.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "runs/launch/run_folder.h"
#include "training/train/checkpoint_file.h"

namespace parajoule::train {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view best_name = "best.ckpt";

}  // namespace

std::optional<fs::path> weights_in(const fs::path& run_folder, Wanted wanted) {
  std::error_code unread;
  if (wanted == Wanted::best && fs::exists(run_folder / best_name, unread))
    return run_folder / best_name;
  return launch::newest_checkpoint(run_folder);
}

std::int64_t evaluated_epoch(const base::Archive& checkpoint) {
  for (const std::string_view name : {"epoch", "position.evaluated_epoch"})
    if (checkpoint.holds(name)) return checkpoint.whole(name);
  // Earlier versions kept only the epoch under way.
  if (!checkpoint.holds("position.epoch")) return 0;
  return std::max<std::int64_t>(checkpoint.whole("position.epoch"), 1) - 1;
}

Weights read_weights(const fs::path& file) {
  const base::Archive all = read_archive(file);
  // Where ranks differ, the weights that are evaluated are none of theirs.
  for (const std::string_view part : {"evaluated", "model"})
    if (base::Archive found = all.part(part); !found.entries().empty())
      return {
          .values = std::move(found), .learnt = all.part("learnt"), .epoch = evaluated_epoch(all)};
  throw base::Error(base::Fault::input, fmt::format("{}: contains no weights", file.string()));
}

Best::Best(fs::path run_folder) : file_(std::move(run_folder) / best_name) {
  if (std::error_code unread; fs::exists(file_, unread)) loss_ = read_archive(file_).number("loss");
}

void Best::keep(const Weights& weights, double loss, std::int64_t epoch) {
  base::Archive archive;
  archive.nest("model", weights.values);
  archive.nest("learnt", weights.learnt);
  archive.put("loss", loss);
  archive.put("epoch", epoch);
  write_archive(file_, archive);
  loss_ = loss;
}

}  // namespace parajoule::train
