// Any bytes may be a tar or a kept list: they are refused, or hold what they say.

#include <cstdint>
#include <span>
#include <string_view>

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/error.h"
#include "training/data/picture_list.h"
#include "training/data/tar.h"

namespace {

using namespace parajoule;

/// The same file for all inputs.
std::string written(std::span<const std::uint8_t> bytes) {
  static const int file = memfd_create("archive", MFD_CLOEXEC);
  base::ensure(ftruncate(file, 0) == 0, "a file in memory can be emptied");
  base::ensure(pwrite(file, bytes.data(), bytes.size(), 0) == ssize_t(bytes.size()),
               "a file in memory can be written");
  return fmt::format("/proc/self/fd/{}", file);
}

void refused_or(auto&& read) {
  try {
    read();
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
  }
}

void list(std::span<const std::uint8_t> bytes) {
  const data::OpenFile tar(written(bytes));
  const data::PictureList list = data::list_tar(tar);
  for (std::int64_t i = 0; i < list.size(); ++i) {
    const auto place = list.place(i);
    base::ensure(place.begin <= tar.size() && place.bytes <= tar.size() - place.begin,
                 "a picture lies in its tar");
  }
  const auto again = data::PictureList::of(list.text());
  base::ensure(again && again->text() == list.text(), "a list is read as it was written");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t count) {
  const std::span all(bytes, count);
  refused_or([&] { list(all); });
  data::PictureList::of({reinterpret_cast<const char*>(bytes), count});
  return 0;
}
