#include "apps/trainer/kept_files.h"

#include <map>
#include <random>
#include <string>

#include <fmt/format.h>
#include <unistd.h>

#include "apps/trainer/tokenizer_files.h"
#include "base/error.h"
#include "base/find_files.h"
#include "base/plain_file.h"
#include "runs/experiment/pretrained.h"
#include "runs/launch/run_folder.h"

namespace parajoule::trainer {
namespace {

namespace fs = std::filesystem;

using Files = std::map<std::string, std::string>;  // the contents, by name

/// Training does not need these files, so one that is unreadable or damaged must not stop it.
void add_file(Files& files, const fs::path& file) {
  if (std::error_code none; fs::is_regular_file(file, none) && access(file.c_str(), R_OK) == 0)
    files[file.filename()] = base::piped_text(file);
}

void add_tokenizer(Files& files, const fs::path& tokenizer) {
  add_file(files, tokenizer);
  for (const char* name : tokenizer_settings) add_file(files, tokenizer.parent_path() / name);
}

Files files_in(const fs::path& folder) {
  Files files;
  std::error_code none;
  for (const auto& entry : fs::directory_iterator(folder, none)) add_file(files, entry.path());
  return files;
}

/// A copy counts only when it is whole, and several hosts may write one at the same time.
void write_copy(const Files& files, const fs::path& kept) {
  std::error_code error, ignored;
  if (fs::exists(kept, ignored)) {
    if (files_in(kept) == files) return;
    fs::remove_all(kept, ignored);
  }
  const fs::path part = fmt::format("{}.{:x}.part", kept.string(), std::random_device()());
  if (fs::create_directories(part, error)) {
    for (const auto& [name, content] : files) base::write_text(part / name, content);
    fs::rename(part, kept, error);
  }
  fs::remove_all(part, ignored);
  if (!error || fs::exists(kept, ignored)) return;
  throw base::Error(
      base::Fault::environment,
      fmt::format("cannot write {}: {}; name another folder with the key `checkpoints`",
                  kept.string(), error.message()));
}

void keep_pretrained(const experiment::Experiment& experiment, const fs::path& run_folder) {
  const auto origin = experiment::pretrained_origin(launch::setting_of(run_folder, "start_from"),
                                                    experiment.checkpoints, experiment.name);
  if (!origin) return;
  Files files;
  for (const char* name : {"config.json", "preprocessor_config.json", "generation_config.json"})
    add_file(files, experiment::config_of(*origin, name));
  if (const auto tokenizer = experiment::tokenizer_at({*origin});
      tokenizer && experiment.data.name == "tokens")
    add_tokenizer(files, *tokenizer);
  write_copy(files, launch::pretrained_files_in(run_folder));
}

void keep_tokenizer(const experiment::Experiment& experiment, const fs::path& run_folder) {
  const auto tokenizer =
      experiment::tokenizer_at(base::paths_matching(experiment.data.settings.word("path")));
  if (!tokenizer) return;
  Files files;
  add_tokenizer(files, *tokenizer);
  add_file(files, tokenizer->parent_path() / "config.json");  // It may name the end of text.
  write_copy(files, launch::tokenizer_files_in(run_folder));
}

}  // namespace

void keep_small_files(const experiment::Experiment& experiment, const fs::path& run_folder) {
  const bool has_weights = launch::newest_checkpoint(run_folder).has_value();
  const auto is_final = [&](const fs::path& copy) {
    std::error_code none;
    return has_weights && fs::exists(copy, none);
  };
  if (!is_final(launch::pretrained_files_in(run_folder))) keep_pretrained(experiment, run_folder);
  if (experiment.data.name == "tokens" && !is_final(launch::tokenizer_files_in(run_folder)))
    keep_tokenizer(experiment, run_folder);
}

}  // namespace parajoule::trainer
