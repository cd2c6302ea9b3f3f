// Any bytes as each file of a pretrained model: they are read, or refused as the user's fault.

#include <cstddef>
#include <functional>
#include <string_view>

#include <unistd.h>

#include "base/plain_file.h"
#include "runs/experiment/pretrained.h"
#include "training/data/safetensors.h"

using namespace parajoule;

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  const auto folder =
      std::filesystem::temp_directory_path() / ("parajoule-fuzz-" + std::to_string(getpid()));
  create_directory(folder);
  static const experiment::Vocabulary vocabulary = experiment::vocabulary();
  for (const char* name : {"model.safetensors", "config.json", "preprocessor_config.json"})
    base::write_text(folder / name, {letters, count});
  const auto attempt = [](const std::function<void()>& read) {
    try {
      read();
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::input && error.fault != base::Fault::usage) throw;
    }
  };
  attempt([&] { data::open_safetensors(folder).owning(); });
  attempt([&] {
    experiment::Collected collected(vocabulary);
    collected.add(std::vector{"start_from=" + folder.string()});
    collected.add_presets();
  });
  remove_all(folder);
  return 0;
}
