// parajoule simulate: what a run would take, in virtual time.

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <optional>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/predict/best/output.h"
#include "analysis/predict/best/pipelines.h"
#include "analysis/predict/best/ranking.h"
#include "analysis/predict/simulate/bounds.h"
#include "analysis/predict/simulate/output.h"
#include "analysis/predict/simulate/simulation.h"
#include "analysis/run/facts.h"
#include "analysis/show/exports/timeline.h"
#include "analysis/show/summary/summary.h"
#include "apps/cli/commands.h"
#include "apps/cli/measure_options.h"
#include "apps/cli/simulate_model.h"
#include "base/error.h"
#include "base/shell.h"
#include "base/text.h"
#include "metering/store/folder.h"
#include "runs/experiment/method_settings.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/live.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/output_file.h"
#include "runs/terminal/parse.h"
#include "runs/terminal/terminal.h"

namespace parajoule::cli {
namespace {

struct BestArguments {
  bool best = false, json = false;
  std::string by;
  std::optional<int> write;
  best::Question question;

  bool wanted() const { return best || json || write || !by.empty() || !question.planner.empty(); }
};

constexpr int nothing_fits = 1;

/// Whether the key chooses the method, its groups, its load balancing or one of its addons, or is
/// an option of those.
bool is_about_method(const experiment::Wish& wish) {
  static const experiment::Vocabulary all = experiment::vocabulary();
  if (wish.table.empty() && (wish.key == "group_size" || wish.key == "load_balancing")) return true;
  return std::ranges::any_of(all.choices, [&](const experiment::ChoiceKey& choice) {
    if (choice.key != "method" && !methods::methods().front().offers(choice.key)) return false;
    return wish.table.empty() ? wish.key == choice.key
                              : std::ranges::count(choice.alternatives, wish.table,
                                                   &experiment::Alternative::name) > 0;
  });
}

using simulate::Given;

Given with_proposal(Given wishes, const methods::Proposal& proposal) {
  wishes.push_back({"", "method", proposal.method, "--best"});
  for (const auto& [name, value] : proposal.settings) {
    const experiment::Assignment said = experiment::assignment_in(name + "=");
    std::erase_if(
        wishes, [&](const auto& wish) { return wish.table == said.table && wish.key == said.key; });
    wishes.push_back({said.table, said.key, value, "--best"});
  }
  return wishes;
}

/// The experiment without its method, and with what all proposals share.
struct Baseline {
  Given wishes;
  simulate::Simulation simulation;
};

Baseline baseline_of(const simulate::Inputs& files) {
  Baseline base{files.given(), {}};
  Given& wishes = base.wishes;
  std::erase_if(wishes, is_about_method);
  const auto whole = [&](std::string_view key, std::int64_t fallback) {
    const auto found = std::ranges::find_if(
        wishes, [&](const auto& wish) { return wish.table.empty() && wish.key == key; });
    return found == wishes.end() ? fallback : std::get<std::int64_t>(found->value);
  };
  const auto erase = [&](std::string_view key) {
    std::erase_if(wishes, [&](const auto& wish) { return wish.key == key; });
  };
  const std::int64_t global = whole("global_batch_size", 0), local = whole("local_batch_size", 0),
                     ranks = whole("ranks", 1);
  best::check_ranks(ranks);
  const bool even = global % ranks == 0;
  if (global > 0 && local > 0) {
    // The experiment's own method refuses such sizes, unless its servers explain them.
    if (!even || global / ranks != local) files.simulation(files.given());
    erase("local_batch_size");
  }
  base.simulation =
      files.simulation(even ? wishes : with_proposal(wishes, methods::with_any_batch()));
  simulate::Rehearsal& r = base.simulation.rehearsal;
  erase("local_batch_size");
  erase("global_batch_size");
  wishes.push_back({"", "global_batch_size", r.plan.progress(0).samples_of_all, "the experiment"});
  // The default batch of evaluation must not decide what fits, since it changes no result.
  simulate::Overheads& more = r.plan.overheads;
  const double fitting = std::max(
      1.0, r.machine.memory_bytes / 20 / (more.bytes_per_activation * more.sample.working));
  if (whole("evaluation_batch_size", 0) == 0 && fitting < double(more.evaluation_batch_size)) {
    more.evaluation_batch_size = std::int64_t(fitting);
    wishes.push_back({"", "evaluation_batch_size", more.evaluation_batch_size, "--best"});
    base.simulation.times += fmt::format(
        " All rows have evaluation_batch_size = {}, to save memory.", more.evaluation_batch_size);
  }
  return base;
}

const best::Row& numbered_row(const best::Ranking& ranking, int number) {
  const std::size_t index = std::size_t(number) - 1, exact = ranking.ranked.size();
  if (const std::size_t rows = exact + ranking.approximate.size(); index >= rows)
    throw experiment::wrong(fmt::format("--write {}: the last row is {}", number, rows));
  return index < exact ? ranking.ranked[index] : ranking.approximate[index - exact];
}

void add_best_options(CLI::App& command, BestArguments& arguments) {
  std::vector<std::string> names;
  for (const best::Planner& planner : best::all_planners()) names.emplace_back(planner.name);
  command.add_flag("--best", arguments.best,
                   "compare the ways to train this model on this machine, and list the best first");
  command
      .add_option("--planner", arguments.question.planner,
                  "show only the pipeline that this planner finds: dapple or spp")
      ->type_name("NAME")
      ->check(CLI::IsMember(names).description(""));
  command.add_option("--by", arguments.by, "with --best: rank by time (default) or energy")
      ->type_name("WHAT")
      ->check(CLI::IsMember({"time", "energy"}).description(""));
  command
      .add_option("--write", arguments.write,
                  "with --best or --model: print row N of the table as an experiment file, or as "
                  "the setup for PyTorch")
      ->type_name("N")
      ->check(terminal::within(1, 16));
  command.add_flag("--json", arguments.json, "with --best or --model: print JSON");
  command
      .add_option("--efficiency", arguments.question.efficiency,
                  "with --best or --why: report the largest number of devices at which the scaling "
                  "efficiency stays above this (default: 0.8)")
      ->type_name("FRACTION");
}

int simulate_best(const BestArguments& arguments, const simulate::Request& request) {
  if (!arguments.best && arguments.question.planner.empty())
    throw experiment::wrong("--by, --write and --json need --best or --planner");
  if (arguments.json && arguments.write)
    throw experiment::wrong("give --json or --write, not both");
  best::Question question = arguments.question;
  question.by_energy = arguments.by == "energy";
  const simulate::Inputs files(request);
  const Baseline base = baseline_of(files);
  const simulate::Simulation& given = base.simulation;
  for (const std::string& remark : given.remarks) std::cerr << "parajoule: " << remark << '\n';
  const best::Ranking ranking =
      rank(question, given, files.profile(), [&](const methods::Proposal& proposal) {
        simulate::Simulation variant = files.simulation(with_proposal(base.wishes, proposal),
                                                        given.rehearsal.plan.local_batch_size);
        check_trainable(variant.experiment);
        return variant;
      });
  const best::Answer answer{question, given, files.profile(), ranking};
  if (!arguments.json && !given.caveat.empty())
    (arguments.write ? std::cerr : std::cout) << given.caveat << '\n';
  if (arguments.json) {
    std::cout << answer.json();
  } else if (!arguments.write) {
    std::cout << answer.text(
        terminal::look_of(STDOUT_FILENO),
        std::clamp<std::size_t>(terminal::width_of(STDOUT_FILENO, 100), 20, 120));
  } else if (ranking.ranked.empty()) {
    std::cerr << terminal::shown(answer.sentence()) << '\n';
  } else {
    const methods::Proposal& proposal = numbered_row(ranking, *arguments.write).proposal;
    std::cout << (files.profile().pytorch
                      ? terminal::shown(proposal.usage) + '\n'
                      : experiment::written(with_proposal(base.wishes, proposal)));
  }
  return ranking.ranked.empty() ? nothing_fits : int(launch::done);
}

constexpr std::int64_t most_samples = 1'000'000'000;

struct RehearseArguments {
  simulate::Request request;
  BestArguments best;
  ModelArguments model;
  std::string timeline;
  std::optional<std::string> records;
  std::optional<std::int64_t> nodes_per_site;
  std::optional<std::string> site_link;
  bool no_record = false;
  bool why = false;
  bool details = false;
  bool print_machine = false;
};

hardware::GivenSites given_sites(const RehearseArguments& arguments) {
  hardware::GivenSites sites{.nodes = arguments.nodes_per_site};
  if (!arguments.site_link) return sites;
  const std::string& text = *arguments.site_link;
  const std::size_t comma = text.find(',');
  sites.bytes_per_second = llm::bandwidth_in(text.substr(0, comma));
  const std::optional<base::Seconds> latency =
      comma == std::string::npos ? std::nullopt : terminal::parse_duration(text.substr(comma + 1));
  if (!sites.bytes_per_second || !latency)
    throw experiment::wrong(
        fmt::format("--site-link {}: give a site's bandwidth and the latency with their units, "
                    "such as 1Gbit/s,20ms",
                    base::shown(text)));
  sites.latency_seconds = latency->count();
  return sites;
}

/// The flags of sites become keys, so that records and written experiments have them.
RehearseArguments with_keys_of_sites(RehearseArguments arguments) {
  const hardware::GivenSites sites = given_sites(arguments);
  const auto set = [&](std::string_view key, const auto& value) {
    if (value)
      arguments.request.experiment.set.push_back(fmt::format("simulation.{}={}", key, *value));
  };
  set("nodes_per_site", sites.nodes);
  set("site_bytes_per_second", sites.bytes_per_second);
  set("site_latency_seconds", sites.latency_seconds);
  return arguments;
}

/// The measured times that are given, each with its option.
std::vector<std::pair<std::string, double>> times_of(const simulate::Request& request) {
  std::vector<std::pair<std::string, double>> times;
  if (request.pass_seconds) times.emplace_back("--pass-seconds", *request.pass_seconds);
  if (request.load_seconds) times.emplace_back("--load-seconds", *request.load_seconds);
  return times;
}

/// The command as records store it.
std::string typed(const RehearseArguments& arguments) {
  std::vector<std::string> words{"parajoule", "rehearse", arguments.request.experiment.path,
                                 "--machine", arguments.request.machine};
  if (words.back().empty()) words.resize(words.size() - 2);
  std::erase(words, "");
  if (arguments.request.profile)
    words.insert(words.end(), {"--profile", *arguments.request.profile});
  if (arguments.request.prefetch)
    words.insert(words.end(), {"--prefetch", fmt::to_string(*arguments.request.prefetch)});
  if (arguments.request.experiment.ranks)
    words.insert(words.end(), {"--ranks", fmt::format("{}", *arguments.request.experiment.ranks)});
  if (arguments.request.steps)
    words.insert(words.end(), {"--steps", fmt::format("{}", *arguments.request.steps)});
  if (arguments.request.samples > 0)
    words.insert(words.end(), {"--samples", fmt::format("{}", arguments.request.samples)});
  for (const auto& [option, seconds] : times_of(arguments.request))
    words.insert(words.end(), {option, fmt::format("{}", seconds)});
  for (const std::string& set : arguments.request.experiment.set)
    words.insert(words.end(), {"--set", set});
  return base::shell_command(words);
}

void check(const simulate::Request& request, bool has_model) {
  const auto refuse = [](const std::string& what) { throw base::Error(base::Fault::usage, what); };
  if (request.machine.empty() && (has_model || request.experiment.path.empty()))
    refuse(std::string(simulate::needs_machine));
  if (request.experiment.path.empty() && !request.profile && !has_model)
    refuse("simulate needs an experiment file, a model's --profile FILE, or --model config.json");
  constexpr double most_seconds = 1e6;
  for (const auto& [option, seconds] : times_of(request))
    if (!(seconds > 0 && seconds <= most_seconds))
      refuse(fmt::format("{} {}: must be above 0 and at most {}", option, seconds, most_seconds));
}

/// Messages that run one by one take their time, which the formulas tell at once.
void warn_of_messages(const simulate::Simulation& plan) {
  constexpr base::Seconds a_message{1e-5};
  constexpr double many = 1e6;
  simulate::Rehearsal formulas = plan.rehearsal;
  formulas.expand = false;
  const double messages = simulate::run(formulas, plan.course).messages_per_step *
                          double(formulas.ranks) * double(formulas.plan.steps);
  if (messages < many) return;
  std::cerr
      << fmt::format(
             "parajoule: --expand simulates {:.0f} million messages one by one, which takes {} or "
             "more; use fewer --ranks or --steps, or leave --expand out: the formulas are fast\n",
             messages / 1e6, terminal::spoken(messages * a_message))
      << std::flush;
}

/// Says how far a long rehearsal is, and how large its picture will be.
class Progress {
 public:
  explicit Progress(const std::optional<exports::Timeline>& timeline) : timeline_(timeline) {}

