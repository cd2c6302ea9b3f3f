#include "base/utf8.h"

#include <cstddef>
#include <locale>

namespace parajoule::base {

Sign first_sign(std::string_view text) {
  using Decoder = std::codecvt<char32_t, char8_t, std::mbstate_t>;
  static const Decoder& decoder = std::use_facet<Decoder>(std::locale::classic());
  const auto* begin = reinterpret_cast<const char8_t*>(text.data());
  const char8_t* end = begin;
  char32_t code = 0, *after_code = &code;
  std::mbstate_t state{};
  decoder.in(state, begin, begin + text.size(), end, &code, &code + 1, after_code);
  const bool surrogate = code >= 0xD800 && code <= 0xDFFF;  // libstdc++ 12 decodes them
  if (after_code == &code || surrogate) return {text.substr(0, 1), {}};
  return {text.substr(0, std::size_t(end - begin)), code};
}

std::string valid_utf8(std::string_view text) {
  std::string valid;
  while (!text.empty()) {
    const Sign sign = first_sign(text);
    valid += sign.code ? sign.bytes : "\uFFFD";
    text.remove_prefix(sign.bytes.size());
  }
  return valid;
}

}  // namespace parajoule::base
