#include "training/train/checkpoint_file.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cstring>
#include <limits>
#include <memory>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "base/descriptor.h"
#include "base/error.h"
#include "base/file_kind.h"

namespace parajoule::train {
namespace {

using base::Element;
using base::Error;
using base::Fault;

static_assert(std::endian::native == std::endian::little, "checkpoints are little-endian");
// Numbers in files: the order of this list is a promise.
static_assert(int(Element::float32) == 0 && int(Element::float64) == 1 &&
              int(Element::float16) == 2 && int(Element::bfloat16) == 3 &&
              int(Element::int64) == 4 && int(Element::byte) == 5);
constexpr std::uint8_t last_element = 5;

// Begins with a byte that is no text and holds both line ends, as PNG's does: a transfer that
// mends line ends is found out.
constexpr std::string_view magic = "\x89PJC\r\n\x1a\n";
constexpr std::uint32_t version = 1;
constexpr std::uint64_t alignment = 64;
constexpr std::uint64_t end_bytes = sizeof(std::uint32_t);  // the checksum of all before

std::uint64_t aligned(std::uint64_t offset) {
  return (offset + alignment - 1) / alignment * alignment;
}

class Encoder {
 public:
  template <class Number>
  void number(Number value) {
    const auto* bytes = reinterpret_cast<const std::byte*>(&value);
    bytes_.insert(bytes_.end(), bytes, bytes + sizeof value);
  }
  void text(std::string_view text) {
    const auto* bytes = reinterpret_cast<const std::byte*>(text.data());
    bytes_.insert(bytes_.end(), bytes, bytes + text.size());
  }
  std::vector<std::byte> take() { return std::move(bytes_); }
  std::span<const std::byte> bytes() const { return bytes_; }

 private:
  std::vector<std::byte> bytes_;
};

class Decoder {
 public:
  Decoder(std::string_view name, std::span<const std::byte> bytes) : name_(name), bytes_(bytes) {}

  template <class Number>
  Number number() {
    Number value{};
    std::memcpy(&value, next(sizeof value).data(), sizeof value);
    return value;
  }
  std::string text(std::size_t size) {
    const auto bytes = next(size);
    return {reinterpret_cast<const char*>(bytes.data()), size};
  }
  void require(bool holds, std::string_view what) const {
    if (holds) return;
    throw Error(Fault::input, fmt::format("{} is damaged: {}", name_, what));
  }
  bool done() const { return bytes_.empty(); }

 private:
  std::span<const std::byte> next(std::size_t size) {
    require(size <= bytes_.size(), "its table ends too early");
    return std::exchange(bytes_, bytes_.subspan(size)).first(size);
  }

