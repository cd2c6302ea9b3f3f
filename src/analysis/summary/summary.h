#pragma once

// The table a training run ends with, and `parajoule runs show` shows again.

#include <filesystem>
#include <string>
#include <string_view>

#include "analysis/metrics/run_account.h"
#include "metering/store/reader.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// At most 100 columns wide. `show_again`: the command that prints it once more.
std::string summary_text(const metrics::RunAccount& account, std::string_view show_again,
                         terminal::Look look);

/// The command that shows the record `file`, whose run is `id`: by its id if the record lies in
/// `folder`, where the command looks by itself, else by its path.
std::string show_command(const std::filesystem::path& file, std::string_view id,
                         const std::filesystem::path& folder);

}  // namespace parajoule::summary
