// Finds traces, reads them in parallel, and decides which of them form a run.

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <numeric>
#include <set>
#include <thread>

#include <fmt/format.h>
#include <sched.h>

#include "analysis/importers/trace_input.h"
#include "analysis/importers/trace_rank.h"
#include "analysis/importers/traces.h"
#include "base/error.h"
#include "base/fnv.h"
#include "base/parse.h"
#include "base/text.h"
#include "base/utf8.h"

namespace parajoule::importers {
namespace kineto {
namespace {

constexpr std::size_t most_files = 4096;
constexpr std::uintmax_t most_file_bytes = std::uintmax_t(64) << 30;
constexpr std::size_t head_bytes = 64 << 10;
constexpr Format trace_format{"pytorch", "trace of PyTorch's profiler", nullptr, nullptr};

/// Returns the 3 of `rank3` or `rank-3` in a file's name.
std::optional<int> rank_in_name(const std::string& path) {
  const std::string name = base::lower_case(std::filesystem::path(path).filename().string());
  const std::size_t word = name.find("rank");
  if (word == std::string::npos) return {};
  const std::size_t digits = std::min(name.find_first_not_of("-_", word + 4), name.size());
  const auto number = base::leading_number<std::uint16_t>(std::string_view(name).substr(digits));
  return number ? std::optional<int>(*number) : std::nullopt;
}

RankTrace read_rank(const std::filesystem::path& file,
                    const std::function<void(std::int64_t)>& progress) {
  Unpacker unpacker(file, progress);
  RankTrace trace = reduce(parse_events([&] { return unpacker.next(); }, file), file);
  if (!trace.rank) trace.rank = rank_in_name(trace.path).value_or(0);
  return trace;
}

/// A scheduler or `taskset` may allow fewer than the machine has.
std::size_t usable_cores() {
  cpu_set_t allowed;
  return sched_getaffinity(0, sizeof allowed, &allowed) == 0 ? std::size_t(CPU_COUNT(&allowed))
                                                             : std::thread::hardware_concurrency();
}

/// Leaves out the files that cannot be read, and sets `problems` to their causes.
std::vector<RankTrace> read_ranks(std::span<const std::filesystem::path> files,
                                  const std::function<void(std::int64_t)>& progress,
                                  std::vector<std::string>& problems) {
  std::vector<RankTrace> ranks(files.size());
  problems.assign(files.size(), "");
  std::atomic<std::size_t> next = 0;
  std::mutex progress_mutex;
  std::int64_t done = 0;
  const auto count = [&](std::int64_t bytes) {
    const std::scoped_lock lock(progress_mutex);
    if (progress) progress(done += bytes);
  };
  const auto read_file = [&](std::size_t place) {
    try {
      ranks[place] = read_rank(files[place], count);
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::input) throw;
      problems[place] = error.what();
    }
  };
  const auto work = [&] {
    try {
      for (std::size_t i = next++; i < files.size(); i = next++) read_file(i);
    } catch (...) {
      next = files.size();
      throw;
    }
  };
  std::vector<std::future<void>> workers(
      std::clamp<std::size_t>(usable_cores(), 1, std::max<std::size_t>(1, files.size())));
  for (std::future<void>& worker : workers) worker = std::async(std::launch::async, work);
  for (std::future<void>& worker : workers) worker.get();
  std::erase_if(ranks, [](const RankTrace& rank) { return rank.steps.spans.empty(); });
  std::erase(problems, "");
  return ranks;
}

/// Two traces that may be of one job, by their places in the order of their starts.
struct Neighbours {
  Time apart;
  std::size_t earlier, later;
};

/// Returns the nearest first. A profiler with a schedule writes a file for each rank in each of its
/// cycles, which their first steps tell apart.
std::vector<Neighbours> neighbours_in(std::span<const RankTrace> ranks) {
  constexpr Time most_apart = Time(3600) * 1000 * millisecond;
  constexpr std::size_t most_of_a_trace = 256;
  std::vector<Neighbours> pairs;
  for (std::size_t i = 0; i < ranks.size(); ++i)
    for (std::size_t j = i + 1, found = 0; j < ranks.size() && found < most_of_a_trace; ++j) {
      const Time apart = ranks[j].start() - ranks[i].start();
      if (apart >= most_apart) break;
      if (ranks[i].rank == ranks[j].rank || ranks[i].world_size != ranks[j].world_size ||
          ranks[i].steps.first_number != ranks[j].steps.first_number)
        continue;
      pairs.push_back({apart, i, j});
      ++found;
    }
  std::ranges::stable_sort(pairs, {}, &Neighbours::apart);
  return pairs;
}

/// Each trace begins as a job of its own. The nearest jobs are joined, unless they share a rank.
std::vector<std::vector<RankTrace>> jobs_of(std::vector<RankTrace> ranks) {
  std::ranges::stable_sort(ranks, {}, &RankTrace::start);
  std::vector<std::size_t> job_of(ranks.size());
  std::iota(job_of.begin(), job_of.end(), 0);
  std::vector<std::set<int>> members;
  for (const RankTrace& trace : ranks) members.push_back({trace.rank.value_or(0)});
  for (const Neighbours& pair : neighbours_in(ranks)) {
    const std::size_t kept = std::min(job_of[pair.earlier], job_of[pair.later]);
    const std::size_t joined = std::max(job_of[pair.earlier], job_of[pair.later]);
    if (std::ranges::any_of(members[joined],
                            [&](int rank) { return members[kept].contains(rank); }))
      continue;
    members[kept].merge(members[joined]);
    std::ranges::replace(job_of, joined, kept);
  }
  std::vector<std::vector<RankTrace>> jobs(ranks.size());
  for (std::size_t i = 0; i < ranks.size(); ++i) jobs[job_of[i]].push_back(std::move(ranks[i]));
  std::erase_if(jobs, [](const std::vector<RankTrace>& job) { return job.empty(); });
  for (std::vector<RankTrace>& job : jobs) std::ranges::sort(job, {}, &RankTrace::rank);
  return jobs;
}

/// Beside ranks with complete steps, one with only step times would seem never to wait. Returns
/// the warnings of those that are left out.
std::vector<std::string> leave_out_cut_ranks(std::vector<RankTrace>& job) {
  std::vector<std::string> problems;
  if (std::ranges::all_of(job, &RankTrace::has_only_step_times)) return problems;
  for (const RankTrace& rank : job)
    if (rank.has_only_step_times)
      problems.push_back(fmt::format("'{}' {}", rank.path, rank.warnings.front()));
  std::erase_if(job, [](const RankTrace& rank) { return rank.has_only_step_times; });
  return problems;
}

/// Throws as `PackedFile::read`.
std::string head_of(const std::filesystem::path& file) {
  std::string head(head_bytes, '\0');
  head.resize(PackedFile(file).read(head));
  return head;
}

/// Whether a file that is named like a trace begins neither as JSON does, nor as another tool's
/// log, or is an object that ends early. macOS hides its own data in files such as `._a.json`.
/// Throws Error{input} for a file that only stands for its content, as a pointer of Git LFS does.
bool seems_damaged(const std::filesystem::path& file, std::string_view head) {
  const std::string name = file.filename().string();
  if (!name.contains(".json") || name.starts_with('.')) return false;
  const std::string_view text = base::trimmed(head);
  if (text.starts_with('{')) return head.size() < head_bytes && !text.ends_with('}');
  return !text.starts_with('[') && format_of(head) == nullptr;
}

bool is_log(const std::filesystem::path& file) {
  const std::filesystem::path ending = file.extension();
  if (ending != ".csv" && ending != ".log" && ending != ".txt" && ending != ".hdf5") return false;
  try {
    return format_of(head_of(file)) != nullptr;
  } catch (const base::Error&) {
    return false;  // Nobody has asked for this file.
  }
}

/// Returns the wanted files in and below a folder, but at most one past the limit.
std::vector<std::filesystem::path> files_in(const std::filesystem::path& folder,
                                            bool (*is_wanted)(const std::filesystem::path&)) {
  std::vector<std::filesystem::path> files;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator entry(folder, error), end;
       !error && entry != end && files.size() <= most_files; entry.increment(error))
    if (std::error_code unknown; !entry->is_directory(unknown) && is_wanted(*entry))
      files.push_back(*entry);
  if (error)
    throw base::Error(base::Fault::input, fmt::format("cannot read the folder '{}': {}",
                                                      folder.string(), error.message()));
  std::ranges::sort(files);
  return files;
}

/// The moments of the first steps tell a job from all others, however its files are packed.
std::string fingerprint_of(std::span<const RankTrace> job) {
  std::uint64_t hash = base::fnv_offset_basis;
  for (const RankTrace& rank : job)
    for (const Time moment : {rank.start(), rank.steps.spans.front().end})
      hash = base::fnv1a_round(hash, std::uint64_t(moment));
  return fmt::format("{:016x}", hash);
}

}  // namespace
}  // namespace kineto

