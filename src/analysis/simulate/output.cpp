#include "analysis/simulate/output.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <optional>

#include <fmt/format.h>

#include "metering/store/record.h"
#include "runs/terminal/numbers.h"

namespace parajoule::simulate {
namespace {

using terminal::amount;
using terminal::run_time;

std::string watt_hours(base::Joules energy) { return amount(energy.value / 3600, "Wh"); }

std::string memory_remark(const Experiment& experiment, const Outcome& outcome) {
  const Machine& machine = experiment.rehearsal.machine;
  if (outcome.memory_bytes <= machine.memory_bytes) return "simulated: at least, without buffers";
  return fmt::format("does not fit: a device of {} has {}; use a smaller local batch size",
                     machine.name, amount(machine.memory_bytes, "B"));
}

class Lines {
 public:
  void add(std::string_view what, const std::string& number, std::string_view remark) {
    text += fmt::format("{:<28}{:>12}   {}\n", what, number, remark);
  }
  std::string text;
};

store::Source source_of(int number, const std::string& device, const std::string& kind,
                        const std::string& covers, const std::string& formula) {
  return {{.device = device,
           .device_kind = kind,
           .quantity = store::Quantity::energy,
           .unit = "joules",
           .label = store::Label::simulated,
           .covers = covers,
           .formula = formula},
          number,
          0};
}

void add_energy(store::Record& record, const Experiment& experiment, const Outcome& outcome) {
  const Machine& machine = experiment.rehearsal.machine;
  record.add(store::Node{.node = 0,
                         .boot_id = "none: simulated",
                         .host = machine.name,
                         .cpus = machine.cores,
                         .memory_bytes = 0});
  record.add(source_of(
      0, "devices", machine.device_kind,
      fmt::format("all {} devices together, simulated", experiment.rehearsal.ranks),
      fmt::format("{} W x time + {} W x computing + {} W x transferring", machine.device.idle.value,
                  (machine.device.compute - machine.device.idle).value,
                  (machine.device.communicate - machine.device.idle).value)));
  if (machine.host)
    record.add(source_of(1, "hosts", "platform", "all nodes beside their devices, simulated",
                         fmt::format("{} W x nodes x time", machine.host->value)));
  const store::Reading readings[] = {
      {.source = 0, .seconds = base::Seconds(0), .value = 0},
      {.source = 0, .seconds = outcome.steps_end, .value = outcome.devices.value},
      {.source = 1, .seconds = base::Seconds(0), .value = 0},
      {.source = 1, .seconds = outcome.steps_end, .value = outcome.hosts.value}};
  record.add(std::span(readings).first(machine.host ? 4 : 2));
}

void add_steps(store::Record& record, const Experiment& experiment, const Outcome& outcome) {
  for (std::size_t rank = 0; rank < outcome.steps.size(); ++rank) {
    std::int64_t number = 0;
    for (const Step& step : outcome.steps[rank])
      record.add(store::Step{.rank = int(rank),
                             .step = number++,
                             .seconds = step.end,
                             .samples = experiment.rehearsal.plan.local_batch_size,
                             .loss = std::numeric_limits<double>::quiet_NaN(),
                             .sent_bytes = std::int64_t(step.sent_bytes),
                             .waited = step.waited});
  }
}

void add_numbers(store::Record& record, const Experiment& experiment, const Outcome& outcome) {
  const Rehearsal& r = experiment.rehearsal;
  const auto say = [&](std::string key, std::string value) {
    record.add(
        store::Setting{.key = std::move(key), .value = std::move(value), .origin = "rehearsal"});
  };
  say("model", experiment.model);
  say("machine", r.machine.name);
  say("machine.source", r.machine.source);
  say("rehearsal.ranks", fmt::format("{}", r.ranks));
  say("rehearsal.ranks_per_node", fmt::format("{}", r.ranks_per_node));
  say("rehearsal.steps", fmt::format("{}", r.plan.steps));
  say("rehearsal.slow_devices", r.plan.slow.rank || r.plan.slow.random ? "true" : "false");
  if (r.plan.load > base::Seconds(0))
    say("rehearsal.load_seconds", fmt::format("{}", r.plan.load.count()));
  say("rehearsal.checked_ranks", fmt::format("{}", checked_ranks));
  say("rehearsal.seconds_per_step", fmt::format("{}", outcome.per_step.count()));
  say("rehearsal.exposed_seconds_per_step", fmt::format("{}", outcome.exposed.count()));
  say("rehearsal.bytes_per_step", fmt::format("{}", outcome.bytes_per_step));
  say("rehearsal.samples_per_step", fmt::format("{}", outcome.samples_per_step));
  say("rehearsal.device_joules_per_step", fmt::format("{}", outcome.device_per_step.value));
  if (const auto hosts = power_of_hosts(r))
    say("rehearsal.host_joules_per_step", fmt::format("{}", (*hosts * outcome.per_step).value));
  say("rehearsal.bytes_at_end", fmt::format("{}", outcome.bytes_at_end));
  say("rehearsal.device_memory_bytes", fmt::format("{}", outcome.memory_bytes));
  const auto run = whole_run(r, experiment.length, outcome);
  if (!run) return;
  say("rehearsal.whole_run_steps", fmt::format("{}", run->steps));
  say("rehearsal.whole_run_seconds", fmt::format("{}", run->time.count()));
  say("rehearsal.whole_run_device_joules", fmt::format("{}", run->devices.value));
  if (run->hosts) say("rehearsal.whole_run_host_joules", fmt::format("{}", run->hosts->value));
}

void add_whole_run(Lines& lines, const std::optional<WholeRun>& run, const Plan& plan) {
  constexpr std::string_view time = "time of the whole run";
  if (!run)
    return lines.add(time, "not known", "give the size of the training set with --samples N");
  lines.add(
      time, run_time(run->time),
      fmt::format("simulated: {} step{}, without {}evaluation and checkpoints", run->steps,
                  run->steps == 1 ? "" : "s", plan.load > base::Seconds(0) ? "" : "loading, "));
  lines.add("energy of the whole run",
            watt_hours(run->devices + run->hosts.value_or(base::Joules{0})),
            fmt::format("simulated: devices {}, hosts {}", watt_hours(run->devices),
                        run->hosts ? watt_hours(*run->hosts) : "not known"));
}

}  // namespace

std::string trust_in(int ranks) {
  return fmt::format(
      "simulated: rehearsals were checked against measurements with up to {} ranks; this one has "
      "{}",
      checked_ranks, ranks);
}

std::string outcome_text(const Experiment& experiment, const Outcome& outcome) {
  const Rehearsal& r = experiment.rehearsal;
  const double samples = outcome.samples_per_step / outcome.per_step.count();
  Lines lines;
  lines.text =
      fmt::format("{} with {} on {} ranks of {}, {} per node, {} steps\n\n", experiment.model,
                  r.strategy, r.ranks, r.machine.name, r.ranks_per_node, r.plan.steps);
  lines.add("time per step", step_time(outcome.per_step), "simulated");
  lines.add("  of which one pass", step_time(outcome.pass),
            fmt::format("simulated: forward and backward pass of {} sample{}",
                        r.plan.local_batch_size, r.plan.local_batch_size == 1 ? "" : "s"));
  lines.add("exposed communication", step_time(outcome.exposed),
            "simulated: per step, mean over the ranks");
  if (r.plan.load > base::Seconds(0))
    lines.add("loading one batch", step_time(r.plan.load), "as given: beside the steps");
  lines.add("samples per second", terminal::rounded(samples),
            fmt::format("simulated: by {} training rank{}", outcome.ranks_that_train,
                        outcome.ranks_that_train == 1 ? "" : "s"));
  lines.add("traffic", amount(outcome.bytes_per_step, "B"), "simulated: sent per rank and step");
  lines.add("messages", fmt::format("{:.4g}", outcome.messages_per_step),
            "simulated: sent per rank and step");
  if (outcome.bytes_at_end > 0)
    lines.add("traffic at the end", amount(outcome.bytes_at_end, "B"),
              "simulated: sent per rank once, after the last step");
  lines.add("memory per device", amount(outcome.memory_bytes, "B"),
            memory_remark(experiment, outcome));
  lines.add("energy per device and step", amount(outcome.device_per_step.value, "J"), "simulated");
  lines.add("energy per device hour",
            amount(outcome.device_per_step.value / outcome.per_step.count(), "Wh"), "simulated");
  const auto hosts = power_of_hosts(r);
  lines.add("energy of the hosts",
            hosts ? amount((*hosts * outcome.per_step).value, "J") : "not known",
            hosts ? "simulated: per step, all nodes without their devices"
                  : "the machine's file has no host_watts");
  add_whole_run(lines, whole_run(r, experiment.length, outcome), r.plan);
  lines.text += "\n" + trust_in(r.ranks) + "\n";
  return lines.text;
}

std::filesystem::path write_record(const Experiment& experiment, const Outcome& outcome,
                                   const Recorded& recorded) {
  store::Record record({.folder = recorded.folder,
                        .name = experiment.name,
                        .kind = store::Kind::rehearsal,
                        .version = recorded.version,
                        .command = recorded.command});
  const Rehearsal& r = experiment.rehearsal;
  for (const store::Setting& row : experiment.settings) record.add(row);
  add_numbers(record, experiment, outcome);
  add_energy(record, experiment, outcome);
  add_steps(record, experiment, outcome);
  record.add(store::Note{
      .seconds = base::Seconds(0), .severity = store::Severity::note, .text = trust_in(r.ranks)});
  if (outcome.memory_bytes > r.machine.memory_bytes)
    record.add(store::Note{.seconds = base::Seconds(0),
                           .severity = store::Severity::warning,
                           .text = memory_remark(experiment, outcome)});
  if (r.ranks > Outcome::most_recorded)
    record.add(store::Note{.seconds = base::Seconds(0),
                           .severity = store::Severity::note,
                           .text = fmt::format("only the steps of the first {} ranks are recorded",
                                               Outcome::most_recorded)});
  record.finish(store::State::done);
  return record.path();
}

}  // namespace parajoule::simulate
