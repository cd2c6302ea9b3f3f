#pragma once

// Work that may bring its process down, in a process of its own.

#include <filesystem>
#include <functional>
#include <string>

namespace parajoule::weather {

/// Told which file is read from now on.
using Reading = std::function<void(const std::filesystem::path&)>;

/// Calls `work` in a child of this process and gives the text that it gives. Its errors are thrown
/// here. If the child dies, as libraries make it on damaged files, Error{input} names the file that
/// was read. To be called before there are other threads.
std::string isolated(const std::function<std::string(const Reading&)>& work);

}  // namespace parajoule::weather
