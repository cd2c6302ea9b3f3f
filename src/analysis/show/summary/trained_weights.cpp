#include "analysis/show/summary/trained_weights.h"

#include <filesystem>

#include <fmt/format.h>

#include "runs/launch/run_folder.h"

namespace parajoule::summary {

std::vector<std::string> checkpoint_of(const run::RunFacts& run) {
  const auto& folder = run.configuration.run_folder;
  if (!folder) return {};
  const auto newest = launch::newest_checkpoint(*folder);
  if (!newest) return {};
  std::error_code unreadable;
  std::vector<std::string> lines = {newest->string()};
  if (const auto best = *folder / "best.ckpt"; std::filesystem::exists(best, unreadable))
    lines.push_back(best.string() + ": from the epoch with the lowest validation loss");
  lines.push_back(
      fmt::format("to use it: parajoule evaluate, parajoule {}, or PyTorch (docs/checkpoint.md)",
                  run.configuration.is_language_model ? "generate" : "predict"));
  return lines;
}

}  // namespace parajoule::summary
