#include "metering/meter/nvml.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/environment.h"
#include "metering/meter/cuda_visible.h"
#include "metering/meter/gpu.h"
#include "metering/meter/nvml_library.h"
#include "metering/meter/nvml_sources.h"
#include "metering/meter/turns.h"

namespace parajoule::meter {

namespace {

/// The texts of all ranks of the node together; none: nothing is hidden from one of them.
std::optional<std::vector<std::string>> visible_texts(const Options& options) {
  const auto ranks = options.gpu_variables.value_or(std::vector{own_gpu_variables()});
  std::vector<std::string> texts;
  for (const GpuVariables& rank : ranks) {
    if (!rank.cuda) return {};
    texts.push_back(*rank.cuda);
  }
  return texts.empty() ? std::nullopt : std::optional(texts);
}

std::set<std::size_t> visible(const std::vector<std::string>& texts, const std::vector<Gpu>& gpus,
                              Opened& opened) {
  std::vector<GpuNames> names;
  std::vector<std::size_t> indices;  // in NVML's count, which has also what CUDA may not see
  for (const Gpu& gpu : gpus) {
    if (gpu.hidden) continue;
    names.push_back(gpu.names);
    indices.push_back(gpu.index);
  }
  std::set<std::size_t> seen;
  for (const std::string& text : texts) {
    const VisibleGpus found = visible_gpus(text, names);
    for (const std::size_t place : found.gpus) seen.insert(indices[place]);
    for (const std::string& remark : found.remarks)
      opened.unavailable.push_back({"CUDA_VISIBLE_DEVICES", remark,
                                    "`nvidia-smi -L` lists the GPUs", Unavailable::State::absent});
  }
  return seen;
}

/// CUDA counts the fastest GPU first unless told to go by the bus, as NVML does. With equal GPUs
/// that is the same; with unequal ones a number may mean another GPU.
void doubt_numbers(const Options& options, const std::vector<Gpu>& gpus, Opened& opened) {
  const auto texts = visible_texts(options).value_or(std::vector<std::string>());
  const bool numbers = std::ranges::any_of(texts, [](const std::string& text) {
    return !text.empty() && !text.starts_with("GPU-") && !text.starts_with("MIG-");
  });
  const auto order =
      options.device_order ? options.device_order : base::environment("CUDA_DEVICE_ORDER");
  std::set<std::string> models;
  for (const Gpu& gpu : gpus)
    if (!gpu.hidden) models.insert(gpu.name);
  const bool equal = models.size() <= 1;
  if (!numbers || equal || order == "PCI_BUS_ID") return;
  opened.unavailable.push_back({"CUDA_VISIBLE_DEVICES",
                                "the GPUs of this node differ, so these numbers may refer to other "
                                "GPUs than the metered ones",
                                "export CUDA_DEVICE_ORDER=PCI_BUS_ID, or name GPUs by their UUIDs",
                                Unavailable::State::unreadable});
}

}  // namespace

std::set<std::size_t> gpus_of_run(const Options& options, const std::vector<Gpu>& gpus,
                                  Opened& opened) {
  std::set<std::size_t> used;
  if (const auto texts = visible_texts(options))
    used = visible(*texts, gpus, opened);
  else
    for (const Gpu& gpu : gpus)
      if (!gpu.hidden) used.insert(gpu.index);
  doubt_numbers(options, gpus, opened);
  return used;
}

Opened open_nvml(const Options& options) {
  Opened opened;
  auto library = NvmlLibrary::open(options.nvml);
  if (const auto* failed = std::get_if<NvmlFailure>(&library)) {
    opened.unavailable.push_back({.what = "NVIDIA GPUs (if there are any)",
                                  .reason = failed->text,
                                  .remedy = "install their driver (Debian: nvidia-driver)",
                                  .state = Unavailable::State::absent});
    return opened;
  }
  const auto nvml = std::make_shared<const NvmlLibrary>(std::get<NvmlLibrary>(std::move(library)));
  const std::vector<Gpu> gpus = all_gpus(*nvml, opened);
  const std::set<std::size_t> seen = gpus_of_run(options, gpus, opened);
  std::set<std::string> modules;
  base::Seconds counters{0};
  for (const Gpu& gpu : gpus) {
    if (!gpu.device) continue;
    if (seen.contains(gpu.index)) {
      counters += open_gpu(nvml, gpu, modules, opened);
      continue;
    }
    opened.unavailable.push_back(
        {.what = fmt::format("{} {}", gpu.title(), gpu.name),
         .reason = "not used by this run: CUDA_VISIBLE_DEVICES excludes it",
         .remedy = "none needed",
         .state = Unavailable::State::left_out});
  }
  if (counters > options.slow_counters) read_counters_apart(opened.sources, counter_period);
  return opened;
}

}  // namespace parajoule::meter
