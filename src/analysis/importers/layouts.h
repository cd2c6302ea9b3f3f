#pragma once

// What the columns of other tools' tables hold, for tables/clean.h. A number or a time that a
// reader of a format takes has to be listed here, or it reaches the reader as the spreadsheet wrote
// it.

#include "base/tables/clean.h"

namespace parajoule::importers {

extern const tables::Layout nvidia_smi_layout, zeus_layout, code_carbon_layout, sacct_layout;

}  // namespace parajoule::importers
