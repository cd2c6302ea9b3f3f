#include "base/encoding.h"

#include <algorithm>
#include <cstdint>

#include "base/utf8.h"

namespace parajoule::base {
namespace {

using namespace std::string_view_literals;

enum class Order { little, big };

void add(std::string& text, char32_t code) {
  const auto byte = [&](char32_t bits) { text += char(static_cast<unsigned char>(bits)); };
  if (code < 0x80) return byte(code);
  if (code < 0x800) {
    byte(0xC0 | code >> 6);
  } else if (code < 0x10000) {
    byte(0xE0 | code >> 12);
    byte(0x80 | (code >> 6 & 0x3F));
  } else {
    byte(0xF0 | code >> 18);
    byte(0x80 | (code >> 12 & 0x3F));
    byte(0x80 | (code >> 6 & 0x3F));
  }
  byte(0x80 | (code & 0x3F));
}

constexpr char32_t unknown_sign = 0xFFFD;

std::string from_utf16(std::string_view bytes, Order order) {
  std::string text;
  text.reserve(bytes.size() / 2);
  const auto unit = [&](std::size_t at) -> char32_t {
    const auto first = static_cast<unsigned char>(bytes[at]);
    const auto second = static_cast<unsigned char>(bytes[at + 1]);
    return char32_t(order == Order::little ? second << 8 | first : first << 8 | second);
  };
  for (std::size_t at = 0; at + 1 < bytes.size(); at += 2) {
    char32_t code = unit(at);
    const bool high = code >= 0xD800 && code < 0xDC00;
    const char32_t low = high && at + 3 < bytes.size() ? unit(at + 2) : 0;
    if (low >= 0xDC00 && low < 0xE000) {
      code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
      at += 2;
    } else if (code >= 0xD800 && code < 0xE000) {
      code = unknown_sign;
    }
    add(text, code);
  }
  return text;
}

/// Windows-1252 is Latin-1 but for these (Unicode, MAPPINGS/VENDORS/MICSFT/WINDOWS/CP1252.TXT).
constexpr char32_t from_0x80[32] = {0x20AC, 0xFFFD, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021,
                                    0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0xFFFD, 0x017D, 0xFFFD,
                                    0xFFFD, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014,
                                    0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0xFFFD, 0x017E, 0x0178};

std::string from_windows(std::string_view bytes) {
  std::string text;
  text.reserve(bytes.size() + bytes.size() / 8);
  for (const char sign : bytes) {
    const auto byte = static_cast<unsigned char>(sign);
    add(text, byte >= 0x80 && byte < 0xA0 ? from_0x80[byte - 0x80] : byte);
  }
  return text;
}

/// Whether signs beyond ASCII are there and none of them is UTF-8.
bool is_of_single_bytes(std::string_view bytes) {
  const auto beyond = [](char c) { return static_cast<unsigned char>(c) >= 0x80; };
  bool any = false;
  for (auto at = std::ranges::find_if(bytes, beyond); at != bytes.end();
       at = std::find_if(at + 1, bytes.end(), beyond)) {
    if (first_sign({at, bytes.end()}).code) return false;
    any = true;
  }
  return any;
}

/// UTF-16 without its mark has a zero beside every letter of ASCII.
bool looks_like(Order order, std::string_view bytes) {
  constexpr std::size_t enough = 256;
  const std::string_view begin = bytes.substr(0, std::min(enough, bytes.size() / 2 * 2));
  std::size_t zeros = 0;
  for (std::size_t at = 0; at < begin.size(); at += 2) {
    zeros += begin[at + (order == Order::little ? 1 : 0)] == '\0';
    if (begin[at + (order == Order::little ? 0 : 1)] == '\0') return false;
  }
  return begin.size() >= 8 && 4 * zeros > 3 * (begin.size() / 2);
}

}  // namespace

std::string_view as_utf8(std::string_view bytes, std::string& own) {
  std::string_view text = bytes;
  const auto keep = [&](std::string made) { text = own = std::move(made); };
  if (bytes.starts_with("\xEF\xBB\xBF"sv))
    text.remove_prefix(3);
  else if (bytes.starts_with("\xFF\xFE"sv))
    keep(from_utf16(bytes.substr(2), Order::little));
  else if (bytes.starts_with("\xFE\xFF"sv))
    keep(from_utf16(bytes.substr(2), Order::big));
  else if (looks_like(Order::little, bytes))
    keep(from_utf16(bytes, Order::little));
  else if (looks_like(Order::big, bytes))
    keep(from_utf16(bytes, Order::big));
  else if (is_of_single_bytes(bytes))
    keep(from_windows(bytes));
  if (text.find('\n') == text.npos && text.find('\r') != text.npos) {
    if (text.data() != own.data()) text = own = std::string(text);
    std::ranges::replace(own, '\r', '\n');
    text = own;
  }
  return text;
}

}  // namespace parajoule::base
