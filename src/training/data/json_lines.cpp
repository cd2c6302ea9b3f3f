#include "training/data/json_lines.h"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"
#include "base/text.h"

namespace parajoule::data {
namespace {

constexpr std::size_t escape_bytes = 6;  // as in \ud83d

/// The UTF-16 unit of the escape with which `text` begins, or 0.
unsigned escaped_unit(std::string_view text) {
  constexpr int hexadecimal = 16;
  unsigned unit = 0;
  if (text.starts_with("\\u") && text.size() >= escape_bytes)
    std::from_chars(text.data() + 2, text.data() + escape_bytes, unit, hexadecimal);
  return unit;
}

/// Python writes NaN and Infinity, which JSON lacks, and half of a surrogate pair if a text was cut
/// within an emoji. The former are read as 0, and the latter as U+FFFD.
nlohmann::json python_json(std::string_view line) {
  if (auto value = base::parse_json(line); !value.is_discarded()) return value;
  std::string text(line);
  bool quoted = false;
  for (std::size_t at = 0; at < line.size(); at += line[at] == '\\' ? 2 : 1) {
    if (line[at] == '"') quoted = !quoted;
    for (const std::string_view word : {"NaN", "Infinity"})
      if (!quoted && line.substr(at).starts_with(word))
        text.replace(at, word.size(), word.size(), ' ')[at] = '0';
    const unsigned unit = escaped_unit(line.substr(at));
    if (unit < 0xD800 || unit > 0xDFFF) continue;
    const unsigned next = escaped_unit(line.substr(at + escape_bytes));
    if (unit < 0xDC00 && next >= 0xDC00 && next <= 0xDFFF)
      at += escape_bytes;
    else
      text.replace(at, escape_bytes, "\\ufffd");
  }
  return base::parse_json(text);
}

[[noreturn]] void refuse_lines(const std::string& why) {
  throw base::Error(base::Fault::input,
                    why +
                        "; text.field names the field of JSON Lines that has the text, and \"\" "
                        "takes the file as it is");
}

}  // namespace

void LineCounts::add(const LineCounts& other) {
  if (bad == 0) first_fault = other.first_fault;
  good += other.good;
  bad += other.bad;
}

void LineCounts::need_few_bad() const {
  constexpr std::int64_t always_few = 10;
  if (bad == 0 || (bad < good && bad <= std::max(always_few, (good + bad) / 100))) return;
  refuse_lines(fmt::format("{} of {} documents are bad, too many to skip; the first is {}", bad,
                           good + bad, first_fault));
}

std::string LineCounts::warning() const {
  return fmt::format("skipped {} bad document{} of {}; the first is {}", bad, bad == 1 ? "" : "s",
                     good + bad, first_fault);
}

std::string_view JsonLines::line() {
  constexpr std::size_t most_megabytes = 64, at_once = 1 << 14;
  while (position() < file_.size()) {
    ++number_;
    std::size_t end = held_.find('\n', used_);
    while (end == held_.npos) {
      held_.erase(0, std::exchange(used_, 0));
      if (held_.size() >= most_megabytes << 20)
        refuse_lines(fmt::format("{}: line {} is longer than {} MiB", file_.path().string(),
                                 number_, most_megabytes));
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

std::optional<std::string> JsonLines::next(std::int64_t too_many) {
  for (std::string_view text = line(); !text.empty(); text = line()) {
    nlohmann::json object = python_json(text);
    if (const auto found = object.find(field_); found != object.end() && found->is_string()) {
      ++counts_.good;
      return std::move(found->get_ref<std::string&>());
    }
    if (counts_.bad++ == 0)
      counts_.first_fault =
          fmt::format("{}: line {} {}: {}", file_.path().string(), number_,
                      object.is_object() ? fmt::format("has no string \"{}\"", field_)
                                         : "is not a JSON object in UTF-8",
                      base::shown(text));
    if (counts_.bad >= too_many)
      refuse_lines(fmt::format("{} (and {} more lines)", counts_.first_fault, counts_.bad - 1));
  }
  return {};
}

}  // namespace parajoule::data
