// A roll has these files:
//   run         the run's id, and the `EarlierRun` if any; only after `join_launch`
//   N.joined    by the node with the part N; only after `join_launch`
//   N.T.ended   by the node with the part N and T tasks
//   success     by a node whose command has ended well, so that the job takes no further node
//   summary     by the node that prints it
// A node makes its file before it looks at the others, so of two that end together, at least one
// sees both. Making `summary` then succeeds for only one. A roll is removed once all have ended.

#include "metering/measure/roll_call.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <set>
#include <sstream>
#include <thread>

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/error.h"
#include "base/fnv.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/merge.h"
#include "metering/store/contents.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "metering/store/settings.h"

namespace parajoule::measure {
namespace {

using std::filesystem::path;
using FileTime = std::filesystem::file_time_type;

/// Opening a file makes NFS ask its server, instead of repeating the time that it has cached.
std::optional<FileTime> freshly_written(const path& record) {
  const base::Descriptor opened(open(record.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  return store::last_written(record);
}

class Roll {
 public:
  Roll(path records, std::string_view name)
      : records_(std::move(records)), folder_(records_ / fmt::format(".{}.nodes", name)) {}

  const path& folder() const { return folder_; }
  bool has(const char* file) const { return access((folder_ / file).c_str(), F_OK) == 0; }

  /// Returns false if another node has made the file, or removed the roll.
  bool claim(const std::string& file) const {
    const base::Descriptor made(
        open((folder_ / file).c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0666));
    if (made >= 0 || errno == EEXIST || errno == ENOENT) return made >= 0;
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot write into '{}', where the job's nodes meet: {}",
                                  folder_.string(), std::strerror(errno)));
  }

  /// Makes the roll with its file `run`, unless another node is faster.
  void begin(const std::string& id, const std::optional<EarlierRun>& continues) const {
    const path draft = folder_.string() + "." + id;
    std::error_code failed;
    std::filesystem::create_directory(draft, failed);
    base::write_text(
        draft / "run",
        continues ? fmt::format("{}\n{}\n{}", id, continues->id, continues->continued_at) : id);
    std::filesystem::rename(draft, folder_, failed);
    if (failed) std::filesystem::remove_all(draft, failed);
  }

  /// Returns what `begin` has written. The id is empty if that cannot be read.
  Launch launch() const {
    Launch found{};
    std::istringstream words(base::text_if_any(folder_ / "run"));
    if (EarlierRun earlier; words >> found.part.id >> earlier.id) {
      std::getline(words >> std::ws, earlier.continued_at);
      found.continues = std::move(earlier);
    }
    return found;
  }

  /// The roll first loses its name, so that nobody can claim the summary again.
  void remove() const {
    const path leaving = folder_.string() + "." + store::random_id();
    std::error_code failed;
    std::filesystem::rename(folder_, leaving, failed);
    std::filesystem::remove_all(leaving, failed);
  }

  struct Entries {
    std::set<int> joined = {};
    std::map<int, int> ended = {};  ///< with their tasks
  };

  Entries entries() const {
    Entries found;
    std::error_code failed;
    for (std::filesystem::directory_iterator entry(folder_, failed), end; !failed && entry != end;
         entry.increment(failed)) {
      const std::string name = entry->path().filename();
      const auto node = base::leading_number<int>(name);
      if (node && name.ends_with(".joined")) found.joined.insert(*node);
      if (node && name.ends_with(".ended"))
        found.ended[*node] = base::leading_number<int>(name.substr(name.find('.') + 1)).value_or(0);
    }
    return found;
  }

  /// Returns the time that a file written now would have. It is that of the file server, if any.
  FileTime now() const {
    const path probe = records_ / fmt::format(".{}.now", store::random_id());
    base::write_text(probe, "");
    std::error_code failed;
    const FileTime time = std::filesystem::last_write_time(probe, failed);
    std::filesystem::remove(probe, failed);
    return time;
  }

  /// Whether one of these nodes has written lately. Without file locks, a record appears only at
  /// its end, so any of them may be alive.
  bool is_any_alive(const std::string& id, const std::set<int>& nodes) const {
    if (nodes.empty()) return false;
    const FileTime since = now() - store::longest_write_pause;
    return std::ranges::any_of(
               nodes,
               [&](int node) {
                 return store::last_written(record_of(id, node)) > since ||
                        store::last_written(folder_ / fmt::format("{}.joined", node)) > since;
               }) ||
           !store::file_system(records_).locks;
  }

  /// Tells nodes that go on from those that were killed a moment ago, by watching a few of them
  /// for up to `patience`, or until `has_news`. One that is only starting counts as going on.
  bool is_any_writing(const std::string& id, const std::set<int>& nodes,
                      std::chrono::milliseconds patience,
                      const std::function<bool()>& has_news = {}) const {
    constexpr std::size_t most_watched = 4;
    constexpr std::chrono::milliseconds start{1000}, between_looks{100};
    const FileTime begin = now(), since = begin - store::longest_write_pause;
    std::map<path, FileTime> watched;
    for (const int node : nodes) {
      const auto written = store::last_written(record_of(id, node));
      const auto joined = store::last_written(folder_ / fmt::format("{}.joined", node));
      if (!written || *written > begin || (*written > since && joined > *written - start))
        return true;
      if (*written > since) watched.emplace(record_of(id, node), *written);
      if (watched.size() == most_watched) break;
    }
    for (auto looks = patience / between_looks; looks > 0; --looks) {
      std::this_thread::sleep_for(between_looks);
      for (const auto& [record, written] : watched)
        if (freshly_written(record) != written) return true;
      if (has_news && has_news()) return true;
    }
    return std::ranges::any_of(
        nodes, [&](int node) { return store::last_written(record_of(id, node)) > begin; });
  }

  path record_of(const std::string& id, int node) const {
    return records_ / fmt::format("{}.{}.db", id, node);
  }

 private:
  path records_, folder_;
};

/// The numbers to choose from double with each try, so thousands of nodes need about a dozen.
std::optional<int> claim_part_number(const Roll& roll) {
  constexpr int most_tries = 30;
  for (int tries = 0; tries < most_tries; ++tries) {
    const int least = (1 << tries) / 2;
    const auto number =
        least + int(base::fnv1a(store::random_id()) % std::uint64_t(std::max(least, 1)));
    if (roll.claim(fmt::format("{}.joined", number))) return number;
    if (!roll.has("run")) break;
  }
  return {};
}

/// A run that has its nodes takes another only as a replacement, or because it is elastic.
bool is_open(const Roll& roll, const std::string& id, int least_nodes) {
  constexpr std::chrono::milliseconds patience{1500};  // A record is written twice a second.
  if (roll.has("summary") || roll.has("success")) return false;
  Roll::Entries entries = roll.entries();
  const bool lacks_nodes = std::ssize(entries.joined) < least_nodes;
  if (lacks_nodes &&
      store::last_written(roll.folder() / "run") > roll.now() - store::longest_write_pause)
    return true;
  std::erase_if(entries.joined, [&](int node) { return entries.ended.contains(node); });
  return roll.is_any_alive(id, entries.joined) &&
         (lacks_nodes || roll.is_any_writing(id, entries.joined, patience));
}

int number_of(const path& part) {
  return base::parse_number<int>(part.stem().extension().string().substr(1)).value_or(0);
}

class EndOfNode {
 public:
  explicit EndOfNode(const path& part)
      : part_(part), records_(part.has_parent_path() ? part.parent_path() : ".") {
    const store::Reader record(part);
    id_ = record.run().id;
    roll_name_ = record.setting(roll_key);
    const auto count = [&](std::string_view key) {
      return base::parse_number<int>(record.setting(key).value_or("")).value_or(0);
    };
    tasks_ = count("tasks");
    tasks_of_job_ = count("tasks_of_job");
    nodes_ = count("nodes");
    length_ = record.last_seconds();
    has_succeeded_ = record.setting("status") == "0";
  }

