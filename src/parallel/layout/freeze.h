#pragma once

// The key `freeze`: which parameters it means, and what remains of the backward pass.

#include <span>
#include <string>
#include <vector>

#include "parallel/layout/profile.h"

namespace parajoule::layout {

/// Whether each parameter is frozen. A shell pattern matches its name or that of a module above it.
/// The last match decides, and one with a leading `!` unfreezes. Throws Error{usage} for a pattern
/// that matches nothing, and for patterns that freeze everything or nothing.
std::vector<bool> frozen_by(std::span<const std::string> patterns,
                            std::span<const std::string> parameters);

/// Removes the costs of the gradients that the layers' `frozen` weights make unnecessary.
void shorten_backward(Profile& profile);

}  // namespace parajoule::layout
