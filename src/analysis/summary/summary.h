#pragma once

// All that `parajoule runs show` says about a training run.

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>

#include "analysis/metrics/run_account.h"
#include "metering/store/reader.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// "done", or how far the run came and why.
std::string state_text(const metrics::RunAccount& account);

/// The first lines of a summary: which run it is, and its `state`.
std::string head_text(const store::Run& run, std::string_view state, std::string_view show_again,
                      terminal::Look look);

/// What a run did with GPUs. It is empty for a machine without any.
struct GpuUse {
  std::string text = {};  ///< "trained on 2 GPUs (NVIDIA H200)"
  bool trained = false;
  std::map<int, std::int64_t> peak_bytes = {};  ///< by rank
};

GpuUse gpu_use_in(const store::Reader& record);

/// At most 100 columns wide. `show_again`: the command that prints it once more.
std::string summary_text(const metrics::RunAccount& account, std::string_view show_again,
                         terminal::Look look, const GpuUse& gpus = {});

/// The command that shows the record `file`, whose run is `id`: by its id if the record lies in
/// `folder`, where the command looks by itself, else by its path.
std::string show_command(const std::filesystem::path& file, std::string_view id,
                         const std::filesystem::path& folder);

}  // namespace parajoule::summary
