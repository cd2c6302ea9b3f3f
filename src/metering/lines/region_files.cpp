#include "metering/lines/region_files.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include "metering/store/file_name.h"
#include "metering/store/file_system.h"

namespace parajoule::lines {

using std::filesystem::path;

namespace {

/// Python's hook and the first lines need a part of this, and writers leave the rest to the job.
constexpr std::uintmax_t least_room = 1 << 20;

/// A tmpfs without a size limit reports no capacity.
bool has_room(const path& folder) {
  std::error_code unknown;
  const std::filesystem::space_info space = std::filesystem::space(folder, unknown);
  return space.capacity == 0 || space.available >= least_room;
}

}  // namespace

bool was_emptied(const path& folder) {
  return !folder.empty() &&
         (access(folder.c_str(), F_OK) != 0 || access((folder / "restored").c_str(), F_OK) == 0);
}

bool free_beginning(int file, std::int64_t bytes) {
  return fallocate(file, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, bytes) == 0;
}

bool can_free_in(const path& folder) {
  std::string name = folder / "parajoule-trial-XXXXXX";
  const base::Descriptor file(mkostemp(name.data(), O_CLOEXEC));
  return file >= 0 && unlink(name.c_str()) == 0 && free_beginning(file, 1);
}

RegionFiles RegionFiles::make(const path& memory) {
  const std::string folder_name = "parajoule-regions-";
  RegionFiles files;
  std::error_code failed;
  std::vector<path> places = store::temporary_folders();
  if (can_free_in(memory)) places.insert(places.begin(), memory);
  std::ranges::stable_partition(places, has_room);
  for (const path& place : places) {
    std::string draft = place / "parajoule-draft-XXXXXX";
    if (place.empty() || !mkdtemp(draft.data())) continue;
    files.lock_ = store::lock_folder(draft);
    files.folder_ = place / (folder_name + draft.substr(draft.size() - 6));
    store::remove_unlocked_folders(place, folder_name);
    std::filesystem::rename(draft, files.folder_, failed);
    if (failed) files.folder_ = draft;
    break;
  }
  return files;
}

RegionFiles RegionFiles::in(const path& folder) {
  RegionFiles files;
  std::error_code failed;
  std::filesystem::create_directory(folder, failed);
  if (!failed) files.folder_ = folder;
  return files;
}

RegionFiles::~RegionFiles() {
  std::error_code nothing;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, nothing);
}

RegionFiles::RegionFiles(RegionFiles&& other) noexcept
    : folder_(std::exchange(other.folder_, {})), lock_(std::move(other.lock_)) {}

RegionFiles& RegionFiles::operator=(RegionFiles&& other) noexcept {
  std::swap(folder_, other.folder_);
  std::swap(lock_, other.lock_);
  return *this;
}

std::map<std::string, std::string> RegionFiles::environment() const {
  if (folder_.empty()) return {};
  return {{"PARAJOULE_REGIONS", folder_.string()}};
}

}  // namespace parajoule::lines
