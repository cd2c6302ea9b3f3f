#pragma once

#include "runs/experiment/keys.h"

namespace parajoule::trainer {

/// Every name of every catalog of this program. Links torch and the data sets in.
experiment::Vocabulary vocabulary();

}  // namespace parajoule::trainer
