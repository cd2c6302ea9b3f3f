// The options of `text` and `tokens`, and which files make up their sets.

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/find_files.h"
#include "base/packaged.h"
#include "training/data/read_file.h"
#include "training/data/sets.h"
#include "training/data/text.h"

namespace parajoule::data {
namespace {

namespace fs = std::filesystem;

bool has_token_header(const fs::path& file) try {
  using enum base::FileKind;
  const base::FileKind kind = OpenFile(file).format().kind;
  return kind == npy || kind == safetensors || kind == llmc_tokens || kind == lit_tokens;
} catch (const base::Error&) {
  return false;
}

struct TextPaths {
  std::vector<fs::path> files, left_out;
};

/// A folder without .bin files gives those whose header says that they may have tokens.
TextPaths text_paths(const std::string& path, const std::string& ending) {
  TextPaths found;
  found.files = base::find_files(path, [&](const fs::path& file) {
    if (base::has_ending(file.filename().native(), ending)) return true;
    if (ending == ".bin" && has_token_header(file)) found.left_out.push_back(file);
    return false;
  });
  if (found.files.empty()) std::swap(found.files, found.left_out);
  return found;
}

/// A set that contains all files of the other and more gives them up.
void remove_other_set(std::vector<fs::path>& files, const std::vector<fs::path>& others) {
  std::error_code broken;
  const auto real = [&](const fs::path& file) { return fs::weakly_canonical(file, broken); };
  std::set<fs::path> own, other;
  for (const fs::path& file : files) own.insert(real(file));
  for (const fs::path& file : others) other.insert(real(file));
  if (own != other && std::ranges::includes(own, other))
    std::erase_if(files, [&](const fs::path& file) { return other.contains(real(file)); });
}

Text::Part text_part(std::string_view set, const base::Settings& settings, Split split,
                     const std::function<TokenFile(const fs::path&)>& open) {
  std::string path = base::packaged_data(settings.word("path"));
  std::string other = base::packaged_data(settings.word("validation"));
  if (path.empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("{}.path: is missing; name the file or folder to train on", set));
  if (split != Split::training && !other.empty()) std::swap(path, other);
  const std::string& ending = settings.word("ending");
  TextPaths paths = text_paths(path, ending);
  if (!other.empty() && !base::paths_matching(other).empty())
    remove_other_set(paths.files, text_paths(other, ending).files);
  if (paths.files.empty())
    data::refuse(path, ending.empty() ? "has no files"
                                      : fmt::format("has no files that end in {}; set {}.ending",
                                                    ending, set));
  Text::Part part{.files = {}, .begin = 0, .end = 0, .name = path};
  LineCounts lines;
  for (const fs::path& file : paths.files) {
    part.files.append(open(file));
    lines.add(part.files.all().back().line_counts);
  }
  lines.need_few_bad();
  if (lines.bad > 0) part.warnings.push_back(lines.warning());
  for (const fs::path& file : paths.left_out)
    part.warnings.push_back(fmt::format("{}: is left out by {}.ending", file.string(), set));
  part.end = part.files.count();
  if (part.end == 0) data::refuse(path, "is empty");
  if (!other.empty()) return part;
  const bool training = split == Split::training;
  (training ? part.end : part.begin) = part.end - part.end / 10;
  part.name = (training ? "the training part of " : "the held-out last tenth of ") + path;
  return part;
}

std::unique_ptr<Dataset> open_text(const base::Settings& settings, Split split) {
  const auto open = [&](const fs::path& path) { return text_file(path, settings.word("field")); };
  return std::make_unique<Text>(text_part("text", settings, split, open), 256);
}

std::unique_ptr<Dataset> open_tokens(const base::Settings& settings, Split split) {
  constexpr std::int64_t vocabulary_of_gpt2 = 50257;
  const std::size_t bytes = settings.word("type") == "uint16" ? 2 : 4;
  const auto open = [bytes](const fs::path& path) { return token_file(path, bytes); };
  return std::make_unique<Text>(text_part("tokens", settings, split, open), vocabulary_of_gpt2);
}

std::vector<base::Option> text_options(std::string_view ending) {
  constexpr auto word = base::Option::Kind::word;
  return {
      {"path", word, "", "file, folder or pattern; files are joined in the order of their paths"},
      {"validation", word, "",
       "file, folder or pattern to validate on; without it, the last tenth"},
      {"ending", word, ending, "in a folder, read only the files whose names have this ending"}};
}

}  // namespace

Kind text() {
  std::vector<base::Option> options = text_options("");
  options.push_back({"field", base::Option::Kind::word, "text",
                     "the field that has the text in JSON Lines files; if empty, the files are "
                     "read as plain text"});
  return {.name = "text",
          .summary = "text files for a language model; each byte is a token",
          .options = std::move(options),
          .open = open_text};
}

Kind tokens() {
  std::vector<base::Option> options = text_options(".bin");
  options.push_back({"type",
                     base::Option::Kind::word,
                     "uint16",
                     "type of a token, in files without a header",
                     {"uint16", "uint32"}});
  return {.name = "tokens",
          .summary = "tokenised text for a language model: files of integers, raw (.bin) or .npy",
          .options = std::move(options),
          .open = open_tokens};
}

}  // namespace parajoule::data
