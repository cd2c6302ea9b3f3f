// toml++ compiled once. All other files see only its declarations (TOML_HEADER_ONLY=0).

#define TOML_IMPLEMENTATION
#include "base/toml.h"
