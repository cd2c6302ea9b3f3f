#include "training/data/json_lines.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/json.h"
#include "base/text.h"

namespace parajoule::data {
namespace {

/// Python writes NaN and Infinity, which JSON lacks. They are read as 0.
nlohmann::json python_json(std::string_view line) {
  if (auto value = base::parse_json(line); !value.is_discarded()) return value;
  std::string text(line);
  bool quoted = false;
  for (std::size_t at = 0; at < line.size(); at += line[at] == '\\' ? 2 : 1) {
    if (line[at] == '"') quoted = !quoted;
    for (const std::string_view word : {"NaN", "Infinity"})
      if (!quoted && line.substr(at).starts_with(word))
        text.replace(at, word.size(), word.size(), ' ')[at] = '0';
  }
  return base::parse_json(text);
}

}  // namespace

void JsonLines::refuse_line(const std::string& why) const {
  data::refuse(file_.path(), fmt::format("line {} {}; text.field names the field of JSON Lines "
                                         "that has the text, and \"\" takes the file as it is",
                                         number_, why));
}

std::string_view JsonLines::line() {
  constexpr std::size_t most_megabytes = 64, at_once = 1 << 14;
  while (position() < file_.size()) {
    ++number_;
    std::size_t end = held_.find('\n', used_);
    while (end == held_.npos) {
      held_.erase(0, std::exchange(used_, 0));
      if (held_.size() >= most_megabytes << 20)
        refuse_line(fmt::format("is longer than {} MiB", most_megabytes));
      const std::string more = file_.text(read_, at_once);
      read_ += more.size();
      held_ += more;
      end = more.empty() ? held_.size() : held_.find('\n', held_.size() - more.size());
    }
    const std::string_view line = base::trimmed(std::string_view(held_).substr(used_, end - used_));
    used_ = std::min(end + 1, held_.size());
    if (!line.empty() || end == held_.size()) return line;
  }
  return {};
}

bool JsonLines::recognise() {
  const nlohmann::json first = python_json(line());
  return first.is_object() && (first.contains(field_) || !line().empty());
}

std::optional<std::string> JsonLines::next() {
  const std::string_view text = line();
  if (text.empty()) return {};
  const nlohmann::json object = python_json(text);
  if (!object.is_object()) refuse_line("is not a JSON object in UTF-8: " + base::shown(text));
  const auto found = object.find(field_);
  if (found == object.end() || !found->is_string())
    refuse_line(fmt::format("has no string \"{}\": {}", field_, base::shown(text)));
  return found->get<std::string>();
}

}  // namespace parajoule::data
