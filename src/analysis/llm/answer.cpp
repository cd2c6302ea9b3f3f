#include "analysis/llm/answer.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/llm/program.h"
#include "base/text.h"
#include "runs/terminal/json_output.h"
#include "runs/terminal/numbers.h"

namespace parajoule::llm {
namespace {

using Json = nlohmann::ordered_json;
using terminal::three_digits;
using enum terminal::Table::Align;

constexpr std::int64_t most_ranks_compared = 512;

struct Unit {
  double size;
  std::string_view name;
};
constexpr std::array<Unit, 5> times{
    {{1e-3, " ms"}, {1, " s"}, {60, " min"}, {3600, " h"}, {86400, " days"}}};
constexpr std::array<Unit, 4> energies{
    {{3600, " Wh"}, {3.6e6, " kWh"}, {3.6e9, " MWh"}, {3.6e12, " GWh"}}};
constexpr std::array<Unit, 3> joules{{{1, " J"}, {1e3, " kJ"}, {1e6, " MJ"}}};
constexpr std::array<Unit, 2> watts{{{1, " W"}, {1e3, " kW"}}};
constexpr std::array<Unit, 4> counts{
    {{1, ""}, {1e6, " million"}, {1e9, " billion"}, {1e12, " trillion"}}};
constexpr std::array<Unit, 1> plain{{{1, ""}}}, hours{{{3600, ""}}}, percent{{{0.01, " %"}}},
    gibibytes{{{1 << 30, " GiB"}}};

/// The largest unit that the value fills.
Unit unit_for(double value, std::span<const Unit> units) {
  const auto above = std::ranges::upper_bound(units, value, {}, &Unit::size);
  return above == units.begin() ? units.front() : above[-1];
}

/// A prediction has three digits, also if it is large: 40400.
std::string digits_of(double value) {
  const double step = value < 1000 ? 0 : std::pow(10, std::floor(std::log10(value)) - 2);
  return terminal::to_digits(step > 0 ? std::round(value / step) * step : value, 3);
}

std::string in(std::span<const Unit> units, double value) {
  const Unit unit = unit_for(value, units);
  return digits_of(value / unit.size) + std::string(unit.name);
}

std::string in(std::span<const Unit> units, const Estimate& estimate) {
  const double size = unit_for(estimate.value, units).size;
  return fmt::format("{} ({} to {})", in(units, estimate.value), digits_of(estimate.low() / size),
                     digits_of(estimate.high() / size));
}

/// A count has no zeros after its point: "1 trillion".
std::string count_of(double value) {
  const Unit unit = unit_for(value, counts);
  if (unit.size == 1) return fmt::format("{:.0f}", value);
  return fmt::format("{:g}{}", std::round(value / unit.size * 100) / 100, unit.name);
}

std::string several(std::int64_t count, std::string_view thing) {
  return fmt::format("{} {}{}", count, thing, count == 1 ? "" : "s");
}

Estimate tokens_per_gpu_second(const Question& question, const Prediction& row) {
  const Training& training = question.training;
  return {training.tokens_per_step() / double(training.ranks) / row.seconds.value,
          row.seconds.factor};
}

struct Named {
  std::string_view key, words;
  double value;
};

std::vector<Named> parts_of(const Step& step) {
  return {
      {"products", "matrix products", step.passes.products},
      {"attention", "attention", step.passes.attention},
      {"memory_bound", "norms, activations, loss, copies", step.passes.memory_bound},
      {"update", "the optimizer's update", step.update},
      {"launches", "waiting for the CPU's launches", step.passes.launches},
      {"tensor_parallel", "tensor parallelism's collectives", step.passes.tensor_parallel.seconds},
      {"data_parallel", "exposed transfers of weights and gradients", step.data_parallel},
      {"pipeline", "the pipeline's bubble and messages", step.pipeline}};
}

std::vector<Named> parts_of(const Memory& memory) {
  return {{"weights", "weights", memory.weights},
          {"gradients", "gradients", memory.gradients},
          {"optimizer", "the optimizer's state", memory.optimizer},
          {"copies", "16-bit copies of weights", memory.copies},
          {"activations", "activations", memory.activations},
          {"logits", "logits and loss", memory.logits},
          {"temporaries", "temporaries and buffers for transfers", memory.temporaries},
          {"reserve", "CUDA, NCCL and the allocator's gaps", memory.reserve()}};
}

std::string table_of(const std::string& title, const std::vector<Named>& parts,
                     std::span<const Unit> units, terminal::Look look) {
  terminal::Table table({{title}, {"", right}, {"", right}});
  double all = 0;
  for (const Named& part : parts) all += part.value;
  for (const Named& part : parts)
    if (part.value > 1e-4 * all)
      table.add({std::string(part.words), in(units, part.value),
                 fmt::format("{:.0f} %", 100 * part.value / all)});
  return '\n' + table.text(look);
}

std::string_view word_for(Fit fit) {
  return fit == Fit::yes ? "fits" : fit == Fit::tight ? "tight" : "does not fit";
}

/// The keys that select a row, without those that are the same anyway.
std::string flags_of(const Question& question, const Layout& layout) {
  Given needed = settings_of(layout);
  const auto same = [&](const Given& keys) {
    try {
      return layout_of(question.model, question.training, keys) == layout;
    } catch (const std::runtime_error&) {
      return false;
    }
  };
  for (const auto& [key, value] : settings_of(layout)) {
    needed.erase(key);
    if (!same(needed)) needed[key] = value;
  }
  std::string flags;
  for (const auto& [key, value] : needed)
    flags += fmt::format(" --set={}={}", key, base::written(value));
  return flags;
}

std::string figures(const Question& question, const Prediction& row, terminal::Look look) {
  terminal::Table table({{}, {}});
  const simulate::Machine& machine = question.cluster.machine();
  const std::string hosts = machine.host ? "" : ", without the hosts";
  if (const auto steps = question.steps()) {
    table.add({"time", fmt::format("{} for {}", in(times, *steps * row.seconds),
                                   several(std::int64_t(*steps), "step"))});
    table.add({"GPU hours", in(hours, *steps * double(question.training.ranks) * row.seconds)});
    table.add({"energy", in(energies, *steps * row.joules) + hosts});
  }
  table.add({"step", fmt::format("{} and {}", in(times, row.seconds), in(joules, row.joules))});
  table.add({"speed", in(plain, tokens_per_gpu_second(question, row)) + " tokens/s per GPU"});
  if (row.utilisation)
    table.add({"utilisation",
               in(percent, *row.utilisation) + " of the peak FLOP/s (MFU)" +
                   (row.utilisation->high() > 1 ? ", with attention's skipped half" : "")});
  table.add({"power", in(watts, row.node_watts) + " per node" + hosts});
  table.add({"memory", fmt::format("{} of {} per GPU: {}", in(gibibytes, row.memory.total()),
                                   in(gibibytes, machine.memory_bytes), word_for(row.fit))});
  return '\n' + table.text(look);
}

std::string rows_table(const Answer& answer, terminal::Look look, std::size_t columns) {
  const std::optional<double> steps = answer.question.steps();
  terminal::Table table({{"row", right},
                         {"layout"},
                         {steps ? "time" : "step", right},
                         {"energy", right},
                         {"memory", right},
                         {}});
  for (int number = 0; const Prediction& row : answer.ranking.rows) {
    const bool written =
        why_no_program({answer.question.model, answer.question.training, row.layout}).empty();
    const auto lines =
        terminal::wrapped(description(row.layout), std::max<std::size_t>(columns, 70) - 46);
    table.add({fmt::format("{}{}", written ? "" : "*", ++number), lines.front(),
               in(times, steps.value_or(1) * row.seconds.value),
               steps ? in(energies, *steps * row.joules.value) : in(joules, row.joules.value),
               in(gibibytes, row.memory.total()), row.fit == Fit::tight ? "tight" : ""});
    for (const std::string& line : std::span(lines).subspan(1)) table.add({"", "  " + line});
  }
  return '\n' + table.text(look);
}

/// The legend explains the short words that the rows use.
std::string legend(const std::vector<Prediction>& rows) {
  std::vector<std::string_view> terms;
  const auto explain = [&](std::string_view words, auto used) {
    if (std::ranges::any_of(rows, used, &Prediction::layout)) terms.push_back(words);
  };
  explain("TP, PP: tensor and pipeline parallelism", [](const Layout& layout) {
    return layout.tensor_parallel * layout.pipeline_parallel > 1;
  });
  explain("SP: sequence parallelism", &Layout::sequence_parallel);
  explain("groups: each shards its own copy of the state",
          [](const Layout& layout) { return layout.zero > 0 && layout.replicas() > 1; });
  if (std::ranges::count(rows, Fit::tight, &Prediction::fit) > 0)
    terms.emplace_back("tight: may run out of memory");
  return terms.empty() ? "" : fmt::format("{}. ", fmt::join(terms, "; "));
}

std::string remark_on(const Measurement& measured) {
  const Training& training = measured.training;
  std::string text = fmt::format(
      "All times are scaled by {}: you measured {} where {} were predicted, for {} of {} tokens on "
      "{} with {}.",
      three_digits(measured.factor()), in(times, measured.seconds),
      in(times, measured.predicted.seconds), several(training.global_batch_size, "sequence"),
      training.context, several(training.ranks, "GPU"), description(measured.layout));
  if (measured.without_gpus) text += " The record has no GPU, so it may say nothing about them.";
  if (!measured.described)
    text += " That layout is assumed; --measured-with names another.";
  else if (std::abs(std::log2(measured.factor())) > 1)
    text += " That is far off; does --measured-with describe the run?";
  return text;
}

/// What a reader must know before trusting the figures.
std::vector<std::string> remarks(const Question& question) {
  const Model& model = question.model;
  const simulate::Machine& machine = question.cluster.machine();
  std::vector<std::string> all;
  if (model.has_experts)
    all.emplace_back(
        "Unchecked: no run of a mixture of experts was compared, and expert parallelism is not "
        "planned.");
  if (!machine.kernels)
    all.push_back(
        fmt::format("Unchecked: the file of {} has no table [kernels], so its defaults are used "
                    "(docs/machines.md).",
                    machine.name));
  else if (!machine.kernels->checked)
    all.push_back(
        fmt::format("Unchecked: no run of a language model on {} was compared.", machine.name));
  if (model.part_of_larger)
    all.emplace_back(
        "Only the language model is counted, without the encoders of images or sound.");
  if (question.training.context > model.longest_context)
    all.push_back(
        fmt::format("The model was made for a context of up to {}.", model.longest_context));
  if (model.quantised)
    all.emplace_back("The file's quantization_config is ignored: weights have 16 or 32 bits here.");
  if (question.training.ranks > most_ranks_compared)
    all.push_back(fmt::format("No run on more than {} GPUs was compared.", most_ranks_compared));
  if (machine.host && question.training.ranks % machine.devices != 0)
    all.push_back(fmt::format(
        "The energy includes the whole host of a node with {}.",
        several(machine.devices - question.training.ranks % machine.devices, "unused GPU")));
  if (question.measured) all.push_back(remark_on(*question.measured));
  return all;
}

std::string basis(const Question& question) {
  const Model& model = question.model;
  const Training& training = question.training;
  const Weights weights =
      sum(Part{1, double(training.frozen_layers), double(model.layers - training.frozen_layers), 1},
          weights_of({model, training, {}}));
  return fmt::format(
      "Simulated: {} with {} parameters{}, {} of {} tokens in a step, in {} with {} and {}, on {} "
      "of {}. Left out: loading, validation, checkpoints and restarts. docs/language-models.md has "
      "the errors behind the intervals.",
      model.name, count_of(double(model.parameters())),
      weights.frozen > 0 ? fmt::format(" ({} are trained)", count_of(weights.trained)) : "",
      several(training.global_batch_size, "sequence"), training.context, training.precision,
      training.optimizer_states == 1 ? "SGD" : "AdamW",
      training.compile ? "fused operators" : "PyTorch's eager operators",
      several(training.ranks, "GPU"), question.cluster.machine().name);
}

/// Differences of a few percent are far below the errors, so a simpler or roomier row is as good.
std::string simpler_row(const Answer& answer) {
  const std::vector<Prediction>& rows = answer.ranking.rows;
  const auto cost = [&](const Prediction& row) {
    return (answer.goal == Goal::energy ? row.joules : row.seconds).value;
  };
  const auto trouble = [&](const Prediction& row) {
    const Layout& layout = row.layout;
    return std::tuple(cost(row) > 1.02 * cost(rows.front()), row.fit, layout.pipeline_parallel > 1,
                      layout.tensor_parallel > 1, layout.zero > 0 && layout.replicas() > 1);
  };
  const auto row = std::ranges::min_element(rows, {}, trouble);
  if (row == rows.begin()) return "";
  return fmt::format("Row {} is within 2 % of row 1, and {}. ", row - rows.begin() + 1,
                     row->fit == rows.front().fit ? "simpler" : "has memory to spare");
}

std::string next_steps(const Answer& answer) {
  const Question& question = answer.question;
  const std::vector<Prediction>& rows = answer.ranking.rows;
  const auto why = [&](const Prediction& row) {
    return why_no_program({question.model, question.training, row.layout});
  };
  std::string text;
  if (!answer.goal) {
    text = "--best finds the fastest layout.";
    if (why(rows.front()).empty()) text += " --write 1 prints this one as a PyTorch program.";
  } else {
    const std::string flags = flags_of(question, rows.front().layout);
    text =
        simpler_row(answer) +
        fmt::format("Row 1 is {}.", flags.empty() ? "the layout without --best" : flags.substr(1));
    text += " --write N prints row N as a PyTorch program";
    const auto starred =
        std::ranges::find_if(rows, [&](const Prediction& row) { return !why(row).empty(); });
    text += starred == rows.end()
                ? "."
                : fmt::format(", except for rows with *: the program lacks {1} (row {0}).",
                              starred - rows.begin() + 1, why(*starred));
  }
  if (!question.tokens) text += " --tokens N gives the whole run.";
  if (!question.measured) text += " --measured SECONDS narrows the intervals.";
  return text;
}

Json json_of(const Estimate& estimate) { return {estimate.low(), estimate.high()}; }

Json json_of(const Question& question, const Prediction& row, int number) {
  Json json{
      {"row", number}, {"description", description(row.layout)}, {"settings", Json::object()}};
  for (const auto& setting : settings_of(row.layout))
    std::visit([&](const auto& value) { json["settings"][setting.first] = value; }, setting.second);
  const auto put = [](Json& into, const std::string& key, const Estimate& estimate) {
    into[key] = estimate.value;
    into["intervals"][key] = json_of(estimate);
  };
  put(json, "seconds_per_step", row.seconds);
  put(json, "joules_per_step", row.joules);
  put(json, "tokens_per_gpu_second", tokens_per_gpu_second(question, row));
  put(json, "watts_per_node", row.node_watts);
  if (row.utilisation) put(json, "utilisation", *row.utilisation);
  json["memory_bytes"] = row.memory.total();
  json["allocated_bytes"] = row.memory.allocated();
  json["fit"] = word_for(row.fit);
  json["sent_bytes_per_step"] = row.step.sent_bytes;
  if (const auto steps = question.steps()) {
    Json& run = json["run"] = {{"steps", std::int64_t(*steps)}};
    put(run, "seconds", *steps * row.seconds);
    put(run, "gpu_hours", *steps * double(question.training.ranks) / 3600 * row.seconds);
    put(run, "joules", *steps * row.joules);
  }
  for (const Named& part : parts_of(row.step))
    json["time_parts"][std::string(part.key)] = part.value;
  for (const Named& part : parts_of(row.memory))
    json["memory_parts"][std::string(part.key)] = part.value;
  json["writable"] = why_no_program({question.model, question.training, row.layout}).empty();
  return json;
}

}  // namespace

std::string Answer::sentence() const {
  const std::string capacity = in(gibibytes, question.cluster.machine().memory_bytes);
  if (ranking.rows.empty())
    return fmt::format(
        "Nothing fits in a GPU's {}: the smallest layout ({}) needs {} (simulated). Use more or "
        "larger GPUs, {}.",
        capacity, description(ranking.smallest->layout),
        in(gibibytes, ranking.smallest->memory.total()),
        question.training.lora_rank > 0 ? "or a shorter context"
        : question.training.master_weights
            ? "a shorter context, --lora RANK or --set=master_weights=false"
            : "a shorter context or --lora RANK");
  const Prediction& row = ranking.rows.front();
  if (row.fit == Fit::no)
    return fmt::format(
        "{} does not fit: it needs {} of a GPU's {} with {} (simulated). The other figures assume "
        "enough memory.",
        question.model.name, in(gibibytes, row.memory.total()), capacity, description(row.layout));
  const auto steps = question.steps();
  return fmt::format("{} takes {} and {} {} on {} (simulated{}), {} {}.", question.model.name,
                     in(times, steps.value_or(1) * row.seconds.value),
                     steps ? in(energies, *steps * row.joules.value) : in(joules, row.joules.value),
                     steps ? fmt::format("for {} tokens", count_of(*question.tokens)) : "per step",
                     several(question.training.ranks, "GPU"),
                     question.checked() ? "" : ", unchecked",
                     !goal                ? "with"
                     : goal == Goal::time ? "in the fastest layout:"
                                          : "in the layout with the least energy:",
                     description(row.layout));
}

std::string Answer::text(terminal::Look look, std::size_t columns, bool why) const {
  const auto paragraph = [&](const std::string& words) {
    return terminal::set_in(terminal::shown(words), 0, columns);
  };
  const Prediction& first = ranking.rows.empty() ? *ranking.smallest : ranking.rows.front();
  std::string text = paragraph(sentence());
  if (!ranking.rows.empty()) text += figures(question, first, look);
  if (goal && !ranking.rows.empty()) text += rows_table(*this, look, columns);
  if (why && !ranking.rows.empty())
    text += table_of(goal ? "a step of row 1" : "a step", parts_of(first.step), times, look);
  if (why) text += table_of("the fullest GPU at its peak", parts_of(first.memory), gibibytes, look);
  text += '\n';
  for (const std::string& remark : remarks(question)) text += paragraph(remark);
  if (!ranking.rows.empty()) text += paragraph(next_steps(*this));
  return text + terminal::dim(paragraph(legend(ranking.rows) + basis(question)), look);
}

std::string Answer::json() const {
  Json json{{"version", 1},
            {"answer", sentence()},
            {"label", "simulated"},
            {"basis", basis(question)},
            {"remarks", remarks(question)},
            {"model",
             {{"name", question.model.name},
              {"type", question.model.family},
              {"parameters", question.model.parameters()}}},
            {"capacity_bytes", question.cluster.machine().memory_bytes},
            {"simulations", ranking.layouts},
            {"ranked", Json::array()}};
  for (int number = 0; const Prediction& row : ranking.rows)
    json["ranked"].push_back(json_of(question, row, ++number));
  return terminal::json_text(json, 2);
}

}  // namespace parajoule::llm
