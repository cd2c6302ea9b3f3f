#include "parallel/schedule/csv.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <optional>
#include <sstream>
#include <utility>

#include <fmt/format.h>

#include "base/encoding.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::schedule {
namespace {

constexpr std::string_view digits = "0123456789";

std::optional<int> index_in(std::string_view text) {
  if (text.empty() || text.size() > 9 || text.find_first_not_of(digits) != std::string_view::npos)
    return {};
  return base::parse_number<int>(text);
}

std::optional<Action> action_in(std::string_view word) {
  const std::size_t letter = word.find_first_of("FBIWfbiw");
  if (letter == std::string_view::npos) return {};
  const auto stage = index_in(word.substr(0, letter)),
             microbatch = index_in(word.substr(letter + 1));
  if (!stage || !microbatch) return {};
  return Action{*stage, Pass(std::toupper(word[letter])), *microbatch};
}

/// PyTorch also writes the communication, which follows from the passes.
bool is_communication(std::string_view word) {
  constexpr std::array kinds{"SEND_", "RECV_", "UNSHARD", "RESHARD", "REDUCE_GRAD"};
  word.remove_prefix(std::min(word.find_first_not_of(digits), word.size()));
  return std::ranges::any_of(kinds, [&](const char* kind) { return word.starts_with(kind); });
}

/// Lines without any action before the first row are titles.
std::vector<Row> rows_in(std::string text) {
  constexpr std::string_view no_break_space = "\u00a0";
  for (std::size_t at = 0; (at = text.find(no_break_space, at)) != std::string::npos;)
    text.replace(at, 2, "  ");
  for (const char separator : {',', ';', '|', '"'}) std::ranges::replace(text, separator, ' ');
  std::istringstream lines(std::move(text));
  std::vector<Row> rows;
  std::string line, word;
  for (int number = 1; std::getline(lines, line); ++number) {
    if (const std::string_view rest = base::trimmed(line); rest.empty() || rest.starts_with('#'))
      continue;
    Row row;
    std::string wrong;
    for (std::istringstream words(line); words >> word;) {
      if (const auto action = action_in(word))
        row.push_back(*action);
      else if (wrong.empty() && !is_communication(word))
        wrong = word;
    }
    if (!wrong.empty() && !(rows.empty() && row.empty()))
      throw base::Error(base::Fault::input,
                        fmt::format("line {}: '{}' is not an action; write the stage, one of F, B, "
                                    "I and W, and the microbatch, as in 0F3",
                                    number, base::shown(wrong)));
    if (!row.empty()) rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace

std::string csv_of(const Row& row) {
  std::string text;
  for (const Action& action : row) text += (text.empty() ? "" : ",") + action.text();
  return text;
}

Schedule schedule_in(std::string_view bytes, const std::string& name) {
  try {
    if (bytes.starts_with("PK\3\4"))
      throw base::Error(base::Fault::input, "this is a workbook; save it as CSV");
    std::string converted;
    return Schedule(rows_in(std::string(base::as_utf8(bytes, converted))));
  } catch (const base::Error& error) {
    throw base::Error(base::Fault::input, fmt::format("{}: {}", base::escaped(name), error.what()));
  }
}

Schedule read_schedule(const std::filesystem::path& file) {
  constexpr std::size_t most_bytes = std::size_t(64) << 20;
  return schedule_in(base::plain_text(file, most_bytes), file.string());
}

}  // namespace parajoule::schedule
