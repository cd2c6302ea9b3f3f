#include <algorithm>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/cli/doctor.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/meter/control_group.h"
#include "metering/meter/kernel_file.h"
#include "metering/meter/machine.h"

namespace parajoule::cli {

namespace fs = std::filesystem;
using State = Finding::State;
using meter::line_of;
using meter::number_in;

namespace {

constexpr double gibibyte = double(1 << 30);

std::size_t online(const Patient& patient) {
  const auto ranges = line_of(patient.sys / "devices/system/cpu/online");
  return ranges ? meter::numbers_of(*ranges).size() : patient.processors.size();
}

meter::Options options_of(const Patient& patient) {
  return {.sys = patient.sys, .proc = patient.proc, .cores = patient.processors};
}

void look_at_processor(const Patient& patient, Findings& findings) {
  try {
    const meter::Machine machine = meter::machine(options_of(patient));
    findings.push_back({State::ok, "processor",
                        fmt::format("{}: {} logical processors online; {} cores for this process",
                                    machine.processor, online(patient), machine.cores)});
    findings.push_back(
        {State::ok, "memory", fmt::format("{:.1f} GiB for this process", machine.memory_gib)});
  } catch (const base::Error& error) {
    findings.push_back({State::wrong, "processor", error.what(), "mount -t proc proc /proc"});
  }
}

void look_at_affinity(const Patient& patient, Findings& findings) {
  const std::size_t all = online(patient);
  if (patient.processors.size() >= all) return;
  findings.push_back(
      {State::worth_knowing, "affinity",
       fmt::format("this process may run on {} of {} logical processors: {}",
                   patient.processors.size(), all, meter::ranges(patient.processors)),
       "to give it more: srun --cpus-per-task=N, docker run --cpuset-cpus=..., or taskset"});
}

void look_at_limits(const Patient& patient, Findings& findings) {
  const auto limit = meter::processor_limit(options_of(patient));
  if (!limit || *limit >= double(patient.processors.size())) return;
  findings.push_back(
      {State::worth_knowing, "limits",
       fmt::format("the control group limits this process to the time of {:.1f} processors, though "
                   "it may run on {}: with more threads it is throttled",
                   *limit, patient.processors.size()),
       fmt::format("run {} threads, or raise the limit (docker run --cpus=N)",
                   std::max(1, int(*limit)))});
}

/// Weights and gradients of the ranks of a node lie there.
void look_at_shared_memory(const Patient& patient, Findings& findings) {
  constexpr double enough = gibibyte;
  const fs::path folder = patient.dev / "shm";
  const auto size = patient.size_of(folder);
  const std::string remedy = "docker run --shm-size=8g, or: sudo mount -o remount,size=8G /dev/shm";
  if (!size) {
    findings.push_back(
        {State::wrong, "shared memory",
         "/dev/shm is missing or cannot be written: ranks on one node sum their gradients there",
         remedy});
    return;
  }
  const bool small = double(*size) < enough;
  findings.push_back({small ? State::worth_knowing : State::ok, "shared memory",
                      fmt::format("/dev/shm holds {:.1f} GiB{}", double(*size) / gibibyte,
                                  small ? ": too little for larger models" : ""),
                      small ? remedy : ""});
}

/// The commands make the folder if it is missing, so its nearest existing parent counts.
void look_at_records(const Patient& patient, Findings& findings) {
  std::error_code error;
  fs::path existing = fs::absolute(patient.records, error);
  while (existing.has_relative_path() && !fs::exists(existing, error))
    existing = existing.parent_path();
  if (fs::is_directory(existing, error) && patient.size_of(existing)) return;
  findings.push_back(
      {State::worth_knowing, "records",
       fmt::format("the folder {} cannot be written", base::shown(patient.records.string(), 300)),
       "name another with --records or PARAJOULE_RECORDS"});
}

void look_at_clock(const Patient& patient, Findings& findings) {
  const auto name =
      line_of(patient.sys / "devices/system/clocksource/clocksource0/current_clocksource");
  if (!name) return;
  static const std::set<std::string_view> slow = {"hpet", "acpi_pm", "jiffies", "refined-jiffies",
                                                  "pit"};
  const bool bad = slow.contains(*name);
  findings.push_back({bad ? State::worth_knowing : State::ok, "clock",
                      fmt::format("the kernel's clock source is {}{}", *name,
                                  bad ? ": reading it takes a microsecond or more, and the kernel "
                                        "found the processor's own clock unreliable"
                                      : ""),
                      bad ? "`dmesg | grep clocksource` shows why; tsc=reliable on the kernel's "
                            "command line forces the fast clock"
                          : ""});
}

void look_at_governor(const Patient& patient, Findings& findings) {
  std::set<std::string> governors;
  for (const int processor : patient.processors) {
    const fs::path file =
        fmt::format("devices/system/cpu/cpu{}/cpufreq/scaling_governor", processor);
    if (const auto governor = line_of(patient.sys / file)) governors.insert(*governor);
  }
  if (governors.empty()) {
    findings.push_back({State::ok, "governor",
                        "the frequency governor is not visible (usual in virtual machines)"});
    return;
  }
  const bool steady = governors == std::set<std::string>{"performance"};
  findings.push_back(
      {steady ? State::ok : State::worth_knowing, "governor",
       fmt::format("the frequency governor is {}{}", fmt::join(governors, ", "),
                   steady ? "" : "; time and energy of short runs vary more with it"),
       steady ? "" : "sudo cpupower frequency-set -g performance"});
}

}  // namespace

Findings machine_findings(const Patient& patient) {
  Findings findings;
  for (const auto look : {look_at_processor, look_at_affinity, look_at_limits,
                          look_at_shared_memory, look_at_records, look_at_clock, look_at_governor})
    look(patient, findings);
  return findings;
}

/// Only inside a job: elsewhere there is nothing to say.
Findings cluster_findings(const Patient& patient) {
  const auto job = patient.environment("SLURM_JOB_ID");
  if (!job) return {};
  const auto value = [&](std::string_view name) {
    return patient.environment(name).value_or("unknown");
  };
  const bool in_step = patient.environment("SLURM_STEP_ID").has_value();
  const std::string nodes = value("SLURM_JOB_NUM_NODES");
  Findings findings = {
      {State::ok, "Slurm",
       fmt::format("job {} on {} node{} ({}), {}", *job, nodes, nodes == "1" ? "" : "s",
                   value("SLURM_JOB_NODELIST"),
                   in_step ? "in a step started by srun" : "in the batch script")}};
  if (!in_step && nodes != "1" && nodes != "unknown")
    findings.push_back({State::worth_knowing, "Slurm",
                        "the batch script runs on the job's first node only, so a command that it "
                        "starts itself is metered there only",
                        "srun --ntasks-per-node=1 parajoule measure -- COMMAND"});
  if (!patient.environment("SLURM_CPUS_PER_TASK") && patient.processors.size() == 1)
    findings.push_back({State::worth_knowing, "Slurm",
                        "each task has one processor, because the job asked for no more",
                        "srun --cpus-per-task=N"});
  return findings;
}

}  // namespace parajoule::cli
