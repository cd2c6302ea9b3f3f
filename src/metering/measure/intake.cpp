#include "metering/measure/intake.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/lines/region_files.h"
#include "metering/measure/python_hook.h"
#include "metering/measure/sharing.h"
#include "metering/store/file_name.h"

namespace parajoule::measure {

using base::Seconds;
using std::filesystem::path;

namespace {

constexpr int first_process_without_rank = 100'000;

/// Deals out what the user has said of each step, in turn among the ranks.
std::int64_t dealt(std::int64_t each, std::int64_t steps, int rank, int ranks) {
  return (each * steps + ranks - 1 - rank % ranks) / ranks;
}

bool is_own(const path& folder) {
  struct stat about{};
  return lstat(folder.c_str(), &about) == 0 && about.st_uid == geteuid();
}

/// Whether one of our own writers has made this file, which they do only to write a line into it.
bool is_never_left_empty(const path& name) {
  return name.filename() == "dropped" || name.filename().string().contains("-torch-");
}

/// Another user may have taken the name of a deleted folder.
bool make_own_folder(const path& folder) {
  return mkdir(folder.c_str(), 0700) == 0 || is_own(folder);
}

/// The next `measure` on this node would remove a folder of tasks that nobody has locked.
base::Descriptor restore_parent(const path& parent) {
  if (!make_own_folder(parent)) return base::Descriptor();
  base::Descriptor lock(open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock >= 0 && flock(lock, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) lock.close();
  return lock;
}

}  // namespace

Intake::Intake(Options options)
    : options_(std::move(options)),
      owns_parent_(is_own(options_.folder.parent_path())),
      next_process_(options_.expects_ranks ? first_process_without_rank : 0) {
  offer_freeing();
}

void Intake::offer_freeing() const {
  std::error_code failed;
  if (!options_.folder.empty() && lines::can_free_in(options_.folder))
    std::filesystem::create_directory(options_.folder / "freed", failed);
}

void Intake::warn(const std::string& text) {
  constexpr std::size_t most = 1000;
  if (warnings_.size() < most && warnings_.insert(text).second)
    rows_.notes.push_back({.seconds = now_, .severity = store::Severity::warning, .text = text});
}

void Intake::set(store::Setting setting) {
  const auto [known, is_new] = settings_.try_emplace(setting.key);
  if (std::exchange(known->second, setting.value) != setting.value || is_new)
    rows_.settings.push_back(std::move(setting));
}

void Intake::list_folder() {
  if (options_.folder.empty()) return;
  std::error_code failed, unknown;
  for (auto entry = std::filesystem::directory_iterator(options_.folder, failed);
       !failed && entry != std::filesystem::directory_iterator(); entry.increment(failed))
    if (!entry->is_directory(unknown))
      add_file(entry->path());
    else if (entry->path().filename().string().starts_with(python_hook_prefix))
      python_hooks_.insert(entry->path());
  needs_restoring_ |= failed == std::errc::no_such_file_or_directory;
}

void Intake::restore_folder() {
  const path& folder = options_.folder;
  warn(
      fmt::format("a process may be missing, because '{}' was emptied during the job; systemd does "
                  "that at a logout, unless RemoveIPC=no",
                  folder.string()));
  if (owns_parent_) parent_lock_ = restore_parent(folder.parent_path());
  if ((owns_parent_ && parent_lock_ < 0) || !make_own_folder(folder)) return;
  if (base::Descriptor lock = store::lock_folder(folder); lock >= 0) folder_lock_ = std::move(lock);
  offer_freeing();
  try {
    for (const path& hook : python_hooks_)
      if (access((hook / "sitecustomize.py").c_str(), F_OK) != 0) write_python_hook(hook);
  } catch (const base::Error& error) {
    warn(fmt::format("ranks that start later are not recorded: {}", error.what()));
  }
  needs_restoring_ = !make_own_folder(folder / "restored");
}

/// A file that was renamed is read on from where it was.
void Intake::add_file(const path& name) {
  struct stat about{};
  if (files_.contains(name) || lstat(name.c_str(), &about) != 0) return;
  const auto same =
      std::ranges::find(files_, about.st_ino, [](const auto& file) { return file.second.inode; });
  const bool has_moved = same != files_.end() && access(same->first.c_str(), F_OK) != 0;
  files_.emplace(name, has_moved ? std::move(files_.extract(same).mapped()) : File());
}

void Intake::read_file(const path& name, File& file, bool is_last) {
  constexpr std::int64_t of_all_files = 2 << 20, longest_line = 64 << 10, page = 4096;
  constexpr int flags = O_NONBLOCK | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC;
  file.has_more = false;
  base::Descriptor opened = std::move(file.kept_open);
  if (opened < 0) opened = base::Descriptor(open(name.c_str(), O_RDWR | flags));
  if (opened < 0 && errno == EACCES) opened = base::Descriptor(open(name.c_str(), flags));
  const auto refuse = [&](const char* why) {
    warn(fmt::format("regions: cannot read '{}': {}", name.string(), why));
  };
  file.can_go = opened < 0 && errno == ENOENT;
  if (file.can_go) return;
  if (opened < 0) return refuse(errno == ELOOP ? "it is a symbolic link" : std::strerror(errno));
  file.is_writer_gone =
      file.lines.told.facts.contains("locked") && flock(opened, LOCK_EX | LOCK_NB) == 0;
  struct stat about{};
  if (fstat(opened, &about) != 0 || !S_ISREG(about.st_mode))
    return refuse("it is not a regular file");
  file.inode = about.st_ino;
  if (about.st_nlink == 0 && !std::exchange(file.is_deleted, true)) needs_restoring_ = true;
  if (about.st_size < file.read) file.read = file.freed = 0;  // It was written anew.
  const std::int64_t size = std::min<std::int64_t>(file.last_size, about.st_size);
  if (is_last) file.last_size = size;

  const std::int64_t most = std::max(longest_line, of_all_files / std::ssize(files_));
  std::string text(std::size_t(std::min(most, size - file.read)), '\0');
  text.resize(
      std::size_t(std::max<ssize_t>(0, pread(opened, text.data(), text.size(), file.read))));
  const auto most_steps = std::size_t(most / 32);
  file.lines.run_time = now_;
  std::size_t used = file.lines.read(text, most_steps);
  file.outer.append(options_.outer_folder, name, std::string_view(text).substr(0, used));
  if (std::ssize(text) == most && !text.contains('\n')) {
    ++file.lines.told.misread;
    used = text.size();
  }
  file.read += std::int64_t(used);
  file.has_more = std::ssize(text) == most || file.lines.told.steps.size() >= most_steps;
  file.unfinished_line = file.has_more ? "" : text.substr(used);

  const auto by_saver =
      options_.read_by_saver && !file.is_deleted ? options_.read_by_saver(name) : std::nullopt;
  const std::int64_t done = std::min(file.read, by_saver.value_or(file.read));
  if (done / page > file.freed / page) lines::free_beginning(opened, file.freed = done);
  file.can_go = file.is_writer_gone && !file.has_more && done == file.read &&
                (file.is_deleted || unlink(name.c_str()) == 0);
  constexpr std::size_t most_kept_open = 128;
  if (file.lines.told.facts.contains("locked") &&
      (file.lines.told.trains || file.is_deleted || files_.size() <= most_kept_open))
    file.kept_open = std::move(opened);
}

/// A program that joins its lines leaves the last one without a break. But a kill may also have cut
/// a line short, as it must have in the locked files of our own writers, so only the end of a step
/// or of a region is believed.
void Intake::read_unfinished_line(const path& name, File& file) {
  const std::string line = std::exchange(file.unfinished_line, {});
  if (line.empty() || file.lines.told.facts.contains("locked")) return;
  if (!line.starts_with("S ") && !line.starts_with("E "))
    return warn(fmt::format("the last line of process {} is left out, because it has no line break",
                            name.filename().string()));
  file.lines.read(line + '\n', SIZE_MAX);
  file.outer.append(options_.outer_folder, name, line + '\n');
}

/// A rank's process has the rank as its number, unless that is taken, as after a restart.
void Intake::number_processes() {
  const std::size_t before = processes_.size();
  for (auto& [name, file] : files_) {
    const lines::ToldRegions& told = file.lines.told;
    if (!told.trains) continue;
    const int ranks = std::clamp(told.ranks, 1, first_process_without_rank);
    for (int number = *told.trains % first_process_without_rank; !file.process; number += ranks)
      if (processes_.insert(number).second) file.process = number;
    if (ranks_.try_emplace(*file.process).second) newest_rank_ = now_;
  }
  for (auto& [name, file] : files_)
    for (; !file.process && file.lines.has_rows(); ++next_process_)
      if (processes_.insert(next_process_).second) file.process = next_process_;
  if (processes_.size() > before)
    set({std::string(processes_key), ranges_text(processes_), "found"});
}

void Intake::describe_rank(File& file) {
  lines::ToldRegions& told = file.lines.told;
  TrainingRank& rank = ranks_.at(*file.process);
  rank = {.process = *file.process,
          .rank = *told.trains,
          .node = 0,
          .ranks = told.ranks,
          .gpu = told.gpu == "-" ? "" : told.gpu,
          .tokens = told.tokens,
          .stage = told.stage,
          .facts = told.facts,
          .lacks_samples = told.lacks_samples,
          .stepped = rank.stepped,
          .ended = file.is_writer_gone ? rank.ended.value_or(now_) : rank.ended};
  rank.facts.erase("locked");
  const int ranks = told.ranks > 0 ? told.ranks : int(ranks_.size());
  const auto [samples, tokens] = options_.given;
  for (store::Step& step : told.steps) {
    rank.stepped = {rank.stepped ? rank.stepped->begin : step.seconds, step.seconds};
    file.steps = step.step + 1;
    if (samples)
      step.samples = dealt(*samples, file.steps, rank.rank, ranks) -
                     dealt(*samples, step.step, rank.rank, ranks);
    if (without_samples_.contains(rank.process)) step.samples = 0;
  }
  if (tokens) rank.tokens = dealt(*tokens, file.steps, rank.rank, ranks);
  if (!samples) doubts_[rank.process] = told.doubts;
}

void Intake::take_rows(File& file) {
  constexpr std::size_t most_open_rows = 1000;  // They are written again twice a second.
  lines::ToldRegions& told = file.lines.told;
  for (const std::string& text : told.warnings) warn(text);
  if (!file.process) return;
  const auto add = [&](std::vector<store::Phase> phases, std::vector<store::Phase>& rows) {
    if (!told.trains) std::ranges::stable_sort(phases, {}, &store::Phase::begin);
    for (store::Phase& phase : phases)
      rows.push_back({*file.process, std::move(phase.name), phase.begin - options_.origin,
                      phase.end - options_.origin});
  };
  if (const auto since = std::exchange(told.replaced_since, {}))
    rows_.replaced_phases.emplace_back(*file.process, *since - options_.origin);
  add(std::exchange(told.phases, {}), rows_.phases);
  if (rows_.open_regions.size() < most_open_rows && !file.has_more)
    add(file.lines.open_regions(options_.origin + now_), rows_.open_regions);
  rows_.open_regions.resize(std::min(rows_.open_regions.size(), most_open_rows));
  for (store::Step& step : told.steps) {
    step.rank = *file.process;
    step.seconds -= options_.origin;
  }
  if (told.trains) describe_rank(file);
  std::ranges::copy(std::exchange(told.steps, {}), std::back_inserter(rows_.steps));
}

void Intake::take_scores(File& file) {
  for (lines::ToldScore& score : std::exchange(file.lines.told.scores, {})) {
    score.at -= options_.origin;
    if (!scores_.add(score, rows_.scores))
      warn(fmt::format("scores have more than {} names, so further ones are left out",
                       ScoreSelection::most_names));
  }
}

/// Ranks compare their inputs in their first steps. Until then, steps keep their samples.
void Intake::count_samples(bool is_final) {
  constexpr Seconds settling_time{10};
  constexpr std::int64_t settling_steps = 20;
  const auto is_settled = [&](const auto& file) {
    return file.second.steps >= settling_steps || !file.second.lines.told.trains;
  };
  is_final |= now_ - newest_rank_ > settling_time && std::ranges::all_of(files_, is_settled);
  std::vector<TrainingRank> ranks;
  for (const auto& [process, rank] : ranks_) ranks.push_back(rank);
  if (is_final) {
    number_attempts(ranks);
    const Counted counted = count_once(ranks, options_.given);
    for (const std::string& text : counted.warnings) warn(text);
    for (const int process : counted.without_samples)
      if (without_samples_.insert(process).second) rows_.without_samples.push_back(process);
  }
  std::vector<store::Setting> settings;
  for (const TrainingRank& rank : ranks) {
    add_rank_settings(rank, "found", settings);
    if (const auto key = fmt::format("process.{}.tokens", rank.process);
        rank.tokens == 0 && settings_.contains(key))
      settings.push_back({key, "0", "found"});
    if (is_final && rank.counts_samples)
      for (std::string text : doubts_[rank.process])  // A summary may cut the reason at the end.
        warn(text.insert(std::min(text.find(':'), text.size()), " (--samples-per-step sets them)"));
  }
  for (store::Setting& setting : settings) set(std::move(setting));
}

void Intake::tell_end(const path& name, const File& file) {
  const lines::ToldRegions& told = file.lines.told;
  const std::string process = name.filename().string();
  if (file.read == 0 && is_never_left_empty(name))
    warn(fmt::format(
        "a process could not report its steps, regions or scores, because '{}' was full",
        options_.folder.parent_path().string()));
  if (told.open > 0)
    warn(fmt::format("{} of process {} not ended, and counted until {}",
                     told.open == 1 ? "1 region" : fmt::format("{} regions", told.open), process,
                     file.last_size == INT64_MAX ? "the process's end" : "the command's end"));
  if (told.misread > 0)
    warn(fmt::format("{} lines of regions of process {} could not be read", told.misread, process));
}

store::Record::Collected Intake::collect(Seconds now, bool is_last) {
  now_ = now;
  list_folder();
  for (auto& [name, file] : files_) {
    read_file(name, file, is_last);
    rows_.has_more |= file.has_more;
  }
  if (needs_restoring_) restore_folder();
  number_processes();
  bool any_trains = false;
  for (auto next = files_.begin(); next != files_.end();) {
    auto& [name, file] = *next;
    const bool ends = file.can_go || (is_last && !rows_.has_more);
    if (ends) read_unfinished_line(name, file);
    if (ends) file.lines.end(options_.origin + now);
    take_rows(file);
    take_scores(file);
    if (ends) tell_end(name, file);
    any_trains |= !ends && file.lines.told.trains;
    next = ends ? files_.erase(next) : std::next(next);
  }
  count_samples(!any_trains);
  const bool attempt_ends = !any_trains && !ranks_.empty();
  if (attempt_ends || (is_last && !rows_.has_more)) scores_.end_attempt(rows_.scores);
  if (attempt_ends) {
    ranks_.clear();
    doubts_.clear();
    settings_.clear();
  }
  return std::exchange(rows_, {});
}

}  // namespace parajoule::measure
