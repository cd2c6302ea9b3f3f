#pragma once

// Our calls of cuda::Event::block and wait, which the linker routes through event_waits.cpp.

#include <cstdint>
#include <map>
#include <set>
#include <string>

namespace standin {

/// Return addresses, relative to the program. An inlined line of source has several.
using WaitSite = std::set<std::uintptr_t>;

/// All calls in this program's machine code, by FILE:LINE.
std::map<std::string, WaitSite> wait_sites();

/// From now on these calls, and no others, do nothing. No rank may be running.
void drop_waits(const WaitSite& site);

}  // namespace standin