bool is_trace(const std::filesystem::path& file) {
  std::string head;
  try {
    head = kineto::head_of(file);
    if (kineto::seems_damaged(file, head)) return true;
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    // A trace that cannot be read must not be left out of its job in silence.
    return file.filename().string().contains(".json");
  }
  const auto has = [&](std::string_view key) { return head.contains(key); };
  if (head.starts_with('[')) return has(kineto::process_without_kineto);
  return base::trimmed(head).starts_with('{') &&
         (has("\"traceEvents\"") || has("\"deviceProperties\""));
}

std::vector<std::filesystem::path> traces_in(const std::filesystem::path& folder) {
  auto files = kineto::files_in(folder, [](const std::filesystem::path& file) {
    return file.filename().string().contains(".json") && is_trace(file);
  });
  if (files.empty())
    throw base::Error(
        base::Fault::input,
        fmt::format(
            "the folder '{}' has no trace of PyTorch's profiler; name other files one by one",
            folder.string()));
  return files;
}

std::vector<std::filesystem::path> logs_in(const std::filesystem::path& folder) {
  return kineto::files_in(folder, kineto::is_log);
}

std::int64_t size_of_traces(std::span<const std::filesystem::path> files) {
  if (files.size() > kineto::most_files)
    throw base::Error(base::Fault::input,
                      fmt::format("over {} traces are given, which is the limit; name fewer",
                                  kineto::most_files));
  std::int64_t sum = 0;
  for (const std::filesystem::path& file : files) {
    std::error_code unreadable;  // Reading says why.
    const std::uintmax_t size = std::filesystem::file_size(file, unreadable);
    if (unreadable) continue;
    if (size > kineto::most_file_bytes)
      throw base::Error(base::Fault::input,
                        fmt::format("'{}' has over {} GiB, which is the limit; record fewer steps",
                                    file.string(), kineto::most_file_bytes >> 30));
    sum += std::int64_t(size);
  }
  return sum;
}

