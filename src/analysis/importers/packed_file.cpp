#include "analysis/importers/packed_file.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <variant>

#include <fmt/format.h>
#include <zlib.h>

#include "base/error.h"
#include "base/shared_library.h"

namespace parajoule::importers {
namespace {

constexpr unsigned packed_read_bytes = 64 << 10;

base::Error damaged_packing(std::string_view path_and_reason) {
  return {base::Fault::input,
          fmt::format("cannot unpack {}; copy the file again", path_and_reason)};
}

}  // namespace

/// Few traces are packed with zstd, so its library is only opened for them. These declarations are
/// those of the stable part of zstd.h.
class PackedFile::ZstdStream {
 public:
  explicit ZstdStream(PackedFile& file)
      : file_(file),
        library_(open_library(file.path_)),
        stream_(function<void*()>("ZSTD_createDStream")(),
                function<std::size_t(void*)>("ZSTD_freeDStream")) {
    if (!stream_) throw std::bad_alloc();
  }

  std::size_t read(std::span<char> bytes) {
    const auto decompress = function<std::size_t(void*, Buffer*, Buffer*)>("ZSTD_decompressStream");
    const auto is_error = function<unsigned(std::size_t)>("ZSTD_isError");
    Buffer output{bytes.data(), bytes.size(), 0};
    for (bool has_input = true; has_input && output.position < output.size;) {
      if (input_.position == input_.size)
        input_ = {packed_.data(), file_.read_through_zlib(packed_), 0};
      has_input = input_.size > 0;
      if (const std::size_t result = decompress(stream_.get(), &output, &input_); is_error(result))
        throw damaged_packing(
            fmt::format("{}: {}", file_.path_,
                        function<const char*(std::size_t)>("ZSTD_getErrorName")(result)));
    }
    return output.position;
  }

 private:
  struct Buffer {
    void* data;
    std::size_t size, position;
  };

  static base::SharedLibrary open_library(const std::string& path) {
    auto library = base::SharedLibrary::open("libzstd.so.1");
    if (auto* opened = std::get_if<base::SharedLibrary>(&library)) return std::move(*opened);
    throw base::Error(base::Fault::environment,
                      fmt::format("'{}' needs zstd's library ({}); install libzstd1, or unpack it",
                                  path, std::get<std::string>(library)));
  }

  template <class Function>
  Function* function(const char* name) const {
    if (auto* found = library_.symbol<Function>(name)) return found;
    throw base::Error(base::Fault::environment, fmt::format("libzstd.so.1 lacks {}", name));
  }

  PackedFile& file_;
  base::SharedLibrary library_;
  std::unique_ptr<void, std::size_t (*)(void*)> stream_;
  std::array<char, packed_read_bytes> packed_ = {};
  Buffer input_ = {nullptr, 0, 0};
};

PackedFile::PackedFile(const std::filesystem::path& file)
    : path_(file.string()), file_(nullptr, gzclose) {
  constexpr std::string_view zstd_magic = "\x28\xb5\x2f\xfd";
  std::error_code unknown;
  // Opening a pipe could wait for ever.
  if (std::filesystem::is_other(file, unknown))
    throw base::Error(base::Fault::input, fmt::format("'{}' is not a regular file", path_));
  file_.reset(gzopen(file.c_str(), "rbe"));
  if (!file_)
    throw base::Error(base::Fault::input,
                      fmt::format("cannot read '{}': {}", path_, std::strerror(errno)));
  gzbuffer(file_.get(), packed_read_bytes);
  if (gzdirect(file_.get()) == 0) return;
  std::string magic(zstd_magic.size(), '\0');
  read_through_zlib(magic);
  gzrewind(file_.get());
  if (magic == zstd_magic) zstd_ = std::make_unique<ZstdStream>(*this);
}

PackedFile::~PackedFile() = default;

/// zlib passes on what is not gzip as it is.
std::size_t PackedFile::read_through_zlib(std::span<char> bytes) {
  const int size = gzread(file_.get(), bytes.data(), unsigned(bytes.size()));
  if (size < 0) throw damaged_packing(gzerror(file_.get(), nullptr));
  return std::size_t(size);
}

std::size_t PackedFile::read(std::span<char> bytes) {
  return zstd_ ? zstd_->read(bytes) : read_through_zlib(bytes);
}

std::int64_t PackedFile::offset() const { return gzoffset(file_.get()); }

}  // namespace parajoule::importers
