#include "apps/cli/simulate_model.h"

#include <algorithm>
#include <iostream>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/hardware/installed_files.h"
#include "analysis/hardware/tariff.h"
#include "analysis/predict/llm/answer.h"
#include "analysis/predict/llm/measured.h"
#include "analysis/predict/llm/program.h"
#include "apps/cli/commands.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "runs/terminal/terminal.h"

namespace parajoule::cli {
namespace {

/// Plans with 16 bits if only the model's file asks for fewer and the program may lack them, and
/// returns a sentence about that.
std::string drop_quantisation_of_file(llm::Question& question) {
  if (question.training.weight_bits == 16 || question.given.contains("weight_bits")) return "";
  if (question.training.ranks == 1 &&
      llm::why_no_program({question.model, question.training, {}}).empty())
    return "";
  question.given = llm::given_in({"weight_bits=16"}, question.given);
  question.training = training_of(question.model, question.given);
  return fmt::format(
      "The program lacks the {}-bit weights of the model's file, so it and the rows are planned "
      "with --set=weight_bits=16. ",
      question.model.weight_bits);
}

/// Writes the row's program, or else that of the safest row that has one. Returns false if none
/// has. `notice` says how the program differs from what was asked for.
bool write_program(const llm::Answer& answer, int number, std::string notice) {
  const llm::Question& question = answer.question;
  const std::vector<llm::Prediction>& rows = answer.ranking.rows;
  const auto lacking = [&](const llm::Layout& layout) {
    return llm::why_no_program({question.model, question.training, layout});
  };
  if (rows.empty()) {
    std::cerr << notice << answer.sentence() << '\n';
    return false;
  }
  const auto writable = std::ranges::min_element(rows, {}, [&](const llm::Prediction& row) {
    return std::pair(!lacking(row.layout).empty(), row.need.fit);
  });
  if (!lacking(writable->layout).empty()) {
    const llm::Layout& layout = rows.front().layout;
    const bool had_to_offload = layout.offload.any() && !question.given.contains("offload");
    const std::string_view asked_for = lacking(answer.goal ? llm::Layout() : layout);
    if (!asked_for.empty() && !had_to_offload)
      throw base::Error(base::Fault::usage,
                        fmt::format("--write {}: the program for FSDP2 does not have {}. --json "
                                    "has the settings for another framework",
                                    number, asked_for));
    std::cerr << fmt::format(
        "{}Nothing fits that the program can run: it lacks {} (row 1). Leave out --write to see "
        "the layouts for other frameworks.\n",
        notice, lacking(layout));
    return false;
  }
  if (number > std::ssize(rows))
    throw base::Error(base::Fault::usage,
                      fmt::format("{}--write {}: the last row is {}", notice, number, rows.size()));
  auto row = rows.begin() + (number - 1);
  if (const std::string_view why = lacking(row->layout); !why.empty()) {
    notice += fmt::format(
        "The program lacks {0}, which row {1} needs. It has row {2} instead ({3}), whose step "
        "takes {4:.2f} times as long.",
        why, number, writable - rows.begin() + 1, description(writable->layout),
        writable->seconds.value / row->seconds.value);
    row = writable;
  }
  if (row->need.fit == llm::Fit::tight)
    notice += fmt::format("{}The program may run out of memory, because it needs {} on each GPU.",
                          notice.ends_with('.') ? " " : "", llm::with_interval(row->need.total));
  if (!notice.empty()) {
    std::cerr << "parajoule: " << base::trimmed(notice) << '\n';
    for (const std::string& line : terminal::wrapped(notice, 98))
      std::cout << "# " << base::trimmed(line) << '\n';
  }
  if (row->need.fit == llm::Fit::no) std::cerr << "parajoule: " << answer.sentence() << '\n';
  std::cout << llm::program(question, *row);
  return true;
}

void add_keys_of_flags(ModelArguments& arguments) {
  std::vector<std::string>& set = arguments.request.set;
  const llm::Given typed = llm::given_in(set);
  const auto take = [&](std::string_view flag, const std::string& key, std::int64_t value) {
    if (typed.contains(key) && std::get<std::int64_t>(typed.at(key)) != value)
      throw base::Error(base::Fault::usage,
                        fmt::format("{} {} contradicts --set {}={}; give one of them", flag, value,
                                    key, base::written(typed.at(key))));
    set.push_back(fmt::format("{}={}", key, value));
  };
  if (arguments.ranks) take("--ranks", "ranks", *arguments.ranks);
  if (arguments.context)
    take("--context", "context",
         std::int64_t(llm::count_in(*arguments.context, "--context", 1024)));
  if (arguments.lora) take("--lora", "lora_rank", *arguments.lora);
  // This default comes first, so that the user's keys replace it.
  if (const auto gpus = hardware::gpus_named(arguments.request.machine); gpus && gpus->count)
    set.insert(set.begin(), fmt::format("ranks={}", *gpus->count));
}

std::vector<llm::Conversion> conversions_of(const ModelArguments& arguments) {
  using enum llm::Conversion::Into;
  const double pue = arguments.pue.value_or(1);
  if (!(pue >= 1 && pue < 1e9))
    throw base::Error(base::Fault::usage,
                      fmt::format("--pue {}: must be at least 1, such as 1.2", pue));
  std::vector<llm::Conversion> all;
  if (arguments.pue) all.push_back({energy_with_pue, pue, fmt::format("with PUE {}", pue)});
  const auto add = [&](llm::Conversion::Into into, hardware::Tariff::Of of,
                       const std::string& text) {
    const std::optional<double> factor = hardware::Tariff::told(of, text).always();
    if (!factor)
      throw base::Error(base::Fault::usage,
                        fmt::format("{} {}: a simulation has no date, so give one number per kWh",
                                    option_of(of), base::shown(text)));
    all.push_back({into, pue * *factor,
                   fmt::format("at {}{} per kWh{}", *factor, into == carbon ? " g" : "",
                               arguments.pue ? fmt::format(" and PUE {}", pue) : "")});
  };
  if (arguments.price) add(cost, hardware::Tariff::Of::price, *arguments.price);
  if (arguments.carbon) add(carbon, hardware::Tariff::Of::carbon, *arguments.carbon);
  return all;
}

}  // namespace

std::function<std::string(std::string)> with_count_suffixes(const std::string& flag) {
  return [flag](const std::string& text) {
    if (base::parse_number<double>(text)) return text;
    return fmt::format("{:.0f}", llm::count_in(text, flag));
  };
}

void add_model_options(CLI::App& command, ModelArguments& arguments) {
  llm::Request& request = arguments.request;
  add_typed(command, "--model", request.model, "MODEL",
            "a name such as Llama-3.1-8B, a config.json or its folder, or a model in Hugging "
            "Face's cache");
  add_typed(command, "--context", arguments.context, "N",
            "tokens in a sequence, such as 8192 or 8k");
  add_typed(command, "--tokens", request.tokens, "N",
            "tokens of the whole run, such as 300B or 1T");
  add_typed(command, "--lora", arguments.lora, "RANK", "train only LoRA adapters of this rank");
  add_typed(command, "--measured", request.measured, "SECONDS",
            "correct the prediction with a step time that you measured, or with a record of "
            "`measure --torch`");
  add_typed(command, "--measured-with", request.measured_with, "KEY=VALUE,...",
            "the settings in which the run of --measured differed from the simulated one, such as "
            "ranks=8,global_batch_size=64")
      ->allow_extra_args(false);
  add_typed(command, "--network", request.network, "RATE",
            "bandwidth of a node's network, such as 100Gbit/s, instead of the machine's");
  add_typed(command, "--power-cap", request.power_cap, "WATTS",
            "power limit of each GPU, such as 300 or 80%");
  add_typed(command, "--price", arguments.price, "MONEY",
            "also give the cost of the energy, at this price per kWh");
  add_typed(command, "--carbon", arguments.carbon, "G",
            "also give the CO2, at this many grams per kWh");
  add_typed(command, "--pue", arguments.pue, "RATIO",
            "also give the energy multiplied by this PUE (the data centre's overhead); cost and "
            "CO2 then include that overhead");
}

void check_model_options(const CLI::App& command) {
  const bool model = command.count("--model") > 0;
  for (const std::string flag : {"--context", "--tokens", "--lora", "--measured", "--measured-with",
                                 "--price", "--carbon", "--pue"})
    if (!model && command.count(flag) > 0)
      throw base::Error(base::Fault::usage,
                        flag + " needs --model config.json" +
                            (flag == "--tokens" ? "; for a profile, give --samples N" : ""));
  for (const std::string flag : {"--price", "--carbon", "--pue"})
    if (command.count(flag) > 0 && command.count("--tokens") == 0)
      throw base::Error(base::Fault::usage,
                        flag + " needs --tokens N, the length of the whole run");
  for (const std::string flag : {"--network", "--power-cap"})
    if (!model && command.count("--print-machine") == 0 && command.count(flag) > 0)
      throw base::Error(base::Fault::usage,
                        flag +
                            " needs --model; for other simulations, write a file for --machine "
                            "with this flag and --print-machine");
  if (model && command.count("experiment") > 0)
    throw base::Error(base::Fault::usage, "give an experiment file or --model, not both");
  for (const std::string flag : {"--profile", "--steps", "--planner", "--efficiency", "--expand",
                                 "--pass-seconds", "--load-seconds", "--prefetch", "--samples",
                                 "--timeline", "--records", "--nodes-per-site", "--site-link"})
    if (model && command.count(flag) > 0)
      throw base::Error(base::Fault::usage,
                        flag + " is for experiments and profiles, and does not work with --model");
}

bool simulate_model(ModelArguments arguments, const ModelOutput& output) {
  add_keys_of_flags(arguments);
  arguments.request.searches = output.best;
  llm::Question question = question_of(arguments.request);
  const std::optional<int> written_row = output.json ? std::nullopt : output.write;
  const std::string notice = written_row ? drop_quantisation_of_file(question) : "";
  llm::Answer answer{question, {}, {}, {}, conversions_of(arguments)};
  if (output.best) {
    answer.goal = output.by_energy ? llm::Goal::energy : llm::Goal::time;
    answer.ranking = search(question, *answer.goal);
  } else {
    answer.ranking = {
        .rows = {predict(question, layout_of(question.model, question.training, question.given))},
        .layouts = 1};
  }
  check_scaled_step(answer.first(), question);
  answer.remedies = remedies_for(question, answer.first());
  if (written_row) return write_program(answer, *written_row, notice);
  if (output.json)
    std::cout << answer.json();
  else
    std::cout << answer.text(
        terminal::look_of(STDOUT_FILENO),
        std::clamp<std::size_t>(terminal::width_of(STDOUT_FILENO, 100), 20, 120), output.why);
  return !answer.ranking.rows.empty();
}

}  // namespace parajoule::cli