  NodeEnding ending() const {
    const Roll roll(records_, roll_name_.value_or(id_));
    if (std::error_code failed; !roll_name_)
      std::filesystem::create_directory(roll.folder(), failed);
    if (roll_name_ && has_succeeded_) roll.claim("success");
    roll.claim(fmt::format("{}.{}.ended", number_of(part_), tasks_));
    const Roll::Entries entries = roll.entries();
    int tasks = 0;
    for (const auto& [node, own] : entries.ended) tasks += std::min(own, INT32_MAX - tasks);
    const bool is_complete = have_all_ended(entries, tasks);
    if (!is_complete && !is_last_alive(roll, entries, tasks)) return {.message = for_others(tasks)};
    if (!roll.claim("summary"))
      return {.message = fmt::format("another node prints the job's energy; `parajoule runs show "
                                     "{} --records {}` includes this one",
                                     id_, records_.string())};
    if (is_complete) roll.remove();
    return {.record = is_complete && !roll_name_ ? merged_if_small() : store::run_of_part(part_)};
  }

 private:
  bool have_all_ended(const Roll::Entries& entries, int tasks) const {
    if (roll_name_)
      return std::ranges::all_of(entries.joined,
                                 [&](int node) { return entries.ended.contains(node); });
    return (tasks_of_job_ > 0 && tasks >= tasks_of_job_) ||
           (nodes_ > 1 && std::ssize(entries.ended) >= nodes_);
  }

