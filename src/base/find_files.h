#pragma once

// The files that a user means by a name, a folder or a pattern. All functions throw Error{input} if
// a folder cannot be listed.

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::base {

/// Whether a part of `path` begins with a dot, or is what a file manager, an archiver or a file
/// server leaves behind: `__MACOSX`, `@eaDir` ...
bool is_hidden(std::string_view path);

/// Letter case does not matter.
bool has_ending(std::string_view name, std::string_view ending);

/// The entries of a folder that are not hidden, sorted by name.
std::vector<std::filesystem::directory_entry> entries_of(const std::filesystem::path& folder);

/// `name` if it exists, or else what it matches as a pattern with `*`, `**`, `?`, `[]`, `{}` or
/// `~`.
std::vector<std::filesystem::path> paths_matching(const std::string& name);

/// The same, with each folder replaced by the `wanted` files below it, in the order of their paths.
/// Links are followed, and no folder is entered twice. A broken link that may stand for a folder is
/// returned too, so that its reader reports it. Throws Error{input} if nothing matches `name`.
std::vector<std::filesystem::path> find_files(
    const std::string& name, const std::function<bool(const std::filesystem::path&)>& wanted);

}  // namespace parajoule::base
