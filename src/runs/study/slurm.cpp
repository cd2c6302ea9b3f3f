#include "runs/study/slurm.h"

#include <algorithm>
#include <cmath>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/shell.h"

namespace parajoule::study {
namespace {

namespace fs = std::filesystem;

/// The lines that sbatch reads, whoever runs below them.
class Header {
 public:
  void add(std::string_view option, std::string_view value) {
    if (!value.empty()) text_ += fmt::format("#SBATCH --{}={}\n", option, base::shell_word(value));
  }
  void add_if(bool wanted, std::string_view line) {
    if (wanted) text_ += fmt::format("#SBATCH {}\n", line);
  }
  const std::string& text() const { return text_; }

 private:
  std::string text_ = "#!/bin/bash\n";
};

/// In names of files Slurm puts its own words for a percent sign with a letter.
std::string without_percent(const fs::path& path) {
  std::string text;
  for (const char sign : path.string()) text += sign == '%' ? "%%" : std::string(1, sign);
  return text;
}

/// GPUs are asked for by node, so that a task sees those of its neighbours, as NCCL needs. srun(1):
/// a step gets the job's --gres, whereas --gpus-per-task binds each task to its own GPU.
std::string gpu_option(const Slurm& slurm, std::int64_t on_a_node) {
  if (!slurm.gpus.value_or(false)) return "";
  const std::string type = slurm.gpu_type.empty() ? "" : slurm.gpu_type + ':';
  return " --gres=" + base::shell_word(fmt::format("gpu:{}{}", type, on_a_node));
}

/// Servers are the last ranks, so tasks that are dealt out in turn give each node equally many
/// training ranks, or one fewer.
std::string size_options(const Slurm& slurm, std::int64_t ranks, std::int64_t servers) {
  const std::int64_t on_a_node = std::min(ranks, slurm.ranks_per_node);
  const std::int64_t nodes = (ranks + on_a_node - 1) / on_a_node;
  const bool saves_gpus = servers > 0 && slurm.gpus.value_or(false);
  const std::int64_t gpus = saves_gpus ? (ranks - servers + nodes - 1) / nodes : on_a_node;
  return fmt::format("--nodes={} --ntasks={} --ntasks-per-node={}{}{}", nodes, ranks, on_a_node,
                     saves_gpus && nodes > 1 ? " --distribution=cyclic" : "",
                     gpu_option(slurm, gpus));
}

void add_size(const Slurm& slurm, const Job& job, Header& header) {
  header.add_if(true, size_options(slurm, job.ranks, job.servers));
  header.add_if(slurm.cores_per_rank > 0, fmt::format("--cpus-per-task={}", slurm.cores_per_rank));
  header.add_if(slurm.exclusive, "--exclusive");
}

void add_wishes(const Slurm& slurm, const Job& job, Header& header) {
  header.add("partition", slurm.partition);
  header.add("exclude", slurm.exclude);
  const double share = double(slurm.rank_minutes) * job.data_fraction / double(job.ranks);
  const std::int64_t minutes = slurm.minutes + std::int64_t(std::ceil(share));
  header.add_if(minutes > 0, fmt::format("--time={}", minutes));
  header.add_if(job.resume, fmt::format("--signal=USR1@{} --requeue", slurm.stop_seconds));
  header.add_if(job.elastic, "--no-kill");
  header.add_if(!slurm.options.empty(), slurm.options);
}

/// Since its version 22.05 srun does not take the cores of a rank from the job.
std::string srun(const Slurm& slurm) {
  std::string text = "srun";
  if (slurm.cores_per_rank > 0) text += fmt::format(" --cpus-per-task={}", slurm.cores_per_rank);
  return text;
}

std::string mpi_option(const Slurm& slurm) {
  return slurm.mpi.empty() ? "" : " --mpi=" + base::shell_word(slurm.mpi);
}

std::string body(const Slurm& slurm, const Job& job) {
  std::string text;
  if (!slurm.setup.empty()) text += slurm.setup + (slurm.setup.ends_with('\n') ? "" : "\n");
  if (job.idle)
    text += fmt::format("{} --ntasks-per-node=1 --ntasks=\"$SLURM_JOB_NUM_NODES\" {}\n",
                        srun(slurm), *job.idle);
  if (job.starts_ranks) return text + fmt::format("exec {}\n", job.train);
  // srun(1): --no-kill is for a node that fails, --kill-on-bad-exit for a task.
  const std::string_view survive = job.elastic ? " --no-kill --kill-on-bad-exit=0" : "";
  const std::string train =
      fmt::format("{}{}{} {}\n", srun(slurm), mpi_option(slurm), survive, job.train);
  if (!job.resume) return text + train;
  return text + "trap 'exit 75' TERM  # cancelled: do not requeue\n" + train +
         "status=$?\n"
         "# Its time is over and it has saved a checkpoint: continue as the same job. Of an array\n"
         "# SLURM_JOB_ID may name all of it.\n"
         "job=${SLURM_ARRAY_JOB_ID:+${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID}\n"
         "if [ \"$status\" = 75 ]; then exec scontrol requeue \"${job:-$SLURM_JOB_ID}\"; fi\n"
         "exit \"$status\"\n";
}

int number_of(const Job& job) { return std::stoi(job.folder.filename().string()); }

/// Between the folder of the runs and the first of an array that does not begin with run 0.
constexpr char from = '+';

}  // namespace

std::vector<std::string> step_words(const Slurm& slurm, std::int64_t ranks) {
  return base::shell_words(srun(slurm) + mpi_option(slurm) + ' ' +
                           size_options(slurm, ranks, /*servers=*/0));
}

std::string job_script(const Slurm& slurm, const Job& job) {
  Header header;
  header.add("job-name", fmt::format("{}-{}", job.study, job.folder.filename().string()));
  header.add("comment", job.folder.string());
  header.add("chdir", job.start_in.string());
  header.add("output", without_percent(job.folder / "output"));
  header.add_if(true, "--open-mode=append");
  add_size(slurm, job, header);
  add_wishes(slurm, job, header);
  return header.text() + '\n' + body(slurm, job);
}

ArrayPart part_of(const Job& job, int max_array_size) {
  return {.ranks = job.ranks,
          .first = number_of(job) / max_array_size * max_array_size,
          .elastic = job.elastic,
          .servers = job.servers};
}

// slurm.conf(5): "MaxArraySize: the maximum job array task index value will be one less than
// MaxArraySize ... The default value is 1001."
int max_array_size_in(std::string_view config) {
  constexpr int usual = 1001;
  constexpr std::string_view key = "MaxArraySize";
  const std::size_t at = config.find(key);
  if (at == config.npos) return usual;
  const std::string_view rest = config.substr(at + key.size());
  const std::size_t begin = rest.find_first_of("0123456789\n");
  if (begin == rest.npos) return usual;
  const int size = base::leading_number<int>(rest.substr(begin)).value_or(0);
  return size > 0 ? size : usual;
}

// srun(1), --mpi: "list: Lists available mpi types to choose from"; "pmix: To use the highest
// supported version", or one of them: pmix_v3. The list is one type a line, with `srun: ` in front
// before version 22.05.
std::string mpi_in(std::string_view list) {
  std::istringstream words{std::string(list)};
  std::string found;
  for (std::string word; words >> word;) {
    if (word == "pmix") return word;
    if (word.starts_with("pmix_v")) found = std::max(found, word);
  }
  return found;
}

std::string array_script(const Slurm& slurm, const std::vector<Job>& jobs, int offset) {
  const Job& first = jobs.front();
  const fs::path runs = first.folder.parent_path();
  std::vector<int> numbers;
  for (const Job& job : jobs) {
    base::ensure(job.ranks == first.ranks, "an array has runs of one size");
    numbers.push_back(number_of(job) - offset);
  }
  const std::string at_once = slurm.at_once > 0 ? fmt::format("%{}", slurm.at_once) : "";
  Header header;
  header.add("job-name", first.study);
  header.add("comment", runs.string() + (offset > 0 ? fmt::format("{}{}", from, offset) : ""));
  header.add("chdir", first.start_in.string());
  // Slurm can name a file by the task's number alone.
  header.add("output", without_percent(runs) +
                           (offset > 0 ? fmt::format("/slurm-from-{}", offset) : "/%4a/output"));
  header.add_if(true, "--open-mode=append");
  header.add_if(true, fmt::format("--array={}{}", fmt::join(numbers, ","), at_once));
  add_size(slurm, first, header);
  add_wishes(slurm, *std::ranges::max_element(jobs, {}, &Job::data_fraction), header);
  const std::string folder = base::shell_word(runs.string());
  if (offset == 0)
    return header.text() +
           fmt::format("\nexec bash {}/\"$(printf %04d \"$SLURM_ARRAY_TASK_ID\")\"/job\n", folder);
  return header.text() + fmt::format(
                             "\nrun={}/$(printf %04d $((SLURM_ARRAY_TASK_ID + {})))\n"
                             "exec bash \"$run/job\" >> \"$run/output\" 2>&1\n",
                             folder, offset);
}

std::set<fs::path> queued_in(std::string_view squeue) {
  std::set<fs::path> folders;
  std::istringstream lines{std::string(squeue)};
  for (std::string line; std::getline(lines, line);) {
    const std::size_t bar = line.find('|');
    if (bar == line.npos) continue;
    std::string comment = line.substr(bar + 1);
    auto number = base::parse_number<int>(std::string_view(line).substr(0, bar));
    if (!number) {
      folders.insert(comment);
      continue;
    }
    if (const std::size_t plus = comment.rfind(from); plus != comment.npos)
      if (const auto offset = base::parse_number<int>(std::string_view(comment).substr(plus + 1))) {
        *number += *offset;
        comment.resize(plus);
      }
    folders.insert(fs::path(comment) / fmt::format("{:04}", *number));
  }
  return folders;
}

}  // namespace parajoule::study
