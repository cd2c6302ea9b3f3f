#include "metering/measure/region_files.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "metering/measure/sharing.h"
#include "metering/store/file_name.h"
#include "metering/store/file_system.h"

namespace parajoule::measure {
namespace {

using base::Seconds;
using std::filesystem::path;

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
  // from_chars reads `nan` and `inf` too.
  if constexpr (std::is_floating_point_v<Number>)
    if (!std::isfinite(value)) return {};
  return value;
}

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

class Lines {
 public:
  Lines(int rank, Seconds last) : rank_(rank), last_(last) {}

  void take(std::string_view line) {
    const std::string_view kind = word(line);
    if (kind == "R" || kind == "P" || kind == "S") {
      told_.misread += training(kind, line) ? 0 : 1;
      return;
    }
    constexpr std::size_t most = 20;
    if (kind == "F") {
      const std::string key(word(line));
      if (told_.facts.size() < most) told_.facts[key] = line;
      return;
    }
    if (kind == "U" || kind == "W") {
      auto& texts = kind == "U" ? told_.doubts : told_.warnings;
      if (texts.size() < most) texts.emplace_back(line);
      return;
    }
    const std::string id(word(line));
    const auto seconds = number<double>(word(line));
    if (id.empty() || !seconds)
      ++told_.misread;
    else if (kind == "B")
      begin(id, Seconds(*seconds), decoded(line));
    else if (kind != "E" || !end(id, Seconds(*seconds)))
      ++told_.misread;
  }

  ToldRegions all() && {
    told_.open = int(open_.size());
    if (lacks_samples_)
      for (store::Step& step : told_.steps) step.samples = 0;
    if (lacks_tokens_) told_.tokens = 0;
    return std::move(told_);
  }

 private:
  void begin(const std::string& id, Seconds at, std::string name) {
    open_[id] = told_.phases.size();
    told_.phases.push_back(
        {.rank = rank_, .name = std::move(name), .begin = at, .end = std::max(at, last_)});
  }

  bool end(const std::string& id, Seconds at) {
    const auto found = open_.find(id);
    if (found == open_.end() || at < told_.phases[found->second].begin) return false;
    told_.phases[found->second].end = at;
    open_.erase(found);
    return true;
  }

  bool training(std::string_view kind, std::string_view line) {
    if (kind == "R") {
      const auto rank = number<int>(word(line));
      if (!rank || *rank < 0) return false;
      told_.trains = rank;
      told_.gpu = word(line);
      told_.ranks = number<int>(word(line)).value_or(0);
      told_.stage = number<int>(word(line));
      return true;
    }
    const auto first = number<double>(word(line));
    if (kind == "P") {
      const auto end = number<double>(word(line));
      if (!first || !end || *end < *first || line.empty()) return false;
      told_.phases.push_back(
          {.rank = rank_, .name = decoded(line), .begin = Seconds(*first), .end = Seconds(*end)});
      return true;
    }
    const std::string_view count = word(line);
    const auto samples = count == "?" ? 0 : number<std::int64_t>(count);
    const auto waited = number<double>(word(line));
    const auto tokens = line.empty() ? 0 : number<std::uint32_t>(word(line));
    if (!first || !samples || *samples < 0 || !waited) return false;
    lacks_samples_ = lacks_samples_ || count == "?";
    lacks_tokens_ = lacks_tokens_ || (count != "0" && tokens.value_or(0) == 0);
    told_.tokens += tokens.value_or(0);
    told_.steps.push_back({.rank = rank_,
                           .step = std::int64_t(told_.steps.size()),
                           .seconds = Seconds(*first),
                           .samples = *samples,
                           .loss = std::numeric_limits<double>::quiet_NaN(),
                           .sent_bytes = 0,
                           .waited = Seconds(*waited)});
    return true;
  }

  int rank_;
  Seconds last_;
  ToldRegions told_;
  std::map<std::string, std::size_t> open_;
  bool lacks_samples_ = false;  ///< of some step
  bool lacks_tokens_ = false;
};

/// Deals out what the user has said of a step, in turn among the ranks.
void apply(const PerStep& given, int ranks, ToldRegions& told) {
  const std::int64_t turn = ranks - 1 - told.trains.value_or(0) % ranks;
  const auto dealt = [&](std::int64_t each, std::int64_t steps) {
    return (each * steps + turn) / ranks;
  };
  if (given.tokens) told.tokens = dealt(*given.tokens, std::int64_t(told.steps.size()));
  if (!given.samples) return;
  told.doubts.clear();
  for (store::Step& step : told.steps)
    step.samples = dealt(*given.samples, step.step + 1) - dealt(*given.samples, step.step);
}

constexpr std::size_t most_of_a_process = 256 << 20;  // bytes: millions of regions

const std::string folder_name = "parajoule-regions-";

}  // namespace

ToldRegions regions_in(std::string_view text, int rank, Seconds last) {
  Lines lines(rank, last);
  for (std::size_t end; (end = text.find('\n')) != text.npos; text.remove_prefix(end + 1))
    lines.take(text.substr(0, end));
  return std::move(lines).all();
}

