#include "training/data/ground_truth.h"

#include <algorithm>
#include <cctype>
#include <cstring>
#include <map>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/tables/lines.h"
#include "base/tables/text.h"
#include "training/data/devkit.h"
#include "training/data/file_names.h"

namespace parajoule::data {

namespace {

constexpr std::size_t most_text = 256 << 20;
constexpr std::string_view between_words = ",; \t\r\"";

/// The word before the first separator or blank, without quotes, and what follows it.
std::pair<std::string_view, std::string_view> first_word(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(between_words), line.size()));
  const std::size_t end = std::min(line.find_first_of(between_words), line.size());
  return {line.substr(0, end), line.substr(end)};
}

std::optional<std::int64_t> number(std::string_view word) {
  return base::parse_number<std::int64_t>(word);
}

/// Without separators, blanks and quotes at its ends.
std::string_view bare(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(between_words), text.size()));
  return text.substr(0, text.find_last_not_of(between_words) + 1);
}

bool heads_classes(std::string_view heading) {
  constexpr std::string_view names[] = {"class",  "classid",  "classname", "label",
                                        "labels", "category", "target"};
  std::string letters;
  for (const unsigned char c : heading)
    if (std::isalnum(c) != 0) letters += char(std::tolower(c));
  return std::ranges::count(names, letters) > 0;
}

/// U+0300 to U+033F, as in the decomposed file names of macOS.
bool has_combining_accent(std::string_view name) { return name.find('\xCC') != name.npos; }

struct LabelRow {
  std::size_t line = 0;
  std::vector<std::string_view> cells;
  std::string at(std::size_t column) const {
    return column < cells.size() ? tables::unquoted(cells[column]) : "";
  }
};

/// Those with at least two cells that are not empty: no titles.
std::vector<LabelRow> label_rows(std::string_view text, char separator) {
  std::vector<LabelRow> found;
  tables::Rows rows(text, separator);
  for (std::string_view line; rows.next(line);) {
    LabelRow row{.line = rows.number(), .cells = {}};
    tables::split(line, separator, row.cells);
    if (std::ranges::count_if(row.cells, [](auto cell) { return !cell.empty(); }) >= 2)
      found.push_back(std::move(row));
  }
  return found;
}

/// Reads the lines one after the other.
class Reader {
 public:
  Reader(const std::filesystem::path& file, const ImageIndex& pictures,
         const std::vector<std::string>& class_names)
      : file_(file), pictures_(pictures), class_names_(class_names) {}

  std::vector<std::int64_t> read() {
    const std::string bytes = base::plain_text(file_, most_text);
    const tables::Text text(bytes, file_.string(), [](std::string_view) { return true; });
    if (!take_table(text.view())) {
      tables::Lines lines(text.view());
      for (std::string_view line; lines.next(line);) {
        line_ = lines.number();
        take(bare(line));
      }
    }
    const auto missing = std::ranges::find(labels_, none);
    if (missing != labels_.end())
      refuse(fmt::format("ends without the class of {}",
                         pictures_.file(missing - labels_.begin()).string()));
    return std::move(labels_);
  }

 private:
  /// False if no separator makes a table of it that names images.
  bool take_table(std::string_view text) {
    for (const char separator : {'\t', ';', ',', '|'}) {
      const std::vector<LabelRow> all = label_rows(text, separator);
      const auto first = std::ranges::find_if(all, [&](const LabelRow& row) {
        return std::ranges::any_of(row.cells, [&](auto cell) { return find(cell).has_value(); });
      });
      if (first == all.end()) {
        refuse_other_folder(all);
        continue;
      }
      // Only one row may be the head: others name images that are missing.
      const bool headed = first != all.begin();
      take_rows(headed ? all.front() : LabelRow(), std::span(all).subspan(headed ? 1 : 0));
      return true;
    }
    return false;
  }

