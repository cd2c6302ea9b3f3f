#pragma once

// `--write`: examples/language_model.py with a layout's settings.

#include <string>
#include <string_view>

#include "analysis/predict/llm/setup.h"

namespace parajoule::llm {

/// What the setup has that the program cannot do; empty if it can do all.
std::string_view why_no_program(const Setup& setup);

/// `title` is one line about the layout. `given` are the keys with which it was planned.
std::string program(const Setup& setup, const Given& given, const std::string& title);

}  // namespace parajoule::llm