std::vector<Imported> read_traces(std::span<const std::filesystem::path> files,
                                  const std::function<void(std::int64_t)>& progress,
                                  const std::function<void(const std::string&)>& left_out) {
  const auto tell = [&](std::span<const std::string> problems) {
    if (left_out) std::ranges::for_each(problems, left_out);
  };
  std::vector<std::string> unreadable;
  auto jobs = kineto::jobs_of(kineto::read_ranks(files, progress, unreadable));
  if (jobs.empty() && !unreadable.empty()) {
    tell(std::span(unreadable).first(unreadable.size() - 1));
    throw base::Error(base::Fault::input, unreadable.back());
  }
  tell(unreadable);
  std::vector<Imported> runs;
  for (std::vector<kineto::RankTrace>& job : jobs) {
    const std::vector<std::string> cut_ranks = kineto::leave_out_cut_ranks(job);
    tell(cut_ranks);
    OldRun run = kineto::run_of(job);
    for (const std::string& problem : cut_ranks) add_warning(run, base::valid_utf8(problem));
    runs.push_back(
        {.format = &kineto::trace_format,
         .file = {.definition = {"PyTorch's profiler", "no energy", ""}, .runs = {std::move(run)}},
         .fingerprint = kineto::fingerprint_of(job)});
  }
  return runs;
}

}  // namespace parajoule::importers
