#pragma once

#include <memory>

#include "base/settings.h"
#include "parallel/layout/layout.h"
#include "parallel/optimize/optimizer.h"

namespace parajoule::optimize {

std::unique_ptr<Optimizer> make_adam(const base::Settings&, const layout::Layout&, const Memory&);
std::unique_ptr<Optimizer> make_adamw(const base::Settings&, const layout::Layout&, const Memory&);

}  // namespace parajoule::optimize