  /// A table whose paths all lead elsewhere would be read as lines of text, with a useless message.
  void refuse_other_folder(const std::vector<LabelRow>& rows) {
    for (const LabelRow& row : rows)
      for (const std::string_view cell : row.cells) {
        const std::size_t slash = cell.find_last_of("/\\");
        if (slash == cell.npos || !has_image_ending(cell) || !find(cell.substr(slash + 1)))
          continue;
        if (cell.find_first_of(",;\t|") != cell.npos) continue;  // another separator may fit
        line_ = row.line;
        refuse(fmt::format("names {}, but the images are in {}", cell, pictures_.path().string()));
      }
  }

  void take_rows(const LabelRow& head, std::span<const LabelRow> rows) {
    line_ = head.line;
    const std::size_t images = image_column(head, rows), classes = class_column(head, rows, images);
    for (const LabelRow& row : rows) {
      line_ = row.line;
      const std::string cell = row.at(classes);
      // Kaggle's ImageNet has the corners of boxes behind the class.
      const auto [word, behind] = first_word(cell);
      const bool boxes =
          !place(cell) && std::ranges::count(behind, ' ') >= 4 && number(first_word(behind).first);
      assign(row.at(images), boxes ? word : cell);
    }
  }

  /// The one that names most images. Row numbers may look like names without an ending: whole names
  /// count more, and a column without a heading, as pandas writes its index, counts less.
  std::size_t image_column(const LabelRow& head, std::span<const LabelRow> rows) const {
    std::vector<std::int64_t> scores;
    for (std::size_t column = 0; column < rows.front().cells.size(); ++column) {
      std::map<std::int64_t, int> named;
      for (const LabelRow& row : rows)
        if (const auto picture = find(row.at(column)))
          named[*picture] = row.at(column).ends_with(pictures_.name(*picture)) ? 4 : 2;
      scores.push_back(head.at(column).empty() ? 0 : 1);
      for (const auto& each : named) scores.back() += each.second;
    }
    return std::size_t(std::ranges::max_element(scores) - scores.begin());
  }

  /// The one that is headed so, or else the one that holds classes.
  std::size_t class_column(const LabelRow& head, std::span<const LabelRow> rows,
                           std::size_t images) const {
    std::vector<std::size_t> headed, holding;
    for (std::size_t column = 0; column < rows.front().cells.size(); ++column) {
      if (column == images) continue;
      const bool holds = std::ranges::all_of(
          rows, [&](const LabelRow& row) { return place(row.at(column)).has_value(); });
      if (heads_classes(head.at(column))) {
        if (holds) return column;
        headed.push_back(column);
      }
      if (holds) holding.push_back(column);
    }
    // Beside numbers in a column `label`, another one may have the names. Other numbers are not
    // classes.
    if (!headed.empty() || head.cells.empty())
      std::erase_if(
          holding, [&](std::size_t column) { return number(rows.front().at(column)).has_value(); });
    if (holding.size() > 1 && !head.cells.empty())
      refuse(fmt::format(
          "both '{}' and '{}' may be the column of the classes; name the right one 'class'",
          head.at(holding[0]), head.at(holding[1])));
    if (!holding.empty()) return holding.front();
    if (!headed.empty()) return headed.front();
    return images + 1 < rows.front().cells.size() ? images + 1 : images - 1;
  }

  void assign(std::string_view image, std::string_view class_name) {
    const auto picture = find(image);
    if (!picture) refuse(fmt::format("no image {} in {}", image, pictures_.path().string()));
    std::int64_t& held = labels_[std::size_t(*picture)];
    const std::int64_t given = label(class_name);
    if (held != none && held != given)
      refuse(fmt::format(
          "{} has the class '{}' here and '{}' in an earlier line; an image can have only one",
          image, class_names_[std::size_t(given)], class_names_[std::size_t(held)]));
    held = given;
  }

  /// A class, or an image and its class with blanks between them.
  void take(std::string_view line) {
    const auto [first, behind] = first_word(line);
    const std::string_view second = first_word(behind).first;
    if (first.empty() || (line_ == 1 && heads_classes(line) && !place(line))) return;
    if (second.empty() || place(line)) {
      if (next_ == pictures_.size())
        refuse(fmt::format("has more classes than {} has images, {}", pictures_.path().string(),
                           next_));
      if (next_ == 0) require_one_order();
      labels_[std::size_t(next_++)] = label(line);
    } else if (line_ > 1 || find(first)) {  // a first line may say what the columns are
      assign(first, place(bare(behind)) ? bare(behind) : second);
    }
  }