  /// A node without a file here may be about to start, or write into another folder. Only one
  /// folder can have the majority, so only one node prints.
  bool is_last_alive(const Roll& roll, const Roll::Entries& entries, int tasks) const {
    std::set<int> others = entries.joined;
    if (!roll_name_) {
      const std::vector<path> parts = store::parts_in(records_, id_);
      for (const path& part : parts) others.insert(number_of(part));
      const bool has_all = nodes_ > 0 && std::ssize(parts) >= nodes_;
      const bool has_most = nodes_ > 0 ? 2 * std::ssize(parts) > nodes_
                                       : tasks_of_job_ > 0 && tasks > tasks_of_job_ / 2;
      if (!has_all &&
          !(has_most && length_ > store::longest_write_pause && store::file_system(records_).locks))
        return false;
    }
    std::erase_if(others, [&](int node) { return entries.ended.contains(node); });
    return !roll.is_any_alive(id_, others) || have_just_died(roll, others, entries.ended.size());
  }

  /// A job often ends within seconds of a node's death. A node that ends meanwhile takes over.
  bool have_just_died(const Roll& roll, const std::set<int>& others, std::size_t ended) const {
    constexpr std::chrono::seconds patience{3};
    const auto another_has_ended = [&] { return roll.entries().ended.size() != ended; };
    if (roll.is_any_writing(id_, others, patience, another_has_ended)) return false;
    for (const int node : others) store::mark_silent(roll.record_of(id_, node), part_);
    return true;
  }

  std::string for_others(int tasks) const {
    const std::string so_far =
        tasks_of_job_ > 0 ? fmt::format(", so far with {} of {} tasks", tasks, tasks_of_job_) : "";
    return fmt::format(
        "{} has the readings of this node{}; the last node to end prints the energy, or else run "
        "`parajoule runs merge {}/{}.*.db`",
        part_.string(), so_far, records_.string(), id_);
  }

  /// Copying the rows of a long or large job would keep its nodes for minutes.
  path merged_if_small() const {
    constexpr std::int64_t most_merged_rows = 1'000'000;
    const std::vector<path> parts = store::parts_in(records_, id_);
    if (parts.size() < 2) return part_;
    const auto can_merge = [&](const store::Reader& whole) {
      return whole.contents().files().size() == parts.size() &&
             whole.contents().row_count() <= most_merged_rows;
    };
    if (parts.size() > most_nodes_in_detail || !can_merge(open_parts(part_, parts)))
      return store::run_of_part(part_);
    const auto merged = merge(parts, records_);
    if (!merged) return store::find_record(records_, id_);
    for (std::error_code failed; const path& part : parts) std::filesystem::remove(part, failed);
    return *merged;
  }

  path part_, records_;
  std::string id_;
  std::optional<std::string> roll_name_;
  int tasks_ = 0, tasks_of_job_ = 0, nodes_ = 0;  ///< 0 if unknown
  base::Seconds length_{0};
  bool has_succeeded_ = false;
};

}  // namespace

// The roll of a run that has died stays, and the next launch takes the next number. So no node has
// to replace a roll that another may have just begun.
Launch join_launch(const path& folder, std::string_view key, int least_nodes,
                   const std::function<std::optional<EarlierRun>()>& earlier_run) {
  constexpr int most_failures = 3;
  const path records = store::folder_of_records(folder);
  const auto name_of = [&](int number) {
    return fmt::format("{:016x}-{}", base::fnv1a(key), number);
  };
  int number = 0;
  while (Roll(records, name_of(number + 1)).has("run")) ++number;
  for (int failures = 0; failures < most_failures;) {
    const Roll roll(records, name_of(number));
    if (!roll.has("run")) roll.begin(store::random_id(), earlier_run());
    Launch launch = roll.launch();
    launch.roll = name_of(number);
    if (!launch.part.id.empty() && !is_open(roll, launch.part.id, least_nodes)) {
      ++number;
    } else if (const auto node = launch.part.id.empty() ? std::nullopt : claim_part_number(roll)) {
      launch.part.node = *node;
      return launch;
    } else {
      ++failures;
    }
  }
  throw base::Error(
      base::Fault::environment,
      fmt::format("cannot rename folders in '{}', where the job's nodes meet", records.string()));
}

NodeEnding end_node(const path& part) { return EndOfNode(part).ending(); }

}  // namespace parajoule::measure
