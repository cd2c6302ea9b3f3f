#include "training/data/text.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/seed.h"
#include "training/data/read_file.h"
#include "training/weather/npy.h"

namespace parajoule::data {
namespace {

/// The first bytes of a file. Throws if they are those of gzip, zip, xz, Zstandard or Parquet.
std::string unpacked_head(const OpenFile& file) {
  std::vector<std::uint8_t> bytes(4096);
  bytes.resize(file.read(0, bytes));
  std::string head(bytes.begin(), bytes.end());
  for (const char* magic : {"\x1f\x8b\x08", "PK\3\4", "\3757zXZ", "\x28\xb5\x2f\xfd", "PAR1\x15"})
    if (head.starts_with(magic))
      data::refuse(file.path(), "is compressed or an archive; unpack it first");
  return head;
}

TokenFile npy_tokens(const OpenFile& file, std::string_view head) {
  weather::NpyHeader header;
  try {
    header = weather::npy_header(head, weather::NpyValues::integers);
  } catch (const base::Error& error) {
    data::refuse(file.path(), error.what());
  }
  if (file.size() < header.begin + std::uint64_t(header.count()) * header.element)
    data::refuse(file.path(), "a .npy file that is cut short");
  return {file.path(), header.begin, header.count(), header.element, header.is_signed};
}

/// A file without a header would give wrong tokens silently if it were of another type.
void check_raw_tokens(const OpenFile& file, std::string_view head, std::size_t bytes) {
  constexpr std::size_t enough = 256;
  if (head.size() < enough) return;
  if (std::ranges::all_of(head, [](unsigned char c) { return c >= '\t'; }))
    data::refuse(file.path(), "is text, not tokens; use data = \"text\"");
  // Tokens are below 2^20, so the upper half of a wider type is small where the lower one is not.
  unsigned lower = 0, upper = 0;
  for (std::size_t i = 0; i < head.size(); ++i)
    (i / bytes % 2 == 0 ? lower : upper) |= unsigned(std::uint8_t(head[i])) << 8 * (i % 2);
  if (lower > 0 && upper <= lower >> 12)
    data::refuse(file.path(),
                 fmt::format("seems to have tokens of more than {} bits; set tokens.type, or "
                             "save them as a .npy file",
                             8 * bytes));
}

void read_tokens(const TokenFile& file, std::int64_t first, std::span<std::int64_t> into) {
  std::vector<std::uint8_t> raw(into.size() * file.bytes);
  if (OpenFile(file.path).read(file.begin + std::uint64_t(first) * file.bytes, raw) < raw.size())
    data::refuse(file.path, "has become shorter since the start");
  for (std::size_t i = 0; i < into.size(); ++i) {
    const std::span digits = std::span(raw).subspan(i * file.bytes, file.bytes);
    std::uint64_t value = file.is_signed && digits.back() >= 128 ? UINT64_MAX : 0;
    for (std::size_t k = digits.size(); k-- > 0;) value = value << 8 | digits[k];
    into[i] = std::int64_t(value);
  }
}

}  // namespace

TokenFile text_file(const std::filesystem::path& path) {
  const OpenFile file(path);
  const std::string head = unpacked_head(file);
  if (head.starts_with("\xff\xfe") || head.starts_with("\xfe\xff"))
    data::refuse(path, "is UTF-16; convert it with `iconv -f UTF-16 -t UTF-8`");
  if (head.find('\0') != head.npos)
    data::refuse(
        path,
        "has zero bytes, so it is not UTF-8 text; choose a folder's files with text.ending, "
        "or use data = \"tokens\" for tokens");
  const std::uint64_t mark = head.starts_with("\xef\xbb\xbf") ? 3 : 0;
  return {.path = path, .begin = mark, .count = std::int64_t(file.size() - mark)};
}

TokenFile token_file(const std::filesystem::path& path, std::size_t bytes) {
  const OpenFile file(path);
  const std::string head = unpacked_head(file);
  if (head.starts_with("\x93NUMPY")) return npy_tokens(file, head);
  check_raw_tokens(file, head, bytes);
  if (file.size() % bytes != 0)
    data::refuse(
        path, fmt::format("its {} bytes are not a whole number of {}-bit tokens; it is cut short, "
                          "or needs another tokens.type",
                          file.size(), 8 * bytes));
  return {.path = path, .count = std::int64_t(file.size() / bytes), .bytes = bytes};
}

void TokenFiles::append(TokenFile file) {
  ends_.push_back(count() + file.count);
  files_.push_back(std::move(file));
}

void TokenFiles::read(std::int64_t first, std::span<std::int64_t> into,
                      std::int64_t vocabulary) const {
  base::ensure(first >= 0 && first + std::ssize(into) <= count(), "tokens are within their files");
  while (!into.empty()) {
    const auto end = std::ranges::upper_bound(ends_, first);
    const TokenFile& file = files_[std::size_t(end - ends_.begin())];
    const std::int64_t within = first - (*end - file.count);
    const std::span part = into.first(std::min(into.size(), std::size_t(*end - first)));
    read_tokens(file, within, part);
    const auto bad = std::ranges::find_if(part, [&](auto t) { return t < 0 || t >= vocabulary; });
    if (bad != part.end())
      data::refuse(
          file.path,
          fmt::format("token {} at position {} is {}", *bad, within + (bad - part.begin()),
                      *bad < 0 ? "negative; remove such tokens"
                               : fmt::format("outside the vocabulary of {}; raise gpt2.vocabulary",
                                             vocabulary)));
    first += std::ssize(part);
    into = into.subspan(part.size());
  }
}

Text::Text(Part part, std::int64_t vocabulary) : part_(std::move(part)), vocabulary_(vocabulary) {}

void Text::cut(std::int64_t context, std::int64_t vocabulary) {
  if (tokens() <= context)
    throw base::Error(base::Fault::input,
                      fmt::format("too little text: a sample needs {} tokens, but {} has {}; use "
                                  "more text or a shorter gpt2.context",
                                  context + 1, part_.name, tokens()));
  context_ = context;
  if (vocabulary > 0) vocabulary_ = vocabulary;
}

std::int64_t Text::scan(std::int64_t most) const {
  constexpr std::int64_t at_once = 1 << 16;
  const std::int64_t end = part_.begin + std::min(most, tokens());
  std::int64_t largest = 0;
  std::vector<std::int64_t> piece;
  for (std::int64_t first = part_.begin; first < end; first += at_once) {
    piece.resize(std::size_t(std::min(at_once, end - first)));
    part_.files.read(first, piece, vocabulary_);
    largest = std::max(largest, std::ranges::max(piece));
  }
  return largest;
}

int Text::fill(std::int64_t index, const View& view, const Room& room) const {
  std::int64_t first = part_.begin + index * context_;
  if (const auto& chance = view.augmented; chance && chance->epoch > 0) {
    auto stream =
        base::stream(chance->seed, base::Purpose::augmentation, std::uint64_t(chance->epoch));
    first += std::int64_t(stream.below(std::uint64_t(context_)));
  }
  std::vector<std::int64_t> window(std::size_t(context_) + 1);
  part_.files.read(std::min(first, part_.end - std::ssize(window)), window, vocabulary_);
  std::copy(window.begin(), window.end() - 1, room.input.begin());
  std::copy(window.begin() + 1, window.end(), room.target.as<std::int64_t>().begin());
  return 0;
}

}  // namespace parajoule::data
