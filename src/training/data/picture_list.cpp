#include "training/data/picture_list.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"

namespace parajoule::data {

namespace {

using namespace std::string_view_literals;

/// Reads fields that end with a zero byte.
class Fields {
 public:
  explicit Fields(std::string_view text) : left_(text) {}
  bool at_end() const { return left_.empty(); }
  std::optional<std::string_view> next() {
    const std::size_t end = left_.find('\0');
    if (end == left_.npos) return std::nullopt;
    const std::string_view field = left_.substr(0, end);
    left_.remove_prefix(end + 1);
    return field;
  }
  std::optional<std::uint64_t> number() {
    return base::parse_number<std::uint64_t>(next().value_or(""));
  }

 private:
  std::string_view left_;
};

constexpr std::string_view in_tar = "tar", in_folders = "folders";

}  // namespace

void PictureList::begin_class(std::string name) {
  class_names_.push_back(std::move(name));
  class_ends_.push_back(size());
}

void PictureList::add(std::string_view file, std::optional<Place> place) {
  base::ensure(!class_names_.empty(), "a picture is of a class");
  files_ += file;
  ends_.push_back(files_.size());
  if (place) places_.push_back(*place);
  class_ends_.back() = size();
}

std::int64_t PictureList::label(std::int64_t index) const {
  base::ensure(0 <= index && index < size(), "a sample lies in its data set");
  return std::ranges::upper_bound(class_ends_, index) - class_ends_.begin();
}

std::string_view PictureList::file(std::int64_t index) const {
  base::ensure(0 <= index && index < size(), "a sample lies in its data set");
  const auto i = std::size_t(index);
  const std::uint64_t begin = i == 0 ? 0 : ends_[i - 1];
  return std::string_view(files_).substr(begin, ends_[i] - begin);
}

PictureList::Place PictureList::place(std::int64_t index) const {
  base::ensure(0 <= index && index < std::int64_t(places_.size()),
               "a picture in a tar has a place");
  return places_[std::size_t(index)];
}

// The number of classes; of each its name and number of files; and those, with their places.
std::string PictureList::text() const {
  const bool placed = !places_.empty();
  std::string text = fmt::format("{}\0{}\0"sv, placed ? in_tar : in_folders, class_names_.size());
  std::int64_t index = 0;
  for (std::size_t c = 0; c < class_names_.size(); ++c) {
    text += fmt::format("{}\0{}\0"sv, class_names_[c], class_ends_[c] - index);
    for (; index < class_ends_[c]; ++index) {
      (text += file(index)) += '\0';
      if (!placed) continue;
      const Place at = place(index);
      fmt::format_to(std::back_inserter(text), "{}\0{}\0"sv, at.begin, at.bytes);
    }
  }
  return text;
}

std::optional<PictureList> PictureList::of(std::string_view text) {
  Fields fields(text);
  PictureList list;
  const bool placed = fields.next() == in_tar;
  const std::optional<std::uint64_t> classes = fields.number();
  if (!classes) return std::nullopt;
  for (std::uint64_t c = 0; c < *classes; ++c) {
    const std::optional<std::string_view> name = fields.next();
    const std::optional<std::uint64_t> files = fields.number();
    if (!name || !files) return std::nullopt;
    list.begin_class(std::string(*name));
    for (std::uint64_t i = 0; i < *files; ++i) {
      const std::optional<std::string_view> file = fields.next();
      if (!file) return std::nullopt;
      if (!placed) {
        list.add(*file);
        continue;
      }
      const std::optional<std::uint64_t> begin = fields.number(), bytes = fields.number();
      if (!begin || !bytes) return std::nullopt;
      list.add(*file, Place{*begin, *bytes});
    }
  }
  if (!fields.at_end()) return std::nullopt;
  return list;
}

}  // namespace parajoule::data
