#include "base/encoding.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>

#include <fmt/format.h>
#include <iconv.h>

#include "base/error.h"
#include "base/utf8.h"

namespace parajoule::base {
namespace {

/// `bytes` as UTF-8. A code unit of `unit_bytes` that stands for no character becomes U+FFFD. Half
/// a character at the end is left out, because a log may be read while it is written.
std::string converted_from(const char* encoding, std::size_t unit_bytes, std::string_view bytes) {
  constexpr std::string_view replacement = "\uFFFD";
  std::string text(replacement.size() * bytes.size() / unit_bytes, '\0');
  iconv_t converter = iconv_open("UTF-8", encoding);
  if (reinterpret_cast<std::intptr_t>(converter) == -1)
    throw Error(Fault::environment,
                fmt::format("this system's iconv lacks {}; save the file as UTF-8", encoding));
  char *input = const_cast<char*>(bytes.data()), *output = text.data();
  std::size_t input_left = bytes.size(), output_left = text.size();
  while (iconv(converter, &input, &input_left, &output, &output_left) == std::size_t(-1) &&
         errno == EILSEQ) {
    output = std::ranges::copy(replacement, output).out;
    output_left -= replacement.size();
    input += unit_bytes;
    input_left -= unit_bytes;
  }
  iconv_close(converter);
  text.resize(text.size() - output_left);
  return text;
}

/// Cuts off the front of `bytes` while it is ASCII, eight bytes at a time.
void skip_ascii_words(std::string_view& bytes) {
  constexpr std::uint64_t highest_bits = 0x8080'8080'8080'8080;
  for (std::uint64_t word = 0; bytes.size() >= sizeof word; bytes.remove_prefix(sizeof word)) {
    std::memcpy(&word, bytes.data(), sizeof word);
    if ((word & highest_bits) != 0) return;
  }
}

bool is_utf8(std::string_view bytes) {
  const auto is_ascii = [](char byte) { return static_cast<unsigned char>(byte) < 0x80; };
  for (;;) {
    skip_ascii_words(bytes);
    bytes = {std::ranges::find_if_not(bytes, is_ascii), bytes.end()};
    if (bytes.empty()) return true;
    const Sign sign = first_sign(bytes);
    if (!sign.code) return false;
    bytes.remove_prefix(sign.bytes.size());
  }
}

}  // namespace

std::string_view as_utf8(std::string_view bytes, std::string& own) {
  std::string_view text = bytes;
  if (bytes.starts_with("\xEF\xBB\xBF"))
    text.remove_prefix(3);
  else if (bytes.starts_with("\xFF\xFE") || bytes.starts_with("\xFE\xFF"))
    text = own = converted_from("UTF-16", 2, bytes);
  else if (!is_utf8(bytes))
    text = own = converted_from("CP1252", 1, bytes);
  if (!text.contains('\n') && text.contains('\r')) {
    if (text.data() != own.data()) own = std::string(text);
    std::ranges::replace(own, '\r', '\n');
    text = own;
  }
  return text;
}

}  // namespace parajoule::base
