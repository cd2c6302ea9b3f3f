#include "training/data/text.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/seed.h"

namespace parajoule::data {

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