  void operator()(double part) {
    const auto now = std::chrono::steady_clock::now();
    if (now - said_ < terminal::Live::between_lines || part == 1) return;
    said_ = now;
    const base::Seconds left = (now - begun_) * ((1 - part) / part);
    std::cerr << fmt::format("parajoule: {} simulated, {} left", terminal::percent(part),
                             terminal::spoken(left));
    if (timeline_)
      std::cerr << fmt::format("; the timeline will have {:.0f} MB",
                               timeline_->bytes() / part / 1e6);
    std::cerr << '\n' << std::flush;
  }

 private:
  const std::optional<exports::Timeline>& timeline_;
  std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now(), said_ = begun_;
};

/// Writes the record and prints the result, also if the record cannot be written.
void conclude(const RehearseArguments& arguments, simulate::Simulation plan,
              const simulate::Outcome& outcome) {
  const bool output_taken = arguments.timeline == terminal::standard_output_name;
  std::ostream& out = output_taken ? std::cerr : std::cout;
  if (!plan.caveat.empty()) out << plan.caveat << '\n';
  if (arguments.why) {
    const std::string why =
        simulate::why_text(plan.rehearsal, outcome) +
        limits_text(limits_of(plan.rehearsal, outcome, arguments.best.question.efficiency));
    plan.settings.push_back({"rehearsal.why", why, "rehearsal"});
    out << why << '\n';
  }
  const auto print = [&](const std::string& details) {
    out << (arguments.details
                ? simulate::details_text(plan, outcome)
                : terminal::ending_text(simulate::ending_of(plan, outcome, details),
                                        output_taken ? STDERR_FILENO : STDOUT_FILENO));
  };
  const std::string without_record = "the same command with --details";
  if (arguments.no_record) return print(without_record);
  try {
    const auto path =
        simulate::write_record(plan, outcome,
                               {.folder = arguments.records.value_or(plan.experiment.records),
                                .version = PARAJOULE_VERSION,
                                .command = typed(arguments)});
    print(summary::show_command(path, run::load_facts(path).header.id, store::records_folder("")));
    if (arguments.details) out << "record " << path.string() << '\n';
  } catch (const base::Error&) {
    print(without_record);
    throw;
  }
}

int plan_model(const RehearseArguments& arguments) {
  const BestArguments& best = arguments.best;
  if (!best.best && !best.by.empty()) throw experiment::wrong("--by needs --best");
  if (best.json && best.write) throw experiment::wrong("give --json or --write, not both");
  ModelArguments model = arguments.model;
  model.request.machine = arguments.request.machine;
  model.request.set = arguments.request.experiment.set;
  model.ranks = arguments.request.experiment.ranks;
  const ModelOutput output{best.best, best.by == "energy", best.json,
                           arguments.why || arguments.details, best.write};
  return simulate_model(model, output) ? int(launch::done) : nothing_fits;
}

/// Returns the ranks that the flags or the experiment's file set.
std::optional<std::int64_t> given_ranks(const simulate::Request& request,
                                        const std::optional<simulate::Inputs>& files) {
  if (request.experiment.ranks) return request.experiment.ranks;
  if (!files) {
    const llm::Given keys = llm::given_in(request.experiment.set);
    if (keys.contains("ranks")) return std::get<std::int64_t>(keys.at("ranks"));
    return {};
  }
  for (const experiment::Wish& wish : files->given())
    if (wish.table.empty() && wish.key == "ranks" && wish.place != "--machine")
      return std::get<std::int64_t>(wish.value);
  return {};
}

int print_machine(const RehearseArguments& arguments) {
  llm::Request request = arguments.model.request;
  request.machine = arguments.request.machine;
  if (request.machine.empty()) throw experiment::wrong(std::string(simulate::needs_machine));
  std::optional<simulate::Inputs> files;
  if (!arguments.request.experiment.path.empty() || arguments.request.profile)
    files.emplace(with_keys_of_sites(arguments).request);
  const std::optional<std::int64_t> ranks = given_ranks(arguments.request, files);
  hardware::Machine machine =
      files ? files->machine() : hardware::machine_named(request.machine, ranks.value_or(1));
  override_sites(machine, given_sites(arguments));
  std::cout << written(llm::adjusted(std::move(machine), request));
  if (const auto gpus = hardware::gpus_named(request.machine); gpus && gpus->count > 1 && !ranks)
    std::cerr << fmt::format("parajoule: a file describes one node; use it with --ranks {}\n",
                             *gpus->count);
  return launch::done;
}

int rehearse(const RehearseArguments& arguments) {
  const bool has_model = !arguments.model.request.model.empty();
  check(arguments.request, has_model);
  if (has_model) return plan_model(arguments);
  if (const double efficiency = arguments.best.question.efficiency;
      !(efficiency > 0 && efficiency < 1))
    throw experiment::wrong(
        fmt::format("--efficiency {}: must lie between 0 and 1, such as 0.8", efficiency));
  if (arguments.best.wanted()) {
    if (arguments.why || arguments.details || !arguments.timeline.empty() || arguments.records ||
        arguments.request.expand || arguments.request.steps)
      throw experiment::wrong(
          "--why, --details, --timeline, --records, --expand and --steps are for one simulation; "
          "leave out --best, and give a row's method and settings with --set (--json lists them)");
    return simulate_best(arguments.best, arguments.request);
  }
  const simulate::Inputs files(arguments.request);
  simulate::Simulation plan = files.simulation(files.given());
  if (files.profile().measured) plan.remarks.push_back(plan.times);
  for (const std::string& remark : plan.remarks) std::cerr << "parajoule: " << remark << '\n';
  if (plan.rehearsal.expand) warn_of_messages(plan);
  std::optional<exports::Timeline> timeline;
  if (!arguments.timeline.empty()) {
    const simulate::Request& read = files.request();
    terminal::refuse_input_as_output(
        "--timeline", arguments.timeline,
        {read.experiment.path, read.machine, read.profile.value_or("")});
    timeline.emplace(arguments.timeline);
    plan.rehearsal.on_span = [&](const virtual_time::Span& span) {
      timeline->span(span.rank,
                     span.lane == virtual_time::Span::Lane::device ? exports::Timeline::Lane::device
                                                                   : exports::Timeline::Lane::link,
                     span.what, span.begin, span.end);
    };
  }
  plan.rehearsal.on_step = Progress(timeline);
  const simulate::Outcome outcome = simulate::run(plan.rehearsal, plan.course);
  if (timeline) timeline->finish();
  conclude(arguments, std::move(plan), outcome);
  return launch::done;
}

void add_times(CLI::App& command, simulate::Request& request) {
  command
      .add_option("--pass-seconds", request.pass_seconds,
                  "measured time of the forward and backward pass of one batch; it replaces the "
                  "predicted time")
      ->type_name("SECONDS");
  command
      .add_option("--load-seconds", request.load_seconds,
                  "time that a rank's data loader takes for one batch (default: from the loading "
                  "rate in the machine's file, else 0)")
      ->type_name("SECONDS");
  command
      .add_option("--prefetch", request.prefetch,
                  "batches that a data loader prepares in advance; with 0, each step loads its own "
                  "batch (default: 2)")
      ->type_name("N")
      ->check(terminal::within(0, 64));
}

void add_sites(CLI::App& command, RehearseArguments& arguments) {
  command
      .add_option("--nodes-per-site", arguments.nodes_per_site,
                  "divide the nodes into sites (such as data centres) of N nodes each; --site-link "
                  "describes the link between sites")
      ->type_name("N")
      ->check(terminal::within(1, 1'000'000));
  command
      .add_option("--site-link", arguments.site_link,
                  "bandwidth and latency of the link that a site's nodes share to reach other "
                  "sites, such as 1Gbit/s,20ms")
      ->type_name("RATE,TIME");
}

void add_outputs(CLI::App& command, RehearseArguments& arguments) {
  command
      .add_option("--timeline", arguments.timeline,
                  "write a timeline of all ranks, for Perfetto or chrome://tracing")
      ->type_name("FILE")
      ->check(terminal::wrong_name);
  command
      .add_option("--records", arguments.records,
                  "folder of the record (default: $PARAJOULE_RECORDS, else ./records)")
      ->type_name("DIR");
  command.add_flag("--details", arguments.details, "print all numbers instead of the summary");
  command.add_flag("--print-machine", arguments.print_machine,
                   "only print the machine as a file that you can edit");
  command.add_flag("--no-record", arguments.no_record, "do not write a record");
}

}  // namespace

void add_simulate(CLI::App& app, Chosen& chosen) {
  auto* command =
      app.add_subcommand("simulate", "predict time, memory and energy of a training on a cluster");
  auto arguments = std::make_shared<RehearseArguments>();
  simulate::Request& request = arguments->request;
  command
      ->add_option("experiment", request.experiment.path,
                   "experiment file of the run; optional with --profile; leave it out with --model")
      ->type_name("FILE");
  command
      ->add_option("--machine", request.machine,
                   "GPUs such as 2xRTX4090, a built-in machine such as h100-nvlink, or a file")
      ->type_name("FILE");
  command
      ->add_option("--ranks", request.experiment.ranks,
                   "number of ranks (GPUs), instead of the experiment's")
      ->type_name("N");
  command
      ->add_option("--steps", request.steps,
                   "steps of each rank (default: those of the experiment, or 10)")
      ->type_name("N");
  command
      ->add_option("--set", request.experiment.set,
                   "set a key, such as global_batch_size=512; may be repeated")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  add_best_options(*command, arguments->best);
  command->add_flag(
      "--why", arguments->why,
      "explain what limits the speed of a step: computing, communication or data loading");
  command->add_flag(
      "--expand", request.expand,
      "simulate each message of an all-reduce instead of timing it by a formula; for few ranks");
  command
      ->add_option("--profile", request.profile,
                   "file with the costs of the model's layers (default: the experiment's model)")
      ->type_name("FILE");
  add_times(*command, request);
  add_sites(*command, *arguments);
  command
      ->add_option("--samples", request.samples,
                   "size of the training set; used for the time of the whole run, and by methods "
                   "that select which samples to train on")
      ->type_name("N")
      ->transform(with_count_suffixes("--samples"))
      ->check(terminal::within(1, most_samples));
  add_outputs(*command, *arguments);
  add_model_options(*command, arguments->model);
  command->footer(
      "All numbers are simulated from the machine's file: nothing is measured, nothing is trained, "
      "and the losses are zero.");
  command->callback([arguments, command, &chosen] {
    check_model_options(*command);
    chosen = [arguments] {
      return arguments->print_machine ? print_machine(*arguments)
                                      : rehearse(with_keys_of_sites(*arguments));
    };
  });
}

}  // namespace parajoule::cli
