#include "training/train/checkpoint.h"

#include <algorithm>
#include <charconv>
#include <exception>
#include <set>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "base/archive_views.h"
#include "base/error.h"
#include "training/train/broadcast.h"

namespace parajoule::train {
namespace {

constexpr std::string_view count_name = "split.count";
constexpr std::string_view trained_name = "split.trained";

void require_in_model(bool holds, std::string_view name) {
  if (holds) return;
  throw base::Error(base::Fault::input,
                    fmt::format("checkpoint: '{}' lies outside of the model; it is damaged", name));
}

layout::Shard stored_shard(const base::Archive& shared, int rank) {
  const std::string name = fmt::format("split.shards.{}", rank);
  const std::vector<std::int64_t> ends = shared.wholes(name);
  if (ends.empty()) return {};
  require_in_model(ends.size() % 2 == 0 && std::ranges::is_sorted(ends) && ends.front() >= 0 &&
                       ends.back() <= shared.whole(count_name),
                   name);
  layout::Shard shard;
  for (std::size_t i = 0; i < ends.size(); i += 2)
    shard.add({std::size_t(ends[i]), std::size_t(ends[i + 1])});
  return shard;
}

/// Only the weights have elements for frozen parameters.
std::size_t length_of(const base::Archive& shared, std::string_view vector) {
  const bool shorter = vector != "weights" && shared.holds(trained_name);
  return std::size_t(shared.whole(shorter ? trained_name : count_name));
}

namespace fs = std::filesystem;
using base::Archive;
using base::Error;
using base::Fault;

constexpr std::string_view extension = ".ckpt";
constexpr std::string_view list_name = "checkpoint.parts";  // (ranks, 2): bytes, checksum
constexpr std::string_view stem_name = "split.stem";
constexpr std::string_view rescue_mark = ".rescue";
constexpr std::string_view preferred_name = "rescue.preferred_checkpoint";
constexpr std::size_t told_length = 3;
constexpr std::int64_t failed = 0, done = 1, unwritten = 2;  // what a rank tells first

/// The number of `120.ckpt`, `120.rank3.ckpt` and their temporary files.
std::optional<std::int64_t> number_of(const fs::path& file) {
  const std::string name = file.filename().string();
  std::int64_t number = 0;
  const auto [end, failure] = std::from_chars(name.data(), name.data() + name.size(), number);
  const std::string_view rest(end, name.data() + name.size());
  if (failure != std::errc() || !rest.starts_with('.')) return std::nullopt;
  return number;
}

bool is_shared(const fs::path& file) {
  const auto number = number_of(file);
  return number && file.filename() == fmt::format("{}{}", *number, extension);
}

/// Numbers of the checkpoints of which the file that makes them count is there, newest first.
std::vector<std::int64_t> checkpoints_in(const fs::path& folder) {
  std::vector<std::int64_t> existing;
  for (const auto& entry : fs::directory_iterator(folder)) {
    if (is_shared(entry.path())) existing.push_back(*number_of(entry.path()));
  }
  std::ranges::sort(existing, std::greater());
  return existing;
}

/// A file from which a run may resume: its number, then 0, or -1 - r if rank r saved it alone. The
/// greater is preferred.
using Candidate = std::array<std::int64_t, 2>;
constexpr Candidate no_candidate{-1, 0};

std::string file_name_of(const Candidate& candidate) {
  if (candidate[1] == 0) return fmt::format("{}{}", candidate[0], extension);
  return fmt::format("{}{}{}{}", candidate[0], rescue_mark, -1 - candidate[1], extension);
}

std::string rank_file_name(std::string_view stem, int rank) {
  return fmt::format("{}.rank{}{}", stem, rank, extension);
}

std::set<Candidate> candidates_in(const fs::path& folder) {
  std::set<Candidate> found{no_candidate};
  for (const auto& entry : fs::directory_iterator(folder)) {
    const std::string kind = entry.path().stem().extension();
    int rank = -1;
    if (kind.starts_with(rescue_mark))
      std::from_chars(kind.data() + rescue_mark.size(), kind.data() + kind.size(), rank);
    const Candidate candidate{number_of(entry.path()).value_or(-1), -1 - rank};
    if (entry.path().filename() == file_name_of(candidate)) found.insert(candidate);
  }
  return found;
}

/// All ranks throw this together, and then try an older checkpoint.
struct Incomplete : Error {
  explicit Incomplete(const std::string& why) : Error(Fault::input, why) {}
};

/// The numbers of a part, as they stand in the list of the file that makes it count.
std::array<std::int64_t, 2> numbers_of(const Written& part) {
  return {std::int64_t(part.bytes), std::int64_t(part.checksum)};
}

/// This rank's copy of a file.
struct LocalCopy {
  std::array<std::int64_t, 2> numbers = {};  ///< zero if it is missing or damaged
  std::string damage = {};
  Archive content = {};
};

LocalCopy inspect(const fs::path& file, const std::optional<std::array<std::int64_t, 2>>& listed) {
  try {
    Opened opened = open_archive(file);
    const auto numbers = numbers_of(opened.written);
    if (numbers == listed.value_or(numbers))
      return {.numbers = numbers, .content = std::move(opened.content)};
    return {.damage = fmt::format("{} is not the file that its checkpoint lists", file.string())};
  } catch (const Error& error) {
    if (error.fault != Fault::input) throw;
    return {.damage = fs::exists(file) ? error.what() : ""};
  }
}

void put_list(Archive& shared, const std::vector<std::array<std::int64_t, 2>>& parts) {
  std::vector<std::int64_t> numbers;
  for (const auto& part : parts) numbers.insert(numbers.end(), part.begin(), part.end());
  shared.entries().erase(std::string(list_name));  // of a try that failed
  shared.put(list_name, base::Vector(std::span(numbers)), {std::int64_t(parts.size()), 2});
}

/// Takes the list of the parts out of the archive.
std::vector<std::array<std::int64_t, 2>> take_list(Archive& shared, const fs::path& file) {
  const auto entry = shared.entries().find(list_name);
  if (entry == shared.entries().end() || entry->second.element != base::Element::int64 ||
      entry->second.shape.size() != 2 || entry->second.shape[1] != 2) {
    throw Incomplete(fmt::format(
        "{} does not list the files of the ranks, so it is not a run's checkpoint", file.string()));
  }
  std::vector<std::array<std::int64_t, 2>> list(std::size_t(entry->second.shape[0]));
  entry->second.read(0, std::as_writable_bytes(std::span(list)));
  shared.entries().erase(entry);
  return list;
}

}  // namespace

void put_shard(const Partition& partition, const base::Archive& vectors, base::Archive& shared,
               base::Archive& own) {
  own.nest("shard", vectors);
  const auto trained = std::int64_t(partition.model.parameter_count());
  shared.put(count_name, trained + std::int64_t(partition.frozen.parameter_count()));
  if (!partition.frozen.parameters.empty()) shared.put(trained_name, trained);
  shared.put("split.channels_last", std::int64_t(partition.channels_last));
  for (const auto& [name, entry] : vectors.entries())
    shared.put("split.vectors." + name, base::Vector(nullptr, 0, entry.element));
  const auto put_places = [&](const layout::Layout& part, std::int64_t first) {
    for (const layout::Parameter& parameter : part.parameters) {
      std::vector<std::int64_t> place = parameter.shape;
      place.insert(place.begin(), first + std::int64_t(parameter.range.begin));
      shared.put("split.parameters." + parameter.name, place);
    }
  };
  put_places(partition.model, 0);
  put_places(partition.frozen, trained);
  for (std::size_t rank = 0; rank < partition.shards.size(); ++rank) {
    std::vector<std::int64_t> ends;
    for (const base::Range range : partition.shards[rank].ranges)
      ends.insert(ends.end(), {std::int64_t(range.begin), std::int64_t(range.end)});
    shared.put(fmt::format("split.shards.{}", rank), ends);
  }
}

bool is_split(const base::Archive& shared) { return shared.holds(count_name); }

bool splits_frozen(const base::Archive& shared) { return shared.holds(trained_name); }

bool has_part_of(const base::Archive& shared, int rank, const layout::Shard& wanted) {
  if (!is_split(shared)) return false;
  return std::ranges::any_of(stored_shard(shared, rank).ranges, [&](base::Range stored) {
    const auto next = std::ranges::upper_bound(wanted.ranges, stored.begin, {}, &base::Range::end);
    return next != wanted.ranges.end() && next->begin < stored.end;
  });
}

base::Archive whole_vectors(const base::Archive& shared, const RankFiles& files) {
  base::Archive vectors = shared.part("split.vectors");
  for (auto& [name, whole] : vectors.entries()) {
    const std::size_t length = length_of(shared, name);
    std::vector<base::Excerpt> excerpts;
    for (const auto& [rank, file] : files) {
      layout::Shard shard;
      for (const base::Range range : stored_shard(shared, rank).ranges)
        shard.add({std::min(range.begin, length), std::min(range.end, length)});
      const auto& entry = file.at("shard." + name, whole.element, {std::int64_t(shard.count())});
      base::Range stored;
      for (const base::Range range : shard.ranges) {
        stored = {stored.end, stored.end + range.size()};
        excerpts.push_back({entry, stored, range.begin});
      }
    }
    whole = base::assembled(whole.element, length, std::move(excerpts));
  }
  return vectors;
}

base::Archive whole_parameters(const base::Archive& shared, const RankFiles& files) {
  const base::Archive::Entry weights = whole_vectors(shared, files).at("weights");
  const auto all = std::size_t(shared.whole(count_name));
  base::Archive parameters = shared.part("split.parameters");
  for (auto& [name, entry] : parameters.entries()) {
    const std::vector<std::int64_t> place = parameters.wholes(name);
    require_in_model(place.size() > 1, name);
    const auto begin = std::size_t(place.front());
    std::size_t count = 1;
    for (const std::int64_t extent : std::span(place).subspan(1)) count *= std::size_t(extent);
    require_in_model(begin <= all && count <= all - begin, name);
    entry = base::selected(weights, {{begin, begin + count}});
    entry.shape.assign(place.begin() + 1, place.end());
    if (shared.whole("split.channels_last") != 0) entry = base::from_channels_last(entry);
  }
  return parameters;
}

RankFiles open_rank_files(const fs::path& file, Archive shared) {
  const auto parts = take_list(shared, file);
  RankFiles files;
  for (int rank = 0; rank < std::ssize(parts); ++rank) {
    const fs::path part =
        file.parent_path() / fs::path(rank_file_name(shared.text(stem_name), rank)).filename();
    LocalCopy copy = inspect(part, parts[std::size_t(rank)]);
    if (copy.numbers[0] == 0)
      throw Incomplete(fmt::format(
          "{}; it has a shard of the weights of {}: copy it from the host of rank {}, or choose "
          "another checkpoint",
          copy.damage.empty() ? part.string() + " is missing" : copy.damage,
          file.filename().string(), rank));
    files[rank] = std::move(copy.content);
  }
  return files;
}

std::string lost_rank_file(const fs::path& file, Archive shared, comm::Communicator& group) {
  const auto parts = take_list(shared, file);
  const auto name_of = [&](std::ptrdiff_t rank) {
    return fs::path(rank_file_name(shared.text(stem_name), int(rank))).filename();
  };
  std::vector<double> found(parts.size());
  // Each rank first reads its own file, and then those that were not where they used to be.
  for (const int stride : {group.size(), 1}) {
    for (int rank = group.rank() % stride; rank < std::ssize(parts); rank += stride)
      if (const auto i = std::size_t(rank); found[i] == 0)
        found[i] = double(inspect(file.parent_path() / name_of(rank), parts[i]).numbers[0]);
    group.maximum(base::Vector(std::span(found)));
  }
  const auto lost = std::ranges::find(found, 0);
  return lost == found.end() ? "" : name_of(lost - found.begin()).string();
}

Checkpoints::Checkpoints(fs::path folder, comm::Communicator& group)
    : folder_(std::move(folder)),
      group_(group),
      told_(group.allocate(base::Element::int64, told_length * std::size_t(group.size()))) {
  std::error_code failure;
  fs::create_directories(folder_, failure);
  if (!failure) return;
  throw Error(Fault::environment,
              fmt::format("cannot make the folder of the checkpoints {}: {}; name another one with "
                          "the key `checkpoints`",
                          folder_.string(), failure.message()));
}

/// Each rank does its work, then all learn whether all have done it, and go on or throw together.
std::vector<Checkpoints::Numbers> Checkpoints::together(const std::function<Numbers()>& work) {
  const auto told = told_.as<std::int64_t>();
  const auto mine = told.subspan(told_length * std::size_t(group_.rank()), told_length);
  std::ranges::fill(mine, failed);
  std::exception_ptr failure;
  try {
    const Numbers numbers = work();
    mine[0] = done;
    std::ranges::copy(numbers, mine.begin() + 1);
  } catch (const Error& error) {
    if (error.fault == Fault::environment) mine[0] = unwritten;
    failure = std::current_exception();
  } catch (...) {
    failure = std::current_exception();
  }
  try {
    group_.all_gather(told_);
  } catch (const Error&) {
    // Another rank may have learnt of this one's failure, and have ended, before this one is done.
    if (!failure) throw;
    std::rethrow_exception(failure);
  }
  std::vector<Numbers> all;
  std::optional<std::size_t> first;
  bool any_failed = false;
  for (std::size_t at = 0; at < told.size(); at += told_length) {
    if (told[at] != done && !first) first = at / told_length;
    any_failed = any_failed || told[at] == failed;
    all.push_back({told[at + 1], told[at + 2]});
  }
  if (first) fail_together(failure, *first, !any_failed);
  return all;
}

void Checkpoints::fail_together(std::exception_ptr own, std::size_t rank,
                                bool only_unwritten) const {
  std::string cause;
  try {
    if (own) std::rethrow_exception(own);
  } catch (const std::exception& error) {
    cause = error.what();
  }
  try {
    broadcast_sequence(group_, cause, int(rank));
  } catch (const Error&) {
    std::rethrow_exception(own ? own : std::current_exception());
  }
  const std::string elsewhere = fmt::format("rank {} failed: {}", rank, cause);
  if (!only_unwritten) {
    if (own) std::rethrow_exception(own);
    throw Error(Fault::peer, elsewhere);
  }
  try {
    if (own) std::rethrow_exception(own);
  } catch (const Error& error) {
    throw Unwritten(error.fault, error.what());
  }
  throw Unwritten(Fault::peer, elsewhere);
}

void Checkpoints::save(Checkpoint checkpoint, Need need) {
  saved_ = std::chrono::steady_clock::now();
  if (last_ == checkpoint.number) return;
  constexpr int tries = 3;
  const Names names{file_name_of({checkpoint.number, 0}), fmt::to_string(checkpoint.number)};
  for (int left = need == Need::now ? tries : 1; left > 0; --left) {
    if (!attempt(names, checkpoint, left > 1 ? Need::later : need)) continue;
    last_ = checkpoint.number;
    last_since_ = std::chrono::steady_clock::now();
    return remove_old(checkpoint.number);
  }
}

bool Checkpoints::save_as(const Names& names, Checkpoint checkpoint) {
  return attempt(names, checkpoint, Need::later);
}

bool Checkpoints::attempt(const Names& names, Checkpoint& checkpoint, Need need) {
  const auto remove_own = [&] {
    std::error_code ignored;  // there may be no such file, and the first failure counts
    fs::remove(folder_ / rank_file_name(names.stem, group_.rank()), ignored);
  };
  try {
    write(names, checkpoint);
  } catch (const Unwritten& error) {
    remove_own();
    if (need == Need::now) {
      try {
        group_.barrier();  // The first rank to exit ends the others, whose files must be gone.
      } catch (const Error&) {
        throw error;  // The first failure counts.
      }
      throw;
    }
    if (error.fault == Fault::environment || group_.rank() == 0) on_unwritten_(error.what());
    return false;
  } catch (const Error& error) {
    // Rank 0 may have completed the checkpoint just before a rank was lost.
    if (error.fault != Fault::peer) remove_own();
    throw;
  }
  return true;
}

void Checkpoints::write(const Names& names, Checkpoint& checkpoint) {
  const bool ranks_differ = group_.maximum(checkpoint.own ? 1.0 : 0.0) > 0;
  std::vector<Numbers> parts = together([&] {
    if (!ranks_differ) return Numbers{};
    const Archive nothing;
    return numbers_of(write_archive(folder_ / rank_file_name(names.stem, group_.rank()),
                                    checkpoint.own ? *checkpoint.own : nothing));
  });
  if (!ranks_differ) parts.clear();
  before_commit_();
  together([&] {
    if (group_.rank() != 0) return Numbers{};
    if (is_shared(names.shared)) refuse_newer_than(checkpoint.number);
    Archive& shared = checkpoint.shared;
    put_list(shared, parts);
    if (is_split(shared) && !shared.holds(stem_name))
      shared.put(stem_name, std::string_view(names.stem));
    write_archive(folder_ / names.shared, shared);
    return Numbers{};
  });
}

void Checkpoints::refuse_newer_than(std::int64_t number) const {
  const auto existing = checkpoints_in(folder_);
  if (!existing.empty() && existing.front() > number) {
    throw Error(Fault::input,
                fmt::format("{} contains the checkpoint {}, which is newer than {}, the one of "
                            "this run: name another folder with the key `checkpoints`",
                            folder_.string(), existing.front(), number));
  }
}

std::optional<fs::path> Checkpoints::save_alone(Checkpoint checkpoint,
                                                base::Seconds least_gain) const {
  const Candidate own{checkpoint.number, -1 - group_.rank()};
  if (*candidates_in(folder_).rbegin() > own) return std::nullopt;
  const fs::path file = folder_ / file_name_of(own);
  if (last_ && std::chrono::steady_clock::now() - last_since_ < least_gain)
    checkpoint.shared.put(preferred_name, *last_);
  put_list(checkpoint.shared, {});
  write_archive(file, checkpoint.shared);
  return file;
}

void Checkpoints::remove_old(std::int64_t newest) {
  // One rank acts for all that have the same folder on its node.
  const auto places = together([&] {
    return Numbers{group_.nodes().node[std::size_t(group_.rank())],
                   std::int64_t(fs::hash_value(fs::absolute(folder_)))};
  });
  const auto own = places.begin() + group_.rank();
  std::vector<fs::path> old;
  std::error_code ignored;  // the next time will do
  if (std::ranges::find(places, *own) == own)
    old.assign(fs::directory_iterator(folder_, ignored), {});
  std::erase_if(old, [&](const fs::path& file) {
    return number_of(file).value_or(newest) >= newest ||
           (file.extension() != extension && file.extension() != ".part");
  });
  double before = -1;
  for (const fs::path& file : old)
    if (is_shared(file)) before = std::max(before, double(*number_of(file)));
  before = group_.maximum(before);
  // What makes a set count goes first: a set is complete or does not count at every moment.
  std::ranges::stable_partition(old, is_shared);
  for (const fs::path& file : old)
    if (number_of(file) != std::int64_t(before)) fs::remove(file, ignored);
}

Archive Checkpoints::fetch(const fs::path& file, const std::optional<Numbers>& listed,
                           Wants wants) {
  LocalCopy own;
  const auto copies = together([&] {
    own = inspect(file, listed);
    return own.numbers;
  });
  const auto whole = std::ranges::find_if(copies, [](Numbers copy) { return copy != Numbers{}; });
  if (whole != copies.end()) {
    if (std::ranges::count(copies, *whole) == group_.size()) return std::move(own.content);
    const bool receives = wants == Wants::yes && own.numbers != *whole;
    return send_archive(int(whole - copies.begin()), group_, own.content,
                        receives ? std::optional(file) : std::nullopt);
  }
  const int holder = int(group_.minimum(own.damage.empty() ? group_.size() : group_.rank()));
  if (holder == group_.size())
    throw Incomplete(fmt::format("{} is on none of this run's hosts", file.string()));
  broadcast_sequence(group_, own.damage, holder);
  throw Incomplete(holder == 0 ? own.damage
                               : fmt::format("on the host of rank {}, {}", holder, own.damage));
}

Checkpoints::Restored Checkpoints::read(const fs::path& file, std::int64_t number,
                                        const layout::Shard& wanted) {
  Restored restored;
  restored.checkpoint = {.number = number, .shared = fetch(file, {}, Wants::yes), .own = {}};
  const auto parts = take_list(restored.checkpoint.shared, file);
  restored.ranks_with_own = int(parts.size());
  if (parts.empty()) return restored;
  const bool same_ranks = restored.ranks_with_own == group_.size();
  const auto file_of = [&](int rank) {
    return folder_ / rank_file_name(fmt::to_string(number), rank);
  };
  std::vector<double> lacking(parts.size());
  together([&] {
    for (int rank = 0; rank < restored.ranks_with_own; ++rank) {
      const bool own = same_ranks && rank == group_.rank();
      if (!own && !has_part_of(restored.checkpoint.shared, rank, wanted)) continue;
      LocalCopy copy = inspect(file_of(rank), parts[std::size_t(rank)]);
      lacking[std::size_t(rank)] = copy.numbers == Numbers{};
      restored.files[rank] = std::move(copy.content);
    }
    return Numbers{};
  });
  group_.maximum(base::Vector(std::span(lacking)));
  for (int rank = 0; rank < restored.ranks_with_own; ++rank) {
    if (lacking[std::size_t(rank)] == 0) continue;
    const bool wants = restored.files.contains(rank);
    Archive part = fetch(file_of(rank), parts[std::size_t(rank)], Wants(wants));
    if (wants) restored.files[rank] = std::move(part);
  }
  if (same_ranks) restored.checkpoint.own = restored.files.at(group_.rank());
  return restored;
}

std::optional<Checkpoints::Restored> Checkpoints::preferred_to(const Restored& rescued,
                                                               const layout::Shard& wanted) {
  const Archive& shared = rescued.checkpoint.shared;
  if (!shared.holds(preferred_name)) return std::nullopt;
  const std::vector<std::int64_t> here = checkpoints_in(folder_);
  const auto number = std::int64_t(group_.maximum(here.empty() ? -1 : double(here.front())));
  if (number < shared.whole(preferred_name)) return std::nullopt;
  try {
    Restored exact = read(folder_ / file_name_of({number, 0}), number, wanted);
    last_ = number;
    std::error_code elsewhere;  // another rank was quicker
    for (const Candidate& candidate : candidates_in(folder_))
      if (candidate[1] != 0) fs::remove(folder_ / file_name_of(candidate), elsewhere);
    return exact;
  } catch (const Incomplete&) {
    return std::nullopt;  // A part of it was on the host that is lost.
  }
}

std::optional<Checkpoints::Restored> Checkpoints::restore(const layout::Shard& wanted) {
  std::set<Candidate> candidates = candidates_in(folder_);
  const auto newest = [&] {
    return std::ranges::max(together([&] { return *candidates.rbegin(); }));
  };
  std::vector<std::string> skipped;
  std::vector<fs::path> broken;
  for (Candidate next = newest(); next != no_candidate; next = newest()) {
    candidates.erase(next);
    const fs::path file = folder_ / file_name_of(next);
    try {
      Restored restored = read(file, next[0], wanted);
      if (auto exact = preferred_to(restored, wanted)) restored = *std::move(exact);
      std::error_code elsewhere;  // another host has the file, or another rank was quicker
      for (const fs::path& each : broken) fs::rename(each, each.string() + ".broken", elsewhere);
      if (group_.rank() == 0) restored.skipped = skipped;
      if (is_shared(file)) last_ = next[0];
      return restored;
    } catch (const Incomplete& why) {
      skipped.emplace_back(why.what());
      broken.push_back(file);
    }
  }
  together([&] {
    if (skipped.empty() || group_.rank() != 0) return Numbers{};
    throw Error(Fault::input,
                fmt::format("no checkpoint in {} is complete ({}): put a good copy of that file on "
                            "any of the hosts, or start from scratch with --fresh",
                            folder_.string(), skipped.front()));
  });
  return std::nullopt;
}

}  // namespace parajoule::train
