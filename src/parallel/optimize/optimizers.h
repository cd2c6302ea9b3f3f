#pragma once

// The optimizers of the catalog. Each has a source of its own.

#include <memory>

#include "base/settings.h"
#include "parallel/layout/layout.h"
#include "parallel/optimize/optimizer.h"

namespace parajoule::optimize {

std::unique_ptr<Optimizer> make_sgd(const base::Settings&, const layout::Layout&, const Memory&);

std::unique_ptr<Optimizer> make_adam(const base::Settings&, const layout::Layout&, const Memory&);
std::unique_ptr<Optimizer> make_adamw(const base::Settings&, const layout::Layout&, const Memory&);

std::unique_ptr<Optimizer> make_lars(const base::Settings&, const layout::Layout&, const Memory&);

std::unique_ptr<Optimizer> make_lamb(const base::Settings&, const layout::Layout&, const Memory&);

}  // namespace parajoule::optimize
