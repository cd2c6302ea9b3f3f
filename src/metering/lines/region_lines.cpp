#include "metering/lines/region_lines.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <limits>
#include <utility>

namespace parajoule::lines {

namespace {

using base::Seconds;

/// The word before the next blank; takes both.
std::string_view word(std::string_view& line) {
  const std::size_t end = std::min(line.find(' '), line.size());
  const std::string_view found = line.substr(0, end);
  line.remove_prefix(std::min(end + 1, line.size()));
  return found;
}

template <class Number>
std::optional<Number> number(std::string_view text, int base = 10) {
  Number value{};
  std::from_chars_result result{};
  if constexpr (std::is_floating_point_v<Number>)
    result =
        std::from_chars(text.data(), text.data() + text.size(), value, std::chars_format::fixed);
  else
    result = std::from_chars(text.data(), text.data() + text.size(), value, base);
  if (result.ec != std::errc() || result.ptr != text.data() + text.size()) return {};
  // from_chars reads `nan` and `inf` too, and a record takes no larger times.
  if constexpr (std::is_floating_point_v<Number>)
    if (!(std::abs(value) < 1e11)) return {};
  return value;
}

void add_text(std::vector<std::string>& texts, std::string_view text) {
  constexpr std::size_t most = 20;
  if (texts.size() < most && !std::ranges::contains(texts, text)) texts.emplace_back(text);
}

}  // namespace

std::string decoded(std::string_view text) {
  std::string plain;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto code =
        text[i] == '%' ? number<unsigned char>(text.substr(i + 1, 2), 16) : std::nullopt;
    if (code && i + 2 < text.size()) {
      plain += char(*code);
      i += 2;
    } else {
      plain += text[i];
    }
  }
  return plain;
}

bool RegionLines::read_region(std::string_view kind, std::string_view line) {
  constexpr std::size_t most_open = 10'000;
  const std::string_view id = word(line);
  const auto seconds = number<double>(word(line));
  if (id.empty() || !seconds) return false;
  const Seconds at(*seconds);
  const auto found = open_.find(id);
  if (kind == "E" && (found == open_.end() || at < found->second.begin)) return false;
  if (found != open_.end()) {
    found->second.end = std::max(at, found->second.begin);
    told.phases.push_back(std::move(open_.extract(found).mapped()));
  }
  if (kind == "B" && open_.size() >= most_open)
    add_text(told.warnings, "a process has 10000 open regions, so further ones are left out");
  else if (kind == "B")
    open_.emplace(id, store::Phase{0, decoded(line), at, at});
  return true;
}

bool RegionLines::read_score(std::string_view line) {
  const auto seconds = number<double>(word(line));
  const auto rank = number<int>(word(line));
  const std::string_view text = word(line);
  double value = 0;
  const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (failure != std::errc() || end != text.data() + text.size()) return false;
  if (!seconds || !rank || *rank < 0 || line.empty()) return false;
  told.scores.push_back({Seconds(*seconds), *rank, decoded(line), value});
  return true;
}

bool RegionLines::read_steps(Sums sums, std::string_view counts) {
  constexpr std::int64_t most = std::int64_t(1) << 53;
  const std::string_view count = word(counts);
  const auto samples = count == "?" ? 0 : number<std::int64_t>(count);
  const auto waited = number<double>(word(counts));
  const std::int64_t tokens = number<std::int64_t>(word(counts)).value_or(0);
  if (!samples || *samples < 0 || *samples > most || !waited) return false;
  told.lacks_samples |= count == "?";
  lacks_tokens_ |= (count != "0" && tokens == 0) || tokens < 0 || tokens > most - told.tokens;
  told.tokens = lacks_tokens_ ? 0 : told.tokens + tokens;
  sums.samples = *samples;
  sums.tokens = std::max<std::int64_t>(0, tokens);
  sums.waited = *waited;
  sums_ = sums;
  return true;
}

