#pragma once

// Our calls of cuda::Event::block and wait, which the linker routes through event_waits.cpp.

#include <map>
#include <string>

namespace standin {

/// All calls in this program's machine code: for each FILE:LINE, the value of $STANDIN_DROP with
/// which it does nothing. That lists return addresses, of which an inlined line has several.
std::map<std::string, std::string> wait_sites();

}  // namespace standin
