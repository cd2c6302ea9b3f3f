#include "analysis/show/report/page_folder.h"

#include <cerrno>
#include <cstring>
#include <exception>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include "analysis/show/report/upgrade.h"
#include "base/error.h"
#include "base/fnv.h"
#include "base/plain_file.h"
#include "base/setting_texts.h"
#include "runs/terminal/output_file.h"

namespace parajoule::report {
namespace {

// The manifest has a line for its version, and one for each file: `index.html = CHECKSUM`.
constexpr std::string_view manifest_name = ".parajoule-report";
constexpr std::string_view manifest_version = "1";
/// This stands for the checksum while a file is written, so a killed page stays replaceable.
constexpr std::string_view any_content = "unfinished";

std::string file_checksum(const std::filesystem::path& file) {
  return fmt::format("{:016x}", base::fnv1a(base::text_if_any(file)));
}

bool is_plain_file(const std::filesystem::path& file) {
  std::error_code missing;
  return std::filesystem::is_regular_file(std::filesystem::symlink_status(file, missing));
}

/// The checksums by file. `wanted` are the files of the next page.
base::SettingTexts read_manifest(const std::filesystem::path& folder, const PageFiles& wanted) {
  const std::filesystem::path file = folder / manifest_name;
  base::SettingTexts checksums;
  if (!is_plain_file(file)) {
    for (const std::string& name : files_without_manifest(folder, wanted))
      checksums[name] = any_content;
    return checksums;
  }
  checksums = base::settings_in_lines(base::text_if_any(file));
  if (checksums["version"] != manifest_version)
    throw base::Error(base::Fault::usage,
                      fmt::format("'{}' is damaged or of a later version; name another folder "
                                  "with -o",
                                  file.string()));
  checksums.erase("version");
  return checksums;
}

void write_manifest(const std::filesystem::path& folder, const base::SettingTexts& checksums) {
  terminal::write_file(folder / manifest_name, fmt::format("version = {}\n{}", manifest_version,
                                                           base::lines_of(checksums)));
}

/// The files that are as a page has left them. Throws Error{usage} if another one is `wanted`.
PageFiles replaceable_files(const std::filesystem::path& folder, const PageFiles& wanted) {
  PageFiles own;
  for (const auto& [name, checksum] : read_manifest(folder, wanted)) {
    // A manifest may come from anyone, and must not lead out of its folder.
    const std::filesystem::path within = std::filesystem::path(name).parent_path();
    if ((within.empty() || within == "tables" || within == "figures") &&
        is_plain_file(folder / name) &&
        (checksum == any_content || checksum == file_checksum(folder / name)))
      own.insert(name);
  }
  std::error_code missing;
  for (const std::string& name : wanted)
    if (!own.contains(name) &&
        std::filesystem::exists(std::filesystem::symlink_status(folder / name, missing)))
      throw base::Error(base::Fault::usage,
                        fmt::format("'{}' was not written by a report, or has been changed since; "
                                    "move it away, or name another folder with -o",
                                    (folder / name).string()));
  return own;
}

void make_writable_folder(const std::filesystem::path& folder) {
  std::error_code failed;
  std::filesystem::create_directories(folder, failed);
  if (!failed && access(folder.c_str(), W_OK | X_OK) == 0) return;
  throw base::Error(base::Fault::environment,
                    fmt::format("cannot make the folder '{}': {}; name another one with -o",
                                folder.string(), failed ? failed.message() : std::strerror(errno)));
}

}  // namespace

void check_page_folder(const std::filesystem::path& folder, const PageFiles& files) {
  make_writable_folder(folder);
  replaceable_files(folder, files);
}

PageFolder::PageFolder(std::filesystem::path folder, PageFiles files)
    : folder_(std::move(folder)), files_(std::move(files)) {
  make_writable_folder(folder_);
  lock_ = base::Descriptor(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  flock(lock_, LOCK_EX);  // Some file systems have no locks, and there nobody can be kept out.
  const PageFiles former = replaceable_files(folder_, files_);
  make_writable_folder(folder_ / "tables");
  base::SettingTexts claimed;
  for (const PageFiles& names : {former, files_})
    for (const std::string& name : names) claimed[name] = any_content;
  write_manifest(folder_, claimed);
  std::error_code stays;
  for (const std::string& name : former)
    if (!files_.contains(name) || name.starts_with("figures/"))
      std::filesystem::remove(folder_ / name, stays);
}

PageFolder::~PageFolder() {
  try {
    base::SettingTexts checksums;
    for (const std::string& name : files_)
      if (is_plain_file(folder_ / name)) checksums[name] = file_checksum(folder_ / name);
    if (checksums.empty())
      std::filesystem::remove(folder_ / manifest_name);
    else
      write_manifest(folder_, checksums);
  } catch (const std::exception&) {  // NOLINT(bugprone-empty-catch): the first manifest holds
  }
}

}  // namespace parajoule::report