  /// Somebody who counts has 2.jpg before 10.jpg; a list of files has it behind.
  void require_one_order() const {
    for (std::int64_t i = 1; i < pictures_.size(); ++i) {
      const std::string before(pictures_.name(i - 1)), name(pictures_.name(i));
      if (strverscmp(before.c_str(), name.c_str()) > 0)
        refuse(
            fmt::format("lists classes without image names, but is {} before or after {}? Write "
                        "the name of the image before each class",
                        name, before));
    }
  }

  std::int64_t label(std::string_view name) {
    if (const auto known = place(name)) return *known;
    if (const auto given = number(name)) {
      if (numbered_.empty()) numbered_ = numbered_classes(file_.parent_path());
      const auto found = numbered_.find(*given);
      if (found == numbered_.end()) refuse(fmt::format("no class has the number {}", *given));
      if (const auto known = place(found->second)) return *known;
      name = found->second;
    }
    const bool unlike_accents =
        std::ranges::any_of(name, [](unsigned char c) { return c >= 0x80; }) &&
        has_combining_accent(name) != std::ranges::any_of(class_names_, has_combining_accent);
    refuse(fmt::format("'{}' is not one of the {} classes of the training set{}", name,
                       class_names_.size(),
                       unlike_accents ? "; names may look equal and differ in their Unicode form, "
                                        "as macOS stores accents apart: convert the folders with "
                                        "`convmv --nfc` and this file with `uconv -x nfc`"
                                      : ""));
  }

  std::optional<std::int64_t> place(std::string_view class_name) const {
    const auto found = std::ranges::lower_bound(class_names_, class_name);
    if (found == class_names_.end() || *found != class_name) return std::nullopt;
    return found - class_names_.begin();
  }

  /// Pictures are sorted by their names, which may stand here without what they end with.
  std::optional<std::int64_t> find(std::string_view name) const {
    if (const std::size_t slash = name.find_last_of("/\\");
        slash != name.npos && name.substr(0, slash).ends_with(pictures_.path().stem().native()))
      name.remove_prefix(slash + 1);
    if (const std::int64_t at = first_from(name);
        at < pictures_.size() && pictures_.name(at) == name)
      return at;
    const std::string stem = fmt::format("{}.", name);
    for (auto at = first_from(stem); at < pictures_.size() && pictures_.name(at).starts_with(stem);
         ++at)
      if (pictures_.name(at).rfind('.') == name.size()) return at;
    return std::nullopt;
  }

  std::int64_t first_from(std::string_view name) const {
    std::int64_t begin = 0, end = pictures_.size();
    while (begin < end) {
      const std::int64_t middle = begin + (end - begin) / 2;
      if (pictures_.name(middle) < name)
        begin = middle + 1;
      else
        end = middle;
    }
    return begin;
  }

  [[noreturn]] void refuse(const std::string& why) const {
    throw base::Error(base::Fault::input, fmt::format("{}:{}: {}", file_.string(), line_, why));
  }

  static constexpr std::int64_t none = -1;

  const std::filesystem::path& file_;
  const ImageIndex& pictures_;
  const std::vector<std::string>& class_names_;
  std::vector<std::int64_t> labels_ =
      std::vector<std::int64_t>(std::size_t(pictures_.size()), none);
  std::map<std::int64_t, std::string> numbered_;
  std::size_t line_ = 0;
  std::int64_t next_ = 0;  ///< picture without a name
};

}  // namespace

std::vector<std::int64_t> ground_truth(const std::filesystem::path& file,
                                       const ImageIndex& pictures,
                                       const std::vector<std::string>& class_names) {
  return Reader(file, pictures, class_names).read();
}

}  // namespace parajoule::data
