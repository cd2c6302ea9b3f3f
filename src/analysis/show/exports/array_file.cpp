#include "analysis/show/exports/array_file.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/isolated.h"
#include "metering/store/file_name.h"

namespace parajoule::exports {
namespace {

base::Error draft_error(const std::filesystem::path& file, std::string_view why) {
  return {base::Fault::environment,
          fmt::format("cannot write the file '{}': {}", file.string(), why)};
}

template <class Item>
std::string_view raw_bytes(const std::vector<Item>& items) {
  return {reinterpret_cast<const char*>(items.data()), items.size() * sizeof(Item)};
}

std::vector<ArrayFile::Array> laid_out(const ArrayFile::LayOut& lay_out, const std::string& draft,
                                       const std::filesystem::path& file) {
  const auto work = [&](const base::NowReading&) {
    try {
      return std::string(raw_bytes(lay_out(draft)));
    } catch (const std::system_error& error) {
      throw draft_error(file, error.code().message());
    }
  };
  try {
    const std::string bytes = base::isolated(work);
    std::vector<ArrayFile::Array> arrays(bytes.size() / sizeof(ArrayFile::Array));
    std::ranges::copy(bytes, reinterpret_cast<char*>(arrays.data()));
    return arrays;
  } catch (const base::Crash& crash) {
    throw draft_error(file, fmt::format("its library crashed ({}); the disk may be full",
                                        strsignal(crash.signal)));
  }
}

}  // namespace

ArrayFile::ArrayFile(const std::filesystem::path& file, const LayOut& lay_out)
    : name_(file), output_(file) {
  std::string draft;
  const auto open_in = [&](const std::filesystem::path& folder) {
    draft = folder / ".parajoule-export-XXXXXX";
    draft_ = base::Descriptor(mkostemp(draft.data(), O_CLOEXEC));
  };
  struct stat about{};
  if (!terminal::given_open(file) && fstat(output_.file(), &about) == 0 && S_ISREG(about.st_mode))
    open_in(file.parent_path());
  if (draft_ < 0) {
    open_in(store::temporary_folder());
    name_ = draft;  // A message has to lead to the disk that is full.
  }
  if (draft_ < 0) throw draft_error(name_, std::strerror(errno));
  try {
    unwritten_ = laid_out(lay_out, draft, name_);
  } catch (...) {
    unlink(draft.c_str());
    throw;
  }
  unlink(draft.c_str());
  for (Array& array : unwritten_)
    if (array.offset == 0) array.size = 0;
  waiting_.resize(unwritten_.size());
}

void ArrayFile::append(std::size_t array, double number) {
  constexpr std::size_t most_waiting = 1 << 18;
  if (waiting_[array].size() == unwritten_[array].size) return;
  waiting_[array].push_back(number);
  if (++appended_ % most_waiting == 0) flush();
}

void ArrayFile::flush() {
  for (std::size_t i = 0; i < waiting_.size(); ++i) {
    const std::vector<double> numbers = std::exchange(waiting_[i], {});
    if (numbers.empty()) continue;
    Array& rest = unwritten_[i];
    if (lseek(draft_, off_t(rest.offset), SEEK_SET) < 0 ||
        !base::write_all(draft_, raw_bytes(numbers)))
      throw draft_error(name_, std::strerror(errno));
    rest = {rest.size - numbers.size(), rest.offset + raw_bytes(numbers).size()};
  }
}

void ArrayFile::finish() {
  flush();
  if (std::ranges::any_of(unwritten_, [](const Array& rest) { return rest.size > 0; }))
    throw draft_error(name_, "its content has changed meanwhile; try again");
  std::vector<char> block(1 << 20);
  for (off_t at = 0;;) {
    const ssize_t size = pread(draft_, block.data(), block.size(), at);
    if (size < 0) throw draft_error(name_, std::strerror(errno));
    if (size == 0) return output_.end();
    output_.text().write(block.data(), size);
    // The disk needs room for only one copy, if it can punch holes.
    [[maybe_unused]] const int freed =
        fallocate(draft_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, size);
    at += size;
  }
}

}  // namespace parajoule::exports
