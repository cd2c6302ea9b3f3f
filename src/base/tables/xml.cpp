#include "base/tables/xml.h"

#include <algorithm>
#include <exception>
#include <memory>
#include <utility>

#include <expat.h>
#include <fmt/format.h>
#include <strings.h>

#include "base/error.h"

namespace parajoule::tables {
namespace {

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
  auto members = zip_members(bytes_);
  if (!members)
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is a damaged workbook: save it again, or as CSV", file_));
  members_ = std::move(*members);
}

const ZipMember* Package::find(std::string_view part) const {
  const auto member = std::ranges::find_if(members_, [&](const ZipMember& each) {
    return each.name.size() == part.size() &&
           strncasecmp(each.name.data(), part.data(), part.size()) == 0;
  });
  return member == members_.end() ? nullptr : &*member;
}

bool Package::read(const std::string& part, const Elements& elements) {
  const ZipMember* member = find(part);
  if (!member) return false;
  const auto damaged = [&](std::string_view why) {
    return base::Error(
        base::Fault::input,
        fmt::format("'{}': its part {} {}; save the sheet as CSV", file_, part, why));
  };
  const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate(nullptr),
                                                                       XML_ParserFree);
  if (!parser) throw std::bad_alloc();
  Reading reading{.elements = elements, .parser = parser.get()};
  XML_SetUserData(parser.get(), &reading);
  XML_SetElementHandler(parser.get(), begin, end);
  XML_SetCharacterDataHandler(parser.get(), text);
  std::size_t all = 0;
  const auto parse = [&](std::string_view piece, XML_Bool is_final = XML_FALSE) {
    all += piece.size();
    if (all > most_bytes()) throw damaged("unpacks to more than a sheet of this size can hold");
    const auto state = XML_Parse(parser.get(), piece.data(), int(piece.size()), is_final);
    if (reading.failed) std::rethrow_exception(reading.failed);
    if (state != XML_STATUS_OK)
      throw damaged(
          fmt::format("is damaged ({})", XML_ErrorString(XML_GetErrorCode(parser.get()))));
  };
  const UnzipResult result = unzip(bytes_, *member, parse);
  if (result == UnzipResult::unreadable) throw damaged("cannot be unpacked");
  parse("", XML_TRUE);
  if (result == UnzipResult::wrong_checksum) throw damaged("is damaged (checksum)");
  return true;
}

}  // namespace parajoule::tables