bool RegionLines::read_line(std::string_view line) {
  constexpr std::size_t most_facts = 160;
  constexpr double most_steps_per_second = 1e5;
  const std::string_view kind = word(line);
  if (kind == "B" || kind == "E") return read_region(kind, line);
  if (kind == "V") return read_score(line);
  if (kind == "U" || kind == "W") {
    add_text(kind == "U" ? told.doubts : told.warnings, line);
    return true;
  }
  if (kind == "F") {
    const std::string key(word(line));
    if (told.facts.size() < most_facts || told.facts.contains(key)) told.facts[key] = line;
    return true;
  }
  if (kind == "R") {
    const auto rank = number<int>(word(line));
    if (!rank || *rank < 0) return false;
    told.trains = rank;
    told.gpu = word(line);
    told.ranks = number<int>(word(line)).value_or(0);
    told.stage = number<int>(word(line));
    return true;
  }
  const auto first = number<double>(word(line));
  if (first && kind == "S") return read_steps({.begin = *first, .end = *first, .steps = 1}, line);
  if (first && kind == "X" && told.trains) {
    const Seconds since(*first);
    std::erase_if(told.phases, [&](const store::Phase& phase) { return phase.begin >= since; });
    told.replaced_since = std::min(since, told.replaced_since.value_or(since));
    return true;
  }
  const auto end = number<double>(word(line));
  if (!first || !end || *end < *first || line.empty()) return false;
  if (kind == "P") told.phases.push_back({0, decoded(line), Seconds(*first), Seconds(*end)});
  if (kind != "M") return kind == "P";
  const auto steps = number<std::uint32_t>(word(line));
  if (!steps || *steps > 1 + most_steps_per_second * std::min(*end - *first, run_time.count()))
    return false;
  add_text(told.warnings,
           "some steps have estimated times, because they were not read in time; their counts are "
           "exact");
  return read_steps({.begin = *first, .end = *end, .steps = *steps}, line);
}

std::size_t RegionLines::read(std::string_view text, std::size_t most_steps) {
  std::size_t used = 0;
  while (told.steps.size() < most_steps) {
    if (sums_.done < sums_.steps) {
      const auto [begin, end, waited, steps, samples, tokens, done] = sums_;
      if (keeps_step_tokens) told.step_tokens.push_back(tokens / steps);
      told.steps.push_back(
          {.rank = 0,
           .step = steps_++,
           .seconds = Seconds(begin + (end - begin) * double(done + 1) / double(steps)),
           .samples = samples / steps + (done < samples % steps ? 1 : 0),
           .loss = std::numeric_limits<double>::quiet_NaN(),
           .sent_bytes = 0,
           .waited = Seconds(waited / double(steps))});
      ++sums_.done;
      continue;
    }
    const std::size_t end = text.find('\n', used);
    if (end == text.npos) break;
    if (!read_line(text.substr(used, end - used)) && told.misread < INT32_MAX) ++told.misread;
    used = end + 1;
  }
  return used;
}

std::vector<store::Phase> RegionLines::open_regions(Seconds now) const {
  std::vector<store::Phase> regions;
  for (const auto& [id, region] : open_)
    regions.emplace_back(region).end = std::max(region.begin, now);
  return regions;
}

void RegionLines::end(Seconds now) {
  for (store::Phase& region : open_regions(now)) told.phases.push_back(std::move(region));
  told.open += int(std::exchange(open_, {}).size());
}

ToldRegions regions_in(std::string_view text, int rank, Seconds last) {
  RegionLines lines;
  lines.keeps_step_tokens = true;
  lines.read(text, 1'000'000);
  lines.end(last);
  ToldRegions& told = lines.told;
  std::ranges::stable_sort(told.phases, {}, &store::Phase::begin);
  for (store::Phase& phase : told.phases) phase.rank = rank;
  for (store::Step& step : told.steps) {
    step.rank = rank;
    if (told.lacks_samples) step.samples = 0;
  }
  return std::move(told);
}

}  // namespace parajoule::lines
