#include "base/tables/xml.h"

#include <array>
#include <cstdio>
#include <exception>
#include <memory>
#include <utility>

#include <expat.h>
#include <fmt/format.h>
#include <minizip/unzip.h>
#include <strings.h>

#include "base/error.h"

namespace parajoule::tables {
namespace {

/// For minizip, which opens files by a function that it is given.
void* open_memory(void* bytes, const char*, int) {
  const auto& text = *static_cast<std::string_view*>(bytes);
  return fmemopen(const_cast<char*>(text.data()), text.size(), "rb");
}

/// All functions for such a file. zlib's minizip and the fork in conda-forge differ in their
/// integer types, and only the former's own functions take a FILE.
zlib_filefunc_def memory_functions(std::string_view& bytes) {
  static_assert(ZLIB_FILEFUNC_SEEK_CUR == SEEK_CUR && ZLIB_FILEFUNC_SEEK_END == SEEK_END);
  zlib_filefunc_def functions{};
  functions.opaque = &bytes;
  functions.zopen_file = open_memory;
  functions.zread_file = [](void*, void* file, void* into, auto size) {
    return decltype(size)(std::fread(into, 1, size, static_cast<FILE*>(file)));
  };
  functions.zseek_file = [](void*, void* file, auto offset, int origin) {
    return long(std::fseek(static_cast<FILE*>(file), long(offset), origin));
  };
  functions.ztell_file = [](void*, void* file) { return std::ftell(static_cast<FILE*>(file)); };
  functions.zclose_file = [](void*, void* file) { return std::fclose(static_cast<FILE*>(file)); };
  functions.zerror_file = [](void*, void* file) { return std::ferror(static_cast<FILE*>(file)); };
#ifdef ZOPENDISK64  // the fork would call it for an archive that claims to have several parts
  functions.zopendisk_file = [](void*, void*, auto, int) -> void* { return nullptr; };
#endif
  return functions;
}

/// Goes to a part, whatever the case of its name. The two minizips differ in unzLocateFile too.
bool locate_part(unzFile zip, const std::string& part) {
  for (int state = unzGoToFirstFile(zip); state == UNZ_OK; state = unzGoToNextFile(zip)) {
    std::array<char, 257> name{};
    unzGetCurrentFileInfo64(zip, nullptr, name.data(), name.size() - 1, nullptr, 0, nullptr, 0);
    if (strcasecmp(name.data(), part.c_str()) == 0) return true;
  }
  return false;
}

std::string_view without_namespace(const char* name) {
  const std::string_view whole(name);
  return whole.substr(whole.find(':') + 1);  // 0 if there is none
}

/// What expat calls. No exception may pass through it.
struct Reading {
  const Elements& elements;
  XML_Parser parser;
  std::exception_ptr failed = {};

  template <typename Call>
  void guard(const Call& call) {
    if (failed) return;
    try {
      call();
    } catch (...) {
      failed = std::current_exception();
      XML_StopParser(parser, XML_FALSE);
    }
  }
};

void begin(void* data, const char* name, const char** attributes) {
  auto& reading = *static_cast<Reading*>(data);
  reading.guard([&] { reading.elements.begin(without_namespace(name), Attributes(attributes)); });
}

void end(void* data, const char* name) {
  auto& reading = *static_cast<Reading*>(data);
  reading.guard([&] { reading.elements.end(without_namespace(name)); });
}

void text(void* data, const char* letters, int length) {
  auto& reading = *static_cast<Reading*>(data);
  reading.guard([&] { reading.elements.text({letters, std::size_t(length)}); });
}

}  // namespace

std::string_view Attributes::operator[](std::string_view name) const {
  for (const char** pair = pairs_; *pair; pair += 2)
    if (without_namespace(pair[0]) == name) return pair[1];
  return {};
}

Package::Package(std::string_view bytes, std::string file) : bytes_(bytes), file_(std::move(file)) {
  zlib_filefunc_def functions = memory_functions(bytes_);
  zip_ = bytes_.empty() ? nullptr : unzOpen2("", &functions);
  if (!zip_)
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is a damaged workbook: save it again, or as CSV", file_));
}

Package::~Package() { unzClose(zip_); }

bool Package::read(const std::string& part, const Elements& elements) {
  if (!locate_part(zip_, part)) return false;
  const auto damaged = [&](std::string_view why) {
    return base::Error(
        base::Fault::input,
        fmt::format("'{}': its part {} {}; save the sheet as CSV", file_, part, why));
  };
  if (unzOpenCurrentFile(zip_) != UNZ_OK) throw damaged("cannot be unpacked");
  std::unique_ptr<void, int (*)(void*)> opened(zip_, unzCloseCurrentFile);
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr),
                                                                       XML_ParserFree);
  if (!parser) throw std::bad_alloc();
  Reading reading{.elements = elements, .parser = parser.get()};
  XML_SetUserData(parser.get(), &reading);
  XML_SetElementHandler(parser.get(), begin, end);
  XML_SetCharacterDataHandler(parser.get(), text);
  std::array<char, 1 << 16> some;
  std::size_t all = 0;
  for (int count = 1; count > 0;) {
    count = unzReadCurrentFile(zip_, some.data(), some.size());
    if (count < 0) throw damaged("cannot be unpacked");
    all += std::size_t(count);
    if (all > most_bytes()) throw damaged("unpacks to more than a sheet of this size can hold");
    const auto state = XML_Parse(parser.get(), some.data(), count, count == 0);
    if (reading.failed) std::rethrow_exception(reading.failed);
    if (state != XML_STATUS_OK)
      throw damaged(
          fmt::format("is damaged ({})", XML_ErrorString(XML_GetErrorCode(parser.get()))));
  }
  if (unzCloseCurrentFile(opened.release()) != UNZ_OK) throw damaged("is damaged (checksum)");
  return true;
}

}  // namespace parajoule::tables