  std::string_view name_;
  std::span<const std::byte> bytes_;
};

/// Names stand in errors of one line.
bool in_one_line(std::string_view name) {
  return std::ranges::none_of(name, [](unsigned char letter) { return letter < ' '; });
}

void encode(const Slot& slot, Encoder& to) {
  base::ensure(slot.name.size() <= std::numeric_limits<std::uint16_t>::max() &&
                   slot.shape.size() <= std::numeric_limits<std::uint8_t>::max() &&
                   in_one_line(slot.name),
               "names and shapes of an archive are short");
  to.number(std::uint16_t(slot.name.size()));
  to.text(slot.name);
  to.number(std::uint8_t(slot.element));
  to.number(std::uint8_t(slot.shape.size()));
  for (std::int64_t extent : slot.shape) to.number(extent);
  to.number(slot.offset);
  to.number(slot.bytes);
  to.number(slot.checksum);
}

/// None if a number below zero is among them or the product passes what a file can hold.
std::optional<std::uint64_t> bytes_of(Element element, std::span<const std::int64_t> shape) {
  std::uint64_t bytes = base::bytes_of(element);
  for (std::int64_t extent : shape) {
    if (extent < 0 || __builtin_mul_overflow(bytes, std::uint64_t(extent), &bytes)) {
      return std::nullopt;
    }
  }
  return bytes;
}

Slot decode_slot(Decoder& from) {
  Slot slot;
  slot.name = from.text(from.number<std::uint16_t>());
  from.require(in_one_line(slot.name), "the name of an entry is not text");
  const auto element = from.number<std::uint8_t>();
  from.require(element <= last_element, fmt::format("'{}' is of no known type", slot.name));
  slot.element = Element(element);
  slot.shape.resize(from.number<std::uint8_t>());
  for (std::int64_t& extent : slot.shape) extent = from.number<std::int64_t>();
  slot.offset = from.number<std::uint64_t>();
  slot.bytes = from.number<std::uint64_t>();
  slot.checksum = from.number<std::uint32_t>();
  from.require(bytes_of(slot.element, slot.shape) == slot.bytes,
               fmt::format("shape and length of '{}' differ", slot.name));
  return slot;
}

/// What a file that is not ours seems to be.
std::string_view kind_of(std::string_view front) {
  const base::FileFormat format = base::file_format(front);
  if (format.kind == base::FileKind::zip) return "a Python state_dict (zip)";
  if (format.kind == base::FileKind::sqlite) return "an SQLite file, perhaps a run record";
  if (front.starts_with("\x89PJC\n"))
    return "a checkpoint whose line ends were changed by a text-mode transfer";
  if (!format.name.empty() && format.kind != base::FileKind::checkpoint) return format.name;
  return front.find_first_not_of('\0') == front.npos ? "all zeros" : "something else";
}

void require_ours(std::string_view name, std::string_view front) {
  if (front.substr(0, magic.size()) == magic) return;
  if (front.size() < magic.size() && magic.starts_with(front)) {
    throw Error(Fault::input, fmt::format("{} is cut short ({} bytes)", name, front.size()));
  }
  throw Error(Fault::input,
              fmt::format("{} is {}, not a Parajoule checkpoint", name, kind_of(front)));
}

namespace fs = std::filesystem;
using base::Archive;

/// An open file or folder. Throws std::system_error.
class File {
 public:
  File(const fs::path& path, int flags)
      : descriptor_(::open(path.c_str(), flags | O_CLOEXEC, 0666)) {
    require(descriptor_ >= 0);
  }

  std::uint64_t size() const {
    struct stat status{};
    require(::fstat(descriptor_, &status) == 0);
    return std::uint64_t(status.st_size);
  }

  void write(std::span<const std::byte> bytes) {
    while (!bytes.empty()) {
      const ssize_t count = ::write(descriptor_, bytes.data(), bytes.size());
      require(count >= 0 || errno == EINTR);
      if (count > 0) bytes = bytes.subspan(std::size_t(count));
    }
  }

  /// How many bytes came: fewer than asked for only at the end of the file.
  std::size_t read(std::uint64_t offset, std::span<std::byte> bytes) const {
    std::size_t done = 0;
    while (done < bytes.size()) {
      const ssize_t count =
          ::pread(descriptor_, bytes.data() + done, bytes.size() - done, off_t(offset + done));
      require(count >= 0 || errno == EINTR);
      if (count == 0) break;
      if (count > 0) done += std::size_t(count);
    }
    return done;
  }

  void sync() { require(::fsync(descriptor_) == 0); }

  /// Lets what is read back come from the disk, not from the memory it was written from.
  void forget() { ::posix_fadvise(descriptor_, 0, 0, POSIX_FADV_DONTNEED); }

  /// Some file systems report a failed write only here.
  void close() { require(descriptor_.close()); }

 private:
  static void require(bool holds) {
    if (!holds) throw std::system_error(errno, std::generic_category());
  }

  base::Descriptor descriptor_;
};

/// A file that is gone at the end of its scope unless it was renamed.
class Temporary {
 public:
  explicit Temporary(fs::path path) : path_(std::move(path)) {}
  ~Temporary() {
    if (!path_.empty()) ::unlink(path_.c_str());
  }
  Temporary(const Temporary&) = delete;
  Temporary& operator=(const Temporary&) = delete;

