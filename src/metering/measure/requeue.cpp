#include "metering/measure/requeue.h"

#include <set>

#include "base/error.h"
#include "base/parse.h"
#include "metering/measure/joined_record.h"
#include "metering/store/folder.h"

namespace parajoule::measure {

std::optional<std::string> run_before_requeue(const store::Record::Options& record,
                                              const std::string& own_id,
                                              const base::Environment& environment) try {
  constexpr std::size_t most_records = 2000;  // The command waits for this search.
  const auto count_in = [](const std::optional<std::string>& text) {
    return base::parse_number<int>(text.value_or("")).value_or(0);
  };
  const int restarts = count_in(environment("SLURM_RESTART_COUNT"));
  if (restarts <= 0 || !environment("SLURM_JOB_ID")) return {};
  std::vector<std::filesystem::path> files = store::records_of_all(record.folder);
  files.resize(std::min(files.size(), most_records));
  std::optional<std::string> cut_short;
  std::set<std::string> continued;
  for (int latest = 0; const std::filesystem::path& file : files) try {
      const store::Reader earlier = open_record(file);
      const store::Run& run = earlier.run();
      if (run.id == own_id || run.name != record.name ||
          earlier.setting("slurm.job_id") != environment("SLURM_JOB_ID") ||
          earlier.setting("slurm.cluster") != environment("SLURM_CLUSTER_NAME"))
        continue;
      continued.insert(earlier.setting(continues_key).value_or(""));
      const int count = count_in(earlier.setting("slurm.restart_count"));
      if (cut_short && count < latest) break;
      if (count >= restarts || continued.contains(run.id)) continue;
      if (run.command == record.command) return run.id;
      if (!cut_short && earlier.standing() != store::Standing::done) cut_short = run.id;
      latest = count;
    } catch (const base::Error&) {
      // A file that cannot be read cannot be continued either.
    }
  return cut_short;
} catch (const base::Error&) {
  return {};  // The summary warns of a requeued job without an earlier run.
}

}  // namespace parajoule::measure
