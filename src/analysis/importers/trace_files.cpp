// Finds traces, reads them in parallel, and decides which of them form a run.

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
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

namespace parajoule::importers {
namespace kineto {
namespace {

constexpr std::size_t most_files = 4096;
constexpr std::uintmax_t most_file_bytes = std::uintmax_t(64) << 30;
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

std::vector<RankTrace> read_ranks(std::span<const std::filesystem::path> files,
                                  const std::function<void(std::int64_t)>& progress) {
  std::vector<RankTrace> ranks(files.size());
  std::atomic<std::size_t> next = 0;
  std::mutex progress_mutex;
  std::int64_t done = 0;
  const auto count = [&](std::int64_t bytes) {
    const std::scoped_lock lock(progress_mutex);
    if (progress) progress(done += bytes);
  };
  const auto work = [&] {
    try {
      for (std::size_t i = next++; i < files.size(); i = next++)
        ranks[i] = read_rank(files[i], count);
    } catch (...) {
      next = files.size();
      throw;
    }
  };
  std::vector<std::future<void>> workers(
      std::clamp<std::size_t>(usable_cores(), 1, std::max<std::size_t>(1, files.size())));
  for (std::future<void>& worker : workers) worker = std::async(std::launch::async, work);
  for (std::future<void>& worker : workers) worker.get();
  return ranks;
}

/// A profiler with a schedule writes a file for each rank in each of its cycles.
bool belongs_to(const RankTrace& trace, std::span<const RankTrace> job) {
  constexpr Time most_apart = Time(3600) * 1000 * millisecond;
  const RankTrace& first = job.front();
  return trace.world_size == first.world_size &&
         trace.steps.first_number == first.steps.first_number &&
         trace.start() - first.start() < most_apart &&
         std::ranges::find(job, trace.rank, &RankTrace::rank) == job.end();
}

std::vector<std::vector<RankTrace>> jobs_of(std::vector<RankTrace> ranks) {
  std::ranges::stable_sort(ranks, {}, &RankTrace::start);
  std::vector<std::vector<RankTrace>> jobs;
  for (RankTrace& trace : ranks) {
    const auto job = std::ranges::find_if(
        jobs, [&](const std::vector<RankTrace>& each) { return belongs_to(trace, each); });
    (job == jobs.end() ? jobs.emplace_back() : *job).push_back(std::move(trace));
  }
  for (std::vector<RankTrace>& job : jobs) std::ranges::sort(job, {}, &RankTrace::rank);
  return jobs;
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
  constexpr unsigned head_bytes = 64 << 10;
  std::string head(head_bytes, '\0');
  try {
    head.resize(PackedFile(file).read(head));
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    // A trace that cannot be read must not be left out of its job in silence.
    return file.filename().string().find(".json") != std::string::npos;
  }
  const auto has = [&](std::string_view key) { return head.find(key) != std::string::npos; };
  if (head.starts_with('[')) return has(kineto::process_without_kineto);
  return base::trimmed(head).starts_with('{') &&
         (has("\"traceEvents\"") || has("\"deviceProperties\""));
}

std::vector<std::filesystem::path> traces_in(const std::filesystem::path& folder) {
  namespace fs = std::filesystem;
  std::vector<fs::path> files;
  std::error_code error;
  for (fs::recursive_directory_iterator entry(folder, error), end;
       !error && entry != end && files.size() <= kineto::most_files; entry.increment(error))
    if (entry->path().filename().string().find(".json") != std::string::npos &&
        !entry->is_directory(error) && is_trace(*entry))
      files.push_back(*entry);
  if (error || files.empty())
    throw base::Error(
        base::Fault::input,
        error ? fmt::format("cannot read the folder '{}': {}", folder.string(), error.message())
              : fmt::format("the folder '{}' has no trace of PyTorch's profiler; name other files "
                            "one by one",
                            folder.string()));
  std::ranges::sort(files);
  return files;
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
                                  const std::function<void(std::int64_t)>& progress) {
  std::vector<Imported> runs;
  for (const auto& job : kineto::jobs_of(kineto::read_ranks(files, progress)))
    runs.push_back({.format = &kineto::trace_format,
                    .file = {.definition = {"PyTorch's profiler", "no energy", ""},
                             .runs = {kineto::run_of(job)}},
                    .fingerprint = kineto::fingerprint_of(job)});
  return runs;
}

}  // namespace parajoule::importers