RegionFiles RegionFiles::make(const path& memory) {
  RegionFiles files;
  std::error_code failed;
  std::vector<path> places = store::temporary_folders();
  places.insert(places.begin(), memory);
  for (const path& place : places) {
    std::string draft = place / "parajoule-draft-XXXXXX";
    if (place.empty() || !mkdtemp(draft.data())) continue;
    files.lock_ = store::lock_folder(draft);
    files.folder_ = place / (folder_name + draft.substr(draft.size() - 6));
    store::remove_unlocked_folders(place, folder_name);
    std::filesystem::rename(draft, files.folder_, failed);
    if (failed) files.folder_ = draft;
    break;
  }
  if (files.folder_.empty())
    files.troubles_.push_back("regions are not recorded, because there is no folder for them");
  return files;
}

RegionFiles RegionFiles::in(const path& folder) {
  RegionFiles files;
  std::error_code failed;
  std::filesystem::create_directory(folder, failed);
  if (!failed) files.folder_ = folder;
  return files;
}

RegionFiles::~RegionFiles() {
  std::error_code nothing;
  if (!folder_.empty()) std::filesystem::remove_all(folder_, nothing);
}

RegionFiles::RegionFiles(RegionFiles&& other) noexcept
    : folder_(std::exchange(other.folder_, {})),
      lock_(std::move(other.lock_)),
      steps_(std::move(other.steps_)),
      settings_(std::move(other.settings_)),
      troubles_(std::move(other.troubles_)) {}

RegionFiles& RegionFiles::operator=(RegionFiles&& other) noexcept {
  std::swap(folder_, other.folder_);
  std::swap(lock_, other.lock_);
  std::swap(steps_, other.steps_);
  std::swap(settings_, other.settings_);
  std::swap(troubles_, other.troubles_);
  return *this;
}

std::map<std::string, std::string> RegionFiles::environment() const {
  if (folder_.empty()) return {};
  return {{"PARAJOULE_REGIONS", folder_.string()}};
}

std::vector<store::Phase> RegionFiles::phases(std::chrono::steady_clock::time_point start,
                                              const PerStep& given) {
  const Seconds origin = start.time_since_epoch();
  const Seconds now = std::chrono::steady_clock::now().time_since_epoch();
  std::vector<path> names;
  std::error_code failed;
  for (auto entry = std::filesystem::directory_iterator(folder_, failed);
       !failed && entry != std::filesystem::directory_iterator(); entry.increment(failed))
    if (std::error_code unknown; !entry->is_directory(unknown)) names.push_back(entry->path());
  std::ranges::sort(names);
  std::vector<ToldRegions> all;
  for (const path& name : names) all.push_back(told_in(name, now));
  std::ranges::stable_sort(all, {}, [](const ToldRegions& told) {
    return told.trains.value_or(std::numeric_limits<int>::max());
  });
  const auto training = std::ranges::count_if(all, [](auto& told) { return bool(told.trains); });
  std::vector<store::Phase> phases;
  for (std::size_t process = 0; process < all.size(); ++process) {
    ToldRegions& told = all[process];
    if (told.trains) apply(given, told.ranks > 0 ? told.ranks : int(training), told);
    for (store::Phase& phase : told.phases) {
      phase.rank = int(process);
      phase.begin -= origin;
      phase.end -= origin;
      phases.push_back(std::move(phase));
    }
    for (store::Step& step : told.steps) {
      step.rank = int(process);
      step.seconds -= origin;
      steps_.push_back(step);
    }
  }
  add_ranks(all, given);
  return phases;
}

void RegionFiles::add_ranks(const std::vector<ToldRegions>& all, const PerStep& given) {
  std::vector<TrainingRank> ranks;
  for (const ToldRegions& told : all)
    if (told.trains)
      ranks.push_back({.process = int(ranks.size()),
                       .rank = *told.trains,
                       .node = 0,
                       .ranks = told.ranks,
                       .gpu = told.gpu == "-" ? "" : told.gpu,
                       .tokens = told.tokens,
                       .stage = told.stage,
                       .facts = told.facts});
  const auto warn = [&](const std::string& text) {
    if (std::ranges::count(troubles_, text) == 0) troubles_.push_back(text);
  };
  for (const std::string& text : count_once(ranks, steps_, given)) warn(text);
  for (const TrainingRank& rank : ranks) {
    add_rank_settings(rank, "found", settings_);
    const ToldRegions& told = all[std::size_t(rank.process)];
    for (const std::string& text : told.warnings) warn(text);
    if (rank.counts_samples)
      for (std::string text : told.doubts)  // The reason comes last, because a summary may cut it.
        warn(text.insert(std::min(text.find(':'), text.size()), " (--samples-per-step sets them)"));
  }
}

/// Of one process; nothing of a file that cannot be read.
ToldRegions RegionFiles::told_in(const path& file, Seconds last) {
  const std::string process = file.filename().string();
  ToldRegions told;
  try {
    told = regions_in(base::plain_text(file, most_of_a_process, base::Links::refused), 0, last);
  } catch (const base::Error& error) {
    troubles_.push_back(fmt::format("regions: {}", error.what()));
  }
  if (told.open > 0)
    troubles_.push_back(
        fmt::format("{} of process {} not ended, and counted until the command's end",
                    told.open == 1 ? "1 region" : fmt::format("{} regions", told.open), process));
  if (told.misread > 0)
    troubles_.push_back(
        fmt::format("{} lines of regions of process {} could not be read", told.misread, process));
  return told;
}

}  // namespace parajoule::measure
