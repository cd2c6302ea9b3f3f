#include "parallel/layout/matrix_file.h"

#include <algorithm>
#include <cmath>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

#include <fmt/format.h>

#include "base/encoding.h"
#include "base/error.h"
#include "base/nearest.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::layout {
namespace {

/// Enough for 4,000 ranks.
constexpr std::size_t most_bytes = std::size_t(256) << 20;

/// `0.25` or `1/3`.
std::optional<double> weight_in(std::string_view text) {
  const std::size_t slash = text.find('/');
  if (slash == std::string_view::npos) return base::parse_number<double>(text);
  const auto above = base::parse_number<double>(text.substr(0, slash));
  const auto below = base::parse_number<double>(text.substr(slash + 1));
  if (!above || !below || *below == 0) return std::nullopt;
  return *above / *below;
}

std::vector<std::string> parted(const std::string& line, std::string_view separators) {
  std::vector<std::string> words;
  for (std::size_t begin = line.find_first_not_of(separators); begin != std::string::npos;) {
    const std::size_t end = line.find_first_of(separators, begin);
    words.push_back(line.substr(begin, end - begin));
    begin = line.find_first_not_of(separators, end);
  }
  return words;
}

std::vector<std::string> words_in(const std::string& line, int ranks) {
  std::vector<std::string> words = parted(line, " \t\r;\"");
  if (line.contains('"')) std::erase(words, ",");
  const auto is_separator = [](const std::string& word) {
    return word.front() == ',' || word.back() == ',';
  };
  if (int(words.size()) != ranks || std::ranges::any_of(words, is_separator))
    return parted(line, " \t\r;\",");
  for (std::string& word : words) std::ranges::replace(word, ',', '.');
  return words;
}

Mixing row_of(const std::vector<std::string>& words, int rank, int ranks,
              const std::string& where) {
  const auto refuse = [&](const std::string& why) {
    return base::Error(base::Fault::input, fmt::format("{}: {}", where, why));
  };
  Mixing row{.self = 0};
  for (int column = 0; column < int(words.size()); ++column) {
    const std::string& word = words[std::size_t(column)];
    const auto weight = weight_in(word);
    if (!weight || !std::isfinite(*weight))
      throw refuse(fmt::format("'{}' is not a weight; write 0.25 or 1/3", base::shown(word)));
    if (column == rank)
      row.self = *weight;
    else if (*weight != 0)
      row.neighbours.push_back({column, *weight});
  }
  if (int(words.size()) != ranks)
    throw refuse(fmt::format("{} weights for {} ranks; each row needs one for each rank",
                             words.size(), ranks));
  return row;
}

/// Not an error of a spreadsheet, such as #DIV/0! or #N/A.
bool is_comment(std::string_view word) {
  const bool capitals = word.size() > 1 && std::ranges::none_of(word, [](char letter) {
                          return letter >= 'a' && letter <= 'z';
                        });
  const bool error = word == "#N/A" || (capitals && (word.ends_with('!') || word.ends_with('?')));
  return word.starts_with('#') && !error;
}

std::string text_of(const std::filesystem::path& file) {
  std::error_code unknown;
  const auto status = std::filesystem::status(file, unknown);
  const bool odd = exists(status) && !is_regular_file(status);
  if (odd || !std::ifstream(file))
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: {}; it must contain a mixing matrix with a line for each rank",
                    file.string(), odd ? "not a regular file" : "cannot be read"));
  const std::string bytes = base::plain_text(file, most_bytes);
  std::string converted;
  return std::string(base::as_utf8(bytes, converted));
}

}  // namespace

void need_file(std::string_view topology, const std::vector<std::string_view>& known) {
  if (topology.find_first_of("./") != std::string_view::npos) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("topology = {}: neither a graph nor the path of a mixing matrix{}",
                                topology, base::hint(topology, known)));
}

std::vector<Mixing> read_rows(const std::filesystem::path& file, int ranks) {
  std::istringstream stream(text_of(file));
  std::vector<Mixing> rows;
  std::string line;
  for (int number = 1; std::getline(stream, line); ++number) {
    const std::vector<std::string> words = words_in(line, ranks);
    if (words.empty() || is_comment(words.front())) continue;
    rows.push_back(
        row_of(words, int(rows.size()), ranks, fmt::format("{} line {}", file.string(), number)));
  }
  if (rows.empty())
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has no weights; it must contain a mixing matrix with a line "
                                  "for each rank",
                                  file.string()));
  if (int(rows.size()) != ranks)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: {} rows for {} ranks; give --ranks {}", file.string(),
                                  rows.size(), ranks, rows.size()));
  return rows;
}

std::vector<Mixing> without_rounding(std::vector<Mixing> rows) {
  constexpr double exact = 1e-9, rounded = 0.005;
  const auto off_diagonal = [](const Mixing& row) {
    double sum = 0;
    for (const auto& [rank, weight] : row.neighbours) sum += weight;
    return sum;
  };
  double error = 0, divisor = 1;
  for (const Mixing& row : rows) {
    if (row.self < 0) return rows;
    error = std::max(error, std::abs(row.self + off_diagonal(row) - 1));
    divisor = std::max(divisor, off_diagonal(row));
  }
  if (error <= exact || error > rounded) return rows;
  for (Mixing& row : rows) {
    for (auto& [rank, weight] : row.neighbours) weight /= divisor;
    row.self = std::max(0.0, 1 - off_diagonal(row));
  }
  return rows;
}

}  // namespace parajoule::layout
