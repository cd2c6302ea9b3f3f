#include "training/data/fingerprint.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>
#include <zlib.h>

#include "base/error.h"
#include "training/data/following.h"
#include "training/data/image_folder.h"
#include "training/data/text.h"

namespace parajoule::data {
namespace {

constexpr std::int64_t most_places = 64, tokens_of_place = 1024;

template <class Value>
std::int64_t crc_of(const std::vector<Value>& values, std::int64_t before = 0) {
  if (values.empty()) return before;
  return std::int64_t(crc32_z(uLong(before), reinterpret_cast<const Bytef*>(values.data()),
                              values.size() * sizeof(Value)));
}

/// Each file between the two tokens adds its first ones there, so that no shard goes unseen.
std::int64_t crc_of_text(const TokenFiles& files, std::int64_t begin, std::int64_t end) {
  std::int64_t crc = 0;
  for (const TokenFile& file : files.all()) {
    const std::int64_t first = std::max<std::int64_t>(begin, 0);
    if (const std::int64_t count = std::min(end, file.count) - first; count > 0)
      crc = crc_of(file.read(first, std::min(count, tokens_of_place)), crc);
    begin -= file.count;
    end -= file.count;
  }
  return crc;
}

std::int64_t crc_of_sample(const Dataset& set, std::int64_t index) try {
  if (const auto* folder = dynamic_cast<const ImageFolder*>(&set)) {
    std::vector<std::uint8_t> bytes;
    folder->files().read(index, bytes);
    return crc_of(bytes, folder->label(index));
  }
  if (const auto* pictures = dynamic_cast<const Pictures*>(&set))
    return crc_of(pictures->picture(index).pixels, pictures->label(index));
  std::vector<float> state(set.shape().count());
  dynamic_cast<const Following&>(set).series().read(index, state);
  return crc_of(state);
} catch (const base::Error& error) {
  if (error.fault != base::Fault::input) throw;
  return 0;  // A bad sample is reported when it is used.
}

[[noreturn]] void refuse_shared(const std::string& training, const std::string& validation) {
  throw base::Error(base::Fault::input,
                    fmt::format("the same data are in both sets: {} for training, and {} for "
                                "validation; validate on data that are not trained on",
                                training, validation));
}

/// Small files such as a licence may be in both sets, up to a tenth of the validation set.
void need_distinct_files(const TokenFiles& training, const TokenFiles& validation) {
  constexpr std::int64_t small = 1 << 16;
  const auto key = [](const TokenFile& file) {
    const std::int64_t count = std::min(file.count, tokens_of_place);
    std::int64_t crc = 0;
    for (const int half : {0, 1, 2})
      crc = crc_of(file.read((file.count - count) * half / 2, count), crc);
    return std::pair(file.count, crc);
  };
  std::map<std::pair<std::int64_t, std::int64_t>, std::string> held_out;
  for (const TokenFile& file : validation.all()) held_out[key(file)] = file.path;
  std::int64_t shared = 0;
  for (const TokenFile& file : training.all()) {
    if (held_out.lower_bound({file.count, 0}) == held_out.lower_bound({file.count + 1, 0}))
      continue;
    const auto same = held_out.extract(key(file));
    if (!same) continue;
    shared += file.count;
    if (file.count > small || shared > validation.count() / 10)
      refuse_shared(file.path, same.mapped());
  }
}

/// Real sets have some duplicates, so most of the images that are looked up must be found.
void need_distinct_images(const ImageFolder& training, const ImageFolder& validation) {
  const std::int64_t places = std::min(most_places, validation.size());
  std::map<std::pair<std::int64_t, std::string_view>, std::int64_t> held_out;
  for (std::int64_t place = 0; place < places; ++place) {
    const std::int64_t i = place * validation.size() / places;
    held_out[{validation.label(i), validation.files().name(i)}] = i;
  }
  for (std::int64_t i = 0, shared = 0; i < training.size(); ++i) {
    const auto same = held_out.find({training.label(i), training.files().name(i)});
    if (same == held_out.end()) continue;
    shared += int(crc_of_sample(training, i) == crc_of_sample(validation, same->second));
    if (shared > places / 2)
      refuse_shared(training.files().file(i), validation.files().file(same->second));
  }
}

}  // namespace

Fingerprint fingerprint_of(const Dataset& dataset) {
  constexpr std::int64_t most_values = 1 << 24;  // A state of the weather can have as many.
  const Dataset& set = dataset.whole();
  const auto* text = dynamic_cast<const Text*>(&set);
  const std::int64_t size = text ? text->tokens() : set.size();
  const std::int64_t places =
      std::min({size, most_places, 2 + most_values / std::int64_t(set.shape().count())});
  const auto at = [&](std::int64_t i) {
    return (text ? text->part().begin : 0) + i * size / places;
  };
  Fingerprint all;
  for (std::int64_t i = 0; i < places; ++i)
    all.push_back(text ? crc_of_text(text->part().files, at(i), at(i + 1))
                       : crc_of_sample(set, at(i)));
  return all;
}

Change change_between(const Fingerprint& then, const Fingerprint& now) {
  if (then == now) return Change::none;
  if (then.size() != now.size()) return Change::replaced;
  std::size_t differing = 0;
  for (std::size_t i = 0; i < now.size(); ++i) differing += then[i] != now[i];
  return differing > std::max<std::size_t>(1, now.size() / 10) ? Change::replaced : Change::edited;
}

void need_distinct(const Dataset& training, const Dataset& validation) {
  const Dataset &one = training.whole(), &other = validation.whole();
  if (const auto* text = dynamic_cast<const Text*>(&other); text && text->part().begin == 0)
    need_distinct_files(dynamic_cast<const Text&>(one).part().files, text->part().files);
  if (const auto* folder = dynamic_cast<const ImageFolder*>(&other))
    need_distinct_images(dynamic_cast<const ImageFolder&>(one), *folder);
  if (one.size() == other.size() && fingerprint_of(one) == fingerprint_of(other))
    refuse_shared(fmt::format("{} samples", one.size()), "equal ones");
}

}  // namespace parajoule::data
