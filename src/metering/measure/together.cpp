#include "metering/measure/together.h"

#include <cstdint>
#include <fstream>
#include <functional>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/error.h"
#include "base/fnv.h"
#include "base/plain_file.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/keeper.h"
#include "metering/measure/merge.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/open.h"
#include "metering/store/contents.h"
#include "metering/store/folder.h"

namespace parajoule::measure {
namespace {

using base::Seconds;
using std::filesystem::path;

constexpr int gathering_poll_milliseconds = 2;
constexpr Seconds patience_of_who_ends_jobs{0.8};  // mpirun kills a second after its TERM

bool there(const path& file) { return access(file.c_str(), F_OK) == 0; }

/// Letters that name the job's record on all of its nodes.
std::string id_of(const std::string& job) {
  std::uint64_t number = base::fnv1a(job);
  std::string id;
  for (int letter = 0; letter < 8; ++letter, number /= 26) id += char('a' + number % 26);
  return id;
}

Measurement for_this_node(Measurement measurement, const Task& task) {
  const bool others = task.nodes.value_or(1) > 1 || task.on_node.value_or(task.ranks) < task.ranks;
  auto& options = measurement.meter;
  if (others) options.record.part = {.id = id_of(task.job), .node = task.rank};
  if (task.nodes) options.settings.push_back({"nodes", std::to_string(*task.nodes), "found"});
  return measurement;
}

class Together {
 public:
  Together(const Guarded& wanted, const Task& task, Gathering gathering)
      : wanted_(for_this_node(wanted.measurement, task)),
        guard_(wanted.guard),
        task_(task),
        gathering_(std::move(gathering)),
        inherited_(inherited()),
        page_{.rank = task.rank,
              .cores = meter::own_cores(),
              .gpus = meter::own_gpu_variables(),
              .gpu_files = meter::own_gpu_files(),
              .process = meter::own_process_name()},
        seat_(gathering_.enter(page_)) {}

  Outcome to_the_end() {
    int ended_early = 0;
    without_fail([&] { ended_early = wait_for_meter(); });
    gathering_.keep_open();
    page_.begin = monotonic_now();
    without_fail([&] { gathering_.rewrite(seat_, page_); });
    if (ended_early)
      page_.status = ended_early;
    else
      run_command();
    page_.end = monotonic_now();
    without_fail([&] { gathering_.rewrite(seat_, page_); });
    outcome_.status = page_.status.value_or(0);
    without_fail([&] { leave(); });
    return outcome_;
  }

 private:
  /// Whatever metering meets, the command runs and its status is told.
  void without_fail(const std::function<void()>& part) {
    try {
      part();
    } catch (const base::Error& error) {
      outcome_.troubles.emplace_back(error.what());
    }
  }

  /// Whoever takes the meter's lock starts the meter; all wait for its first reading. Returns the
  /// status to end with if a signal wants an end of it, else 0.
  int wait_for_meter() {
    bool seen = false;
    while (true) {
      if (held(gathering_.meter_lock())) {
        if (there(gathering_.ready())) return signals_.wants_end();
        seen = true;
      } else if (auto lock = Lock::take(gathering_.meter_lock())) {
        if (seen && wanted_.slowdown_percent) {
          // The last task to leave says why the limits cannot be set.
          constexpr int no_environment = 3;
          return no_environment;
        }
        if (seen) {
          outcome_.troubles.emplace_back("the meter of this node ended before it was ready");
          return signals_.wants_end();
        }
        keeper_ = start_keeper(wanted_, task_, gathering_, std::move(*lock));
        seen = true;
      }
      pollfd file{signals_.file(), POLLIN, 0};
      poll(&file, 1, gathering_poll_milliseconds);
      if (const int status = signals_.wants_end()) return status;
    }
  }

  void run_command() {
    try {
      Command command(
          wanted_.command,
          environment_for(wanted_, {{"PARAJOULE_REGIONS", gathering_.regions().string()}},
                          outcome_),
          inherited_, signals_, witness_, {keeper_, guard_.process()});
      let_go(inherited_, wanted_.kept_files);
      tell(command.wait([this] {
        std::ofstream(gathering_.ending()).flush();
        guard_.lift_cap();
      }));
    } catch (const NotStarted& error) {
      page_.remarks.emplace_back(error.what());
      page_.status = error.status;
      outcome_.troubles.emplace_back(error.what());
    }
  }

