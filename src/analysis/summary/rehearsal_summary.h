#pragma once

#include <string>
#include <string_view>

#include "metering/store/reader.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// What `parajoule runs show` says of a rehearsal: nothing in it was measured or trained, and its
/// numbers have no uncertainty that is known.
std::string rehearsal_summary(const store::Reader& record, std::string_view show_again,
                              terminal::Look look);

}  // namespace parajoule::summary