  const fs::path& path() const { return path_; }
  void rename(const fs::path& to) {
    fs::rename(path_, to);
    path_.clear();
  }

 private:
  fs::path path_;
};

/// Goes through a file from its front to its end and checks every byte.
class Reading {
 public:
  Reading(const fs::path& path, const File& file) : name_(path.string()), file_(file) {}

  /// Gives each entry to `visit` with a function that must be called to read its bytes.
  template <class Visit>
  Written all(Visit visit) {
    const Table table = front();
    for (const Slot& slot : table.slots) {
      skip(slot.offset - position_);
      entry_ = 0;
      visit(slot);
      whole_ = joined_checksum(whole_, entry_, slot.bytes);
      require(entry_ == slot.checksum, fmt::format("the checksum of '{}' is wrong", slot.name));
    }
    std::uint32_t end = 0;
    take(std::as_writable_bytes(std::span(&end, 1)));
    require(end == whole_, "the checksum of the whole file is wrong");
    return {table.file_bytes, end};
  }

  /// The next bytes of the entry that is being visited.
  void next(std::span<std::byte> bytes) {
    take(bytes);
    entry_ = checksum_of(bytes, entry_);
  }

 private:
  Table front() {
    std::array<std::byte, Header::bytes> bytes;
    const std::size_t count = file_.read(0, bytes);
    position_ = count;
    const Header header = decode_header(name_, std::span(bytes).first(count), file_.size());
    std::vector<std::byte> rows(header.table_bytes);
    take(rows);
    whole_ = checksum_of(rows, checksum_of(bytes));
    return decode_table(name_, header, rows);
  }

  void skip(std::uint64_t count) {
    std::vector<std::byte> gap(count);
    take(gap);
    whole_ = checksum_of(gap, whole_);
  }

  void take(std::span<std::byte> bytes) {
    require(file_.read(position_, bytes) == bytes.size(), "it ends too early");
    position_ += bytes.size();
  }

  void require(bool holds, std::string_view what) const {
    if (!holds) throw Error(Fault::input, fmt::format("{} is damaged: {}", name_, what));
  }

