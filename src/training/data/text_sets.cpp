// The options of `text` and `tokens`, and which files make up their sets.

#include <algorithm>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/packaged.h"
#include "training/data/file_names.h"
#include "training/data/read_file.h"
#include "training/data/sets.h"
#include "training/data/text.h"

namespace parajoule::data {
namespace {

namespace fs = std::filesystem;

/// A file itself, or the files below a folder in the order of their paths, without `other`.
std::vector<fs::path> text_paths(const fs::path& path, const std::string& ending,
                                 const fs::path& other) {
  std::error_code failed, unknown;
  if (!fs::is_directory(path, unknown)) return {path};
  std::vector<fs::path> paths;
  for (fs::recursive_directory_iterator entry(path, failed), end; !failed && entry != end;
       entry.increment(failed)) {
    const std::string name = entry->path().filename();
    if (is_hidden(name) || fs::equivalent(*entry, other, unknown))
      entry.disable_recursion_pending();
    else if (!entry->is_directory(unknown) && name.ends_with(ending))
      paths.push_back(*entry);
  }
  if (failed) data::refuse(path, "cannot be listed: " + failed.message());
  if (paths.empty())
    data::refuse(path, ending.empty() ? "has no files" : "has no files that end in " + ending);
  std::ranges::sort(paths);
  return paths;
}

Text::Part text_part(std::string_view set, const base::Settings& settings, Split split,
                     const std::function<TokenFile(const fs::path&)>& open) {
  std::string path = base::packaged_data(settings.word("path"));
  std::string other = base::packaged_data(settings.word("validation"));
  if (path.empty())
    throw base::Error(base::Fault::usage,
                      fmt::format("{}.path: is missing; name the file or folder to train on", set));
  if (split != Split::training && !other.empty()) std::swap(path, other);
  TokenFiles files;
  for (const fs::path& file : text_paths(path, settings.word("ending"), other))
    files.append(open(file));
  const std::int64_t count = files.count(), border = count - count / 10;
  if (count == 0) data::refuse(path, "is empty");
  if (!other.empty()) return {std::move(files), 0, count, path};
  if (split == Split::training)
    return {std::move(files), 0, border, "the training part of " + path};
  return {std::move(files), border, count, "the held-out last tenth of " + path};
}

std::unique_ptr<Dataset> open_text(const base::Settings& settings, Split split) {
  return std::make_unique<Text>(text_part("text", settings, split, text_file), 256);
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
      {"path", word, "", "a file, or a folder whose files are joined in the order of their paths"},
      {"validation", word, "", "file or folder to validate on; without it, the last tenth"},
      {"ending", word, ending, "of a folder, only the files whose names end with this"}};
}

}  // namespace

Kind text() {
  return {.name = "text",
          .summary = "text files for a language model; each byte is a token",
          .options = text_options(""),
          .open = open_text};
}

Kind tokens() {
  std::vector<base::Option> options = text_options(".bin");
  options.push_back({"type",
                     base::Option::Kind::word,
                     "uint16",
                     "type of a token, except in .npy files",
                     {"uint16", "uint32"}});
  return {.name = "tokens",
          .summary = "tokenised text for a language model: files of integers, raw (.bin) or .npy",
          .options = std::move(options),
          .open = open_tokens};
}

}  // namespace parajoule::data
