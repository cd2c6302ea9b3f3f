#include "apps/cli/sweep_jobs.h"

#include <cstring>
#include <filesystem>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/sweep_rest.h"
#include "apps/cli/sweep_run.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "base/shell.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/process.h"
#include "runs/study/slurm.h"

namespace parajoule::cli {
namespace {

namespace fs = std::filesystem;

study::Job job_of(const study::Study& study, const study::Run& run) {
  study::Job job{.study = study.name,
                 .start_in = fs::current_path(),
                 .folder = fs::absolute(run.folder),
                 .ranks = ranks_of(run),
                 .train = base::shell_command(train_command(study, run).words),
                 .resume = study.resume,
                 .elastic = is_elastic(run)};
  if (const auto fraction = run.settings.find("data_fraction"); fraction != run.settings.end())
    job.data_fraction = std::stod(fraction->second.value);
  if (run.settings.contains("method"))
    job.servers = std::int64_t(parameter_servers_in(run.settings));
  if (study.idle > base::Seconds(0)) job.idle = base::shell_command(idle_command(study, run).words);
  return job;
}

/// Those that are submitted together: each for itself, or all that fit into one array.
struct Submission {
  std::vector<study::Job> jobs;
  std::optional<study::ArrayPart> array = {};

  fs::path script(const study::Study& study) const {
    if (!array) return jobs.front().folder / "job";
    const std::string from = array->first > 0 ? fmt::format("-from-{}", array->first) : "";
    return study.folder / fmt::format("array-of-{}-{}ranks{}", array->ranks,
                                      array->elastic ? "elastic-" : "", from);
  }
};

std::vector<Submission> together(const study::Slurm& slurm, const std::vector<study::Job>& jobs,
                                 int max_array_size) {
  std::vector<Submission> all;
  std::map<study::ArrayPart, std::size_t> places;
  for (const study::Job& job : jobs) {
    if (!slurm.array) {
      all.push_back({.jobs = {job}});
      continue;
    }
    const study::ArrayPart part = study::part_of(job, max_array_size);
    const auto [place, fresh] = places.emplace(part, all.size());
    if (fresh) all.push_back({.jobs = {}, .array = part});
    all[place->second].jobs.push_back(job);
  }
  return all;
}

/// Of this cluster, if there is one here.
int max_array_size() {
  const launch::Result answer =
      launch::run({.words = {"sh", "-c", "scontrol show config 2>/dev/null"}});
  return study::max_array_size_in(answer.output);
}

/// Its output. Slurm's errors go where ours go.
std::string asked(const launch::Command& command) {
  const launch::Result result = launch::run(command);
  if (result.exit.signal || result.exit.code != 0)
    throw base::Error(base::Fault::environment,
                      fmt::format("{} failed; its message is above", command.words[0]));
  return result.output;
}

std::set<fs::path> queued() {
  return study::queued_in(asked({.words = {"squeue", "--me", "--array", "--noheader",
                                           fmt::format("--format={}", study::queue_format)}}));
}

fs::path write_scripts(const study::Study& study, const Submission& submission) {
  for (const study::Job& job : submission.jobs)
    base::write_text(job.folder / "job", study::job_script(*study.slurm, job));
  const fs::path script = submission.script(study);
  if (submission.array)
    base::write_text(script,
                     study::array_script(*study.slurm, submission.jobs, submission.array->first));
  return script;
}

}  // namespace

void choose_mpi(study::Slurm& slurm) {
  if (!slurm.mpi.empty()) return;
  const launch::Result list = launch::run({.words = {"sh", "-c", "srun --mpi=list 2>&1"}});
  slurm.mpi = study::mpi_in(list.output);
  if (slurm.mpi.empty() && list.exit.code == 0)  // a dry run may be far from any cluster
    std::cerr << "parajoule: `srun --mpi=list` does not name pmix: the jobs use Slurm's default. "
                 "If their ranks do not meet, set [slurm] mpi = \"none\" in the study\n";
}

int submit(const study::Study& study, const std::string& experiment, study::Program& program) {
  const std::set<fs::path> waiting = queued();
  std::vector<study::Job> jobs;
  std::size_t in_queue = 0;
  for (study::Run& run : program.runs) {
    if (run.record) continue;
    if (!run.folder.empty() && waiting.contains(fs::absolute(run.folder))) {
      ++in_queue;
      continue;
    }
    study::keep(run, study.folder, experiment);
    forget_idle(run);
    jobs.push_back(job_of(study, run));
  }
  const int largest = study.slurm->array ? max_array_size() : 0;
  for (const Submission& submission : together(*study.slurm, jobs, largest)) {
    const std::vector<study::Job>& all = submission.jobs;
    const fs::path script = write_scripts(study, submission);
    const std::string number = asked({.words = {"sbatch", "--parsable", script.string()}});
    std::cout << fmt::format("job {}: {} run{} of {} ranks: {}\n", base::trimmed(number),
                             all.size(), all.size() == 1 ? "" : "s", all.front().ranks,
                             script.string())
              << std::flush;
  }
  std::cout << fmt::format(
      "{} run{} submitted, {} already in the queue; when they have ended, start the same command "
      "again to submit those that failed\n",
      jobs.size(), jobs.size() == 1 ? "" : "s", in_queue);
  return launch::done;
}

std::string submitted(const fs::path& script, const fs::path& folder) {
  if (queued().contains(folder)) return "already in the queue";
  const std::string number = asked({.words = {"sbatch", "--parsable", script.string()}});
  return fmt::format("job {}", base::trimmed(number));
}

std::string scripts_text(const study::Study& study, const study::Program& program) {
  std::vector<study::Job> jobs;
  int next = std::stoi(study::next_folder(study.folder).filename());
  for (study::Run run : program.runs) {
    if (run.record) continue;
    if (run.folder.empty()) run.folder = study.folder / "runs" / fmt::format("{:04}", next++);
    jobs.push_back(job_of(study, run));
  }
  std::string text;
  const auto add = [&](const fs::path& file, const std::string& script) {
    text += fmt::format("\n# {}\n{}", file.string(), script);
  };
  const int largest = study.slurm->array ? max_array_size() : 0;
  for (const Submission& submission : together(*study.slurm, jobs, largest)) {
    if (submission.array)
      add(submission.script(study),
          study::array_script(*study.slurm, submission.jobs, submission.array->first));
    for (const study::Job& job : submission.jobs)
      add(job.folder / "job", study::job_script(*study.slurm, job));
  }
  return text;
}

}  // namespace parajoule::cli