  void tell(const Ended& ended) {
    page_.status = ended.status;
    page_.cpu = ended.cpu;
    told_to_end_ = ended.told_to_end;
    if (ended.signal) page_.remarks.push_back(fmt::format("killed by signal {}", *ended.signal));
    if (!ended.left.empty()) page_.remarks.push_back(told(ended.left));
    page_.cap_lost = guard_.doubt();
  }

  /// Two that leave at once may both find nobody left, but none finds another who has left after
  /// it.
  void leave() {
    { const Lock gone = std::move(seat_); }
    for (const path& file : gathering_.files())
      if (held(file)) return wait_for_who_tells();
    wait_until_free(gathering_.meter_lock());
    const int first =
        open(gathering_.told().c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    if (first < 0) return;
    close(first);
    if (const auto kept = kept_in(base::text_if_any(gathering_.result()))) {
      outcome_.troubles.insert(outcome_.troubles.end(), kept->troubles.begin(),
                               kept->troubles.end());
      without_fail([&] {
        if (kept->record) take(*kept->record);
      });
    } else {
      outcome_.troubles.push_back(
          "the meter of this node was killed; `parajoule runs list` shows what it recorded");
    }
    outcome_.once_told = [gathering = gathering_] { gathering.remove(); };
  }

  /// Whoever ends a whole job by TERM, as mpirun does when one task has died, kills the rest of it
  /// when the next one has gone: then all stay until the last one has told what there is to tell.
  void wait_for_who_tells() const {
    if (!told_to_end_) return;
    const Seconds until = monotonic_now() + patience_of_who_ends_jobs;
    while (there(gathering_.folder()) && monotonic_now() < until)
      poll(nullptr, 0, gathering_poll_milliseconds);
  }

  /// The record of this node; or of all, if this was the last node.
  void take(const path& record) {
    if (!wanted_.meter.record.part) {
      outcome_.record = record;
      return;
    }
    const std::string& id = wanted_.meter.record.part->id;
    const std::vector<path> parts = store::parts_in(record.parent_path(), id);
    const int tasks = tasks_in(parts);
    if (parts.size() == 1 && tasks >= task_.ranks) {
      outcome_.record = record;
      return;
    }
    if (parts.size() > 1 && tasks >= task_.ranks) {
      // Copying the rows of a long job would keep its nodes for minutes.
      constexpr std::int64_t most_merged_rows = 1'000'000;
      if (const store::Reader whole = join_records(parts, record.parent_path());
          whole.contents().row_count() > most_merged_rows) {
        outcome_.record = whole.path();
        return;
      }
      outcome_.record = merge(parts, record.parent_path());
      if (!outcome_.record) return;  // another node did, and tells
      std::error_code nothing;
      for (const path& part : parts) std::filesystem::remove(part, nothing);
      return;
    }
    outcome_.troubles.push_back(
        fmt::format("{} has the readings of this node, so far with {} of {} tasks; the last node "
                    "to end prints the energy, or else run `parajoule runs merge {}/{}.*.db`",
                    record.string(), tasks, task_.ranks, record.parent_path().string(), id));
  }

  const Measurement wanted_;
  const saver::CapGuard& guard_;
  const Task& task_;
  const Gathering gathering_;
  const Inherited inherited_;
  Signals signals_;
  Witness witness_;
  Page page_;
  Lock seat_;
  pid_t keeper_ = -1;  ///< if this task started it
  bool told_to_end_ = false;
  Outcome outcome_;
};

}  // namespace

std::optional<Outcome> run_together(const Guarded& wanted, const Task& task, Gathering gathering,
                                    std::string& why) {
  std::optional<Together> together;
  try {
    together.emplace(wanted, task, std::move(gathering));
  } catch (const base::Error& error) {
    why = error.what();
    return {};
  }
  return together->to_the_end();
}

}  // namespace parajoule::measure