  std::string name_;
  const File& file_;
  std::uint64_t position_ = 0;
  std::uint32_t whole_ = 0;
  std::uint32_t entry_ = 0;
};

/// Writes it all and returns when it is on disk.
Written write_all(const fs::path& path, const Archive& archive, const Table& table) {
  File file(path, O_WRONLY | O_CREAT | O_TRUNC);
  const std::vector<std::byte> front = table.encoded();
  file.write(front);
  std::uint32_t whole = checksum_of(front);
  std::uint64_t position = front.size();
  for (const Slot& slot : table.slots) {
    const std::vector<std::byte> gap(slot.offset - position);
    file.write(gap);
    archive.at(slot.name).for_each_chunk([&](auto chunk) { file.write(chunk); });
    whole = joined_checksum(checksum_of(gap, whole), slot.checksum, slot.bytes);
    position = slot.offset + slot.bytes;
  }
  file.write(std::as_bytes(std::span(&whole, 1)));
  file.sync();
  file.forget();
  file.close();
  return {table.file_bytes, whole};
}

bool reads_back(const fs::path& path, const Written& written) {
  try {
    return verify_archive(path) == written;
  } catch (const Error&) {
    return false;
  }
}

[[noreturn]] void cannot_write(const fs::path& path, std::uint64_t bytes,
                               const std::system_error& failure) {
  std::error_code unknown;
  const fs::space_info space = fs::space(path.parent_path(), unknown);
  const std::string free = unknown ? "" : fmt::format("; {} bytes are free there", space.available);
  throw Error(Fault::environment,
              fmt::format("cannot write the checkpoint {} ({} bytes): {}{}; make room, or name "
                          "another folder with the key `checkpoints`",
                          path.string(), bytes, failure.code().message(), free));
}

[[noreturn]] void cannot_read(const fs::path& path, const std::system_error& failure) {
  const bool missing = failure.code() == std::errc::no_such_file_or_directory;
  throw Error(missing ? Fault::input : Fault::environment,
              fmt::format("cannot read {}: {}", path.string(), failure.code().message()));
}

Archive::Source source_in(const std::shared_ptr<File>& file, const std::string& name,
                          std::uint64_t begin) {
  return [=](std::size_t offset, std::span<std::byte> to) {
    try {
      if (file->read(begin + offset, to) < to.size())
        throw Error(Fault::input, fmt::format("{} was cut short while it was read", name));
    } catch (const std::system_error& failure) {
      cannot_read(name, failure);
    }
  };
}

}  // namespace

std::uint32_t checksum_of(std::span<const std::byte> bytes, std::uint32_t checksum) {
  if (bytes.empty()) return checksum;  // zlib would begin anew for a null pointer
  return std::uint32_t(
      crc32_z(checksum, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

std::uint32_t joined_checksum(std::uint32_t first, std::uint32_t second, std::uint64_t bytes) {
  return std::uint32_t(crc32_combine(first, second, z_off_t(bytes)));
}

Table Table::of(const base::Archive& archive) {
  Table table;
  std::uint64_t front = Header::bytes;
  for (const auto& [name, entry] : archive.entries()) {
    std::uint32_t checksum = 0;
    entry.for_each_chunk([&](auto chunk) { checksum = checksum_of(chunk, checksum); });
    table.slots.push_back({.name = name,
                           .element = entry.element,
                           .shape = entry.shape,
                           .bytes = entry.size(),
                           .checksum = checksum});
    Encoder measure;
    encode(table.slots.back(), measure);
    front += measure.bytes().size();
  }
  table.file_bytes = front;
  for (Slot& slot : table.slots) {
    slot.offset = aligned(table.file_bytes);
    table.file_bytes = slot.offset + slot.bytes;
  }
  table.file_bytes += end_bytes;
  return table;
}

std::vector<std::byte> Table::encoded() const {
  Encoder rows;
  for (const Slot& slot : slots) encode(slot, rows);
  Encoder front;
  front.text(magic);
  front.number(version);
  front.number(std::uint32_t(slots.size()));
  front.number(file_bytes);
  front.number(std::uint64_t(rows.bytes().size()));
  front.number(checksum_of(rows.bytes()));
  front.number(checksum_of(front.bytes()));
  std::vector<std::byte> all = front.take();
  all.insert(all.end(), rows.bytes().begin(), rows.bytes().end());
  return all;
}

Header decode_header(std::string_view name, std::span<const std::byte> front,
                     std::uint64_t file_bytes) {
  require_ours(name, {reinterpret_cast<const char*>(front.data()), front.size()});
  if (front.size() < Header::bytes) {
    throw Error(Fault::input, fmt::format("{} is cut short ({} bytes)", name, file_bytes));
  }
  Decoder from(name, front.first(Header::bytes));
  from.text(magic.size());
  const auto of_version = from.number<std::uint32_t>();
  Header header;
  header.entries = from.number<std::uint32_t>();
  header.file_bytes = from.number<std::uint64_t>();
  header.table_bytes = from.number<std::uint64_t>();
  header.table_checksum = from.number<std::uint32_t>();
  const auto own = checksum_of(front.first(Header::bytes - sizeof(std::uint32_t)));
  from.require(from.number<std::uint32_t>() == own, "the checksum of its header is wrong");
  if (of_version != version) {
    throw Error(Fault::input, fmt::format("{} has format version {}, but this program reads "
                                          "version {}: use the program that wrote it",
                                          name, of_version, version));
  }
  if (file_bytes < header.file_bytes) {
    throw Error(Fault::input, fmt::format("{} is cut short ({} -> {} bytes)", name,
                                          header.file_bytes, file_bytes));
  }
  from.require(
      file_bytes == header.file_bytes,
      fmt::format("it is longer than it was ({} -> {} bytes)", header.file_bytes, file_bytes));
  from.require(header.file_bytes >= Header::bytes + end_bytes &&
                   header.table_bytes <= header.file_bytes - Header::bytes - end_bytes,
               "its table is longer than the file");
  return header;
}

Table decode_table(std::string_view name, const Header& header, std::span<const std::byte> bytes) {
  Decoder from(name, bytes);
  from.require(checksum_of(bytes) == header.table_checksum, "the checksum of its table is wrong");
  Table table{.file_bytes = header.file_bytes, .slots = {}};
  std::uint64_t end = Header::bytes + header.table_bytes;
  for (std::uint32_t entry = 0; entry < header.entries; ++entry) {
    Slot slot = decode_slot(from);
    from.require(table.slots.empty() || table.slots.back().name < slot.name,
                 "its entries are out of order");
    from.require(slot.offset == aligned(end) && slot.offset <= header.file_bytes - end_bytes &&
                     slot.bytes <= header.file_bytes - end_bytes - slot.offset,
                 fmt::format("'{}' lies outside of the file", slot.name));
    end = slot.offset + slot.bytes;
    table.slots.push_back(std::move(slot));
  }
  from.require(from.done(), "its table is longer than its entries");
  from.require(end == header.file_bytes - end_bytes, "there are bytes that belong to no entry");
  return table;
}

Written write_archive(const fs::path& file, const Archive& archive) {
  const Table table = Table::of(archive);
  Temporary temporary(file.string() + ".part");
  try {
    const Written written = write_all(temporary.path(), archive, table);
    if (!reads_back(temporary.path(), written)) {
      throw Error(Fault::environment, fmt::format("{} cannot be read back as it was written: the "
                                                  "disk or the memory of this machine is faulty",
                                                  temporary.path().string()));
    }
    temporary.rename(file);
    File(file.has_parent_path() ? file.parent_path() : ".", O_RDONLY | O_DIRECTORY).sync();
    return written;
  } catch (const std::system_error& failure) {
    cannot_write(file, table.file_bytes, failure);
  }
}

Archive read_archive(const fs::path& file) { return open_archive(file).content.owning(); }
Written verify_archive(const fs::path& file) { return open_archive(file).written; }

Opened open_archive(const fs::path& file) {
  try {
    const auto kept = std::make_shared<File>(file, O_RDONLY);
    Reading reading(file, *kept);
    std::vector<std::byte> chunk(std::min<std::uint64_t>(Archive::chunk_bytes, kept->size()));
    Opened opened;
    opened.written = reading.all([&](const Slot& slot) {
      for (std::uint64_t left = slot.bytes; left > 0;) {
        const std::size_t count = std::min<std::uint64_t>(left, chunk.size());
        reading.next(std::span(chunk).first(count));
        left -= count;
      }
      opened.content.put(
          slot.name,
          Archive::Entry{slot.element, slot.shape, {}, source_in(kept, file, slot.offset)});
    });
    return opened;
  } catch (const std::system_error& failure) {
    cannot_read(file, failure);
  }
}

Archive spool(const Archive& archive, const fs::path& file) {
  std::uint64_t bytes = 0, begin = 0;
  for (const auto& [name, entry] : archive.entries()) bytes += entry.size();
  try {
    // Several ranks of a host may do this at once.
    const std::string path = fmt::format("{}.{:x}.part", file.string(), std::random_device()());
    const auto kept = std::make_shared<File>(path, O_RDWR | O_CREAT | O_EXCL);
    fs::remove(path);
    Archive copy;
    for (const auto& [name, entry] : archive.entries()) {
      entry.for_each_chunk([&](auto chunk) { kept->write(chunk); });
      copy.put(name, Archive::Entry{entry.element, entry.shape, {}, source_in(kept, file, begin)});
      begin += entry.size();
    }
    return copy;
  } catch (const std::system_error& failure) {
    cannot_write(file, bytes, failure);
  }
}

}  // namespace parajoule::train
