#pragma once

// All that `parajoule runs show` says about a training run.

#include <filesystem>
#include <string>
#include <string_view>

#include "analysis/run/run.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// "done", or how far the run came and why.
std::string state_text(const run::Run& run);

/// The first lines of a summary: which run it is, and its `state`.
std::string head_text(const store::Run& run, std::string_view state, std::string_view show_again,
                      terminal::Look look);

/// At most 100 columns wide. `show_again`: the command that prints it once more.
std::string summary_text(const run::Run& run, std::string_view show_again, terminal::Look look);

/// The command that shows the record `file`, whose run is `id`: by its id if the record lies in
/// `folder`, where the command looks by itself, else by its path.
std::string show_command(const std::filesystem::path& file, std::string_view id,
                         const std::filesystem::path& folder);

}  // namespace parajoule::summary
