#include "metering/store/csv.h"

#include "base/parse.h"
#include "base/utf8.h"

namespace parajoule::store {
namespace {

bool number(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) text.remove_prefix(1);
  return base::parse_number<double>(text).has_value();
}

bool formula(std::string_view text) {
  constexpr std::string_view begins = "=+-@\t\r";
  return !text.empty() && begins.find(text.front()) != begins.npos && !number(text);
}

}  // namespace

std::string csv_text(std::string_view text) {
  std::string valid = base::valid_utf8(text);
  if (formula(valid)) valid.insert(0, 1, '\'');
  if (valid.find_first_of(",\"\r\n") == valid.npos) return valid;
  std::string quoted = "\"";
  for (const char sign : valid) quoted += sign == '"' ? std::string("\"\"") : std::string(1, sign);
  return quoted + "\"";
}

}  // namespace parajoule::store
