#include "runs/experiment/read.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/option_text.h"
#include "parallel/methods/catalog.h"
#include "parallel/optimize/catalog.h"
#include "runs/experiment/method_settings.h"
#include "runs/experiment/simulated_tables.h"
#include "runs/launch/run_folder.h"
#include "runs/launch/surroundings.h"

namespace parajoule::experiment {
namespace {

/// Real ranks ignore the tables of a simulation, so that both can share a file.
std::vector<Wish> for_training(std::vector<Wish> file) {
  std::erase_if(file, [](const Wish& wish) { return is_simulated_table(wish.table); });
  return file;
}

Request for_training(Request request) {
  std::erase_if(request.set, [](const std::string& argument) {
    return is_simulated_table(assignment_in(argument).table);
  });
  return request;
}

/// What the file and --set say, before anything follows from it.
Collected asked_for(const Request& request, const Vocabulary& vocabulary) {
  Collected collected(vocabulary);
  collected.add(for_training(read_wishes(request.path, request.table)));
  collected.add(for_training(request).set);
  return collected;
}

std::string simulated_machine(const std::vector<Wish>& file, const Request& request) {
  std::string machine;
  for (const Wish& wish : file)
    if (wish.table == "simulation" && wish.key == "machine") machine = base::written(wish.value);
  for (const std::string& argument : request.set)
    if (const Assignment said = assignment_in(argument);
        said.table == "simulation" && said.key == "machine")
      machine =
          base::written(base::value_in(base::Option::Kind::word, said.value).value_or(said.value));
  return machine;
}

/// The ranks of a simulated machine run one at a time in one process.
Experiment resolve_simulated(const std::vector<Wish>& file, Request request,
                             const Vocabulary& vocabulary) {
  if (const int started = std::exchange(request.started, {}).value_or(1); started > 1)
    throw wrong(fmt::format(
        "a simulated machine runs in one process, but {} were started; start one, and give --ranks",
        started));
  const Collected collected = collect(file, request, vocabulary);
  const std::string machine = simulated_machine(file, request);
  if (vocabulary.devices_per_node)
    request.ranks_per_node = vocabulary.devices_per_node(machine, request.path);
  Experiment e = resolve(collected, request);
  e.simulated_machine = machine;
  for (const Alternative& table : simulated_tables())
    for (const auto& [key, given] : collected.table(table.name))
      e.settings.push_back({fmt::format("{}.{}", table.name, key), base::written(given.value),
                            std::string(name_of(given.origin))});
  return e;
}

bool is_given(const Experiment& e, std::string_view key) {
  const auto entry = e.top.entries().find(key);
  return entry != e.top.entries().end() && entry->second.given;
}

void fill_keys(Experiment& e, const Collected& collected) {
  const auto given = collected.values("");
  std::vector<base::Option> options = collected.vocabulary().top();
  std::ranges::find(options, "learning_rate", &base::Option::name)->fallback =
      optimize::optimizer(collected.chosen("optimizer")).learning_rate;
  std::erase_if(options, [&](const base::Option& option) {
    return left_out(option) && !given.contains(std::string(option.name));
  });
  e.top = base::Settings("", options, given);
  for (const auto& [name, entry] : e.top.entries())
    if (const Key& key = *key_of(name); key.fill) key.fill(e, entry.value);
}

constexpr std::string_view from_cores = "cores and ranks";

int cores_of_each(int cores, int sharing) { return std::max(1, cores / sharing); }

/// One batch size gives the other, and both must agree. A pipeline's ranks need not divide the
/// global one; its local one is then rounded up.
void complete_batches(Experiment& e, const Collected& collected) {
  const std::int64_t training = training_ranks(e), global = e.global_batch_size;
  if (!is_given(e, "global_batch_size")) {
    e.global_batch_size = e.local_batch_size * training;
    return;
  }
  const std::string ranks = fmt::format("{} training rank{}", training, training == 1 ? "" : "s");
  const auto refuse = [&](const std::string& why) {
    throw wrong(fmt::format("{}: global_batch_size = {}: {}",
                            collected.table("").at("global_batch_size").place, global, why));
  };
  if (is_given(e, "local_batch_size") && e.local_batch_size * training != global)
    refuse(fmt::format("local_batch_size = {} on {} gives {}; leave out one of the two keys",
                       e.local_batch_size, ranks, e.local_batch_size * training));
  e.local_batch_size = (global - 1) / training + 1;
  if (const auto& method = methods::method(e.method.name); method.traits(method.defaults()).stages)
    return;
  if (global < training)
    refuse(
        fmt::format("{} need at least one sample each; use global_batch_size = {}, or fewer ranks",
                    ranks, training));
  if (const std::int64_t below = global / training * training; below != global)
    refuse(
        fmt::format("cannot be divided equally among {}; use global_batch_size = {} or {}, or "
                    "another number of ranks",
                    ranks, below, below + training));
}

/// A. Kosson et al., "Pipelined Backpropagation at Scale", arXiv:2003.11666. From the reference
/// batch size N_r to the global batch size N,
///
///   mu = mu_r^(N / N_r)        lr = lr_r (1 - mu) / (1 - mu_r) * N / N_r
///
/// so the velocity decays equally fast per sample, and a sample moves the weights equally far.
/// optimize::LearningRate applies the factor N / N_r.
void scale_momentum(Experiment& e) {
  const auto needs = [](const std::string& what) {
    return wrong("scale_momentum = true: needs " + what);
  };
  const auto given = optimize::momentum(e.optimizer.settings);
  if (!given) throw needs(fmt::format("optimizer = sgd, not {}", e.optimizer.name));
  if (*given == 1) throw needs("a momentum below 1, such as sgd.momentum = 0.9");
  if (!is_given(e, "reference_batch_size"))
    throw needs("reference_batch_size, the batch size that the momentum is meant for");

  const double momentum =
      std::pow(*given, double(e.global_batch_size) / double(e.reference_batch_size));
  std::map<std::string, base::Value> values = {{"momentum", momentum}};
  for (const auto& [name, entry] : e.optimizer.settings.entries())
    if (entry.given) values.try_emplace(name, entry.value);
  e.optimizer.settings = {e.optimizer.name, optimize::optimizer(e.optimizer.name).options, values};
  e.learning_rate *= (1 - momentum) / (1 - *given);
}

void evaluate_by_tokens(Experiment& e) {
  const std::string key = "evaluation_batch_size";
  if (!e.model.settings.entries().contains("context") || is_given(e, key)) return;
  e.evaluation_batch_size = evaluation_batch_for_context(e.model.settings.whole("context"));
  *std::ranges::find(e.settings, key, &Setting::key) = {
      key, fmt::to_string(e.evaluation_batch_size), "context"};
}

/// The rows of the record's `setting` table.
class Origins {
 public:
  Origins(const Collected& collected, Experiment& experiment)
      : collected_(collected), experiment_(experiment) {}

  void add(const std::string& table, const base::Settings& settings) {
    for (const auto& [key, entry] : settings.entries()) {
      const auto given = collected_.table(table).find(key);
      const bool said = given != collected_.table(table).end();
      put(table.empty() ? key : table + "." + key, base::written(entry.value),
          said ? name_of(given->second.origin) : "default");
    }
  }

  /// A value that follows from others, unless it was said.
  void follows(const std::string& key, std::int64_t value, std::string_view from) {
    if (collected_.table("").contains(key)) return;
    put(key, fmt::format("{}", value), from);
  }

  void put(const std::string& key, const std::string& value, std::string_view origin) {
    drop(key);
    experiment_.settings.push_back({.key = key, .value = value, .origin = std::string(origin)});
  }

  void drop(const std::string& key) {
    std::erase_if(experiment_.settings, [&](const auto& row) { return row.key == key; });
  }

 private:
  const Collected& collected_;
  Experiment& experiment_;
};

void note_origins(Experiment& e, const Collected& collected, const Request& request) {
  Origins origins(collected, e);
  origins.add("", e.top);
  // The record says what `auto` has come to.
  std::ranges::find(e.settings, "load_balancing", &Setting::key)->value =
      e.load_balancing == LoadBalancing::dynamic ? "dynamic" : "fixed";
  for (const Choice* choice : {&e.model, &e.data, &e.allreduce, &e.optimizer, &e.schedule}) {
    origins.add(choice->name, choice->settings);
  }
  const auto& method = methods::method(e.method.name);
  origins.add(e.method.name,
              base::Settings(e.method.name, method.own_options(), collected.values(e.method.name)));
  for (const methods::Addon& addon : methods::methods().front().addons) {
    if (const Choice choice = collected.choice(addon.name); method.offers(addon.name))
      origins.add(choice.name, choice.settings);
    else
      origins.drop(std::string(addon.name));
  }
  if (request.started) origins.put("ranks", fmt::format("{}", e.ranks), "started");
  if (e.records != e.top.word("records")) origins.put("records", e.records, "PARAJOULE_RECORDS");
  origins.follows("local_batch_size", e.local_batch_size,
                  is_given(e, "global_batch_size") ? "global_batch_size" : "default");
  origins.follows("global_batch_size", e.global_batch_size, "local_batch_size");
  origins.follows("reference_batch_size", e.reference_batch_size, "global_batch_size");
  origins.follows("threads", e.threads, from_cores);
}

}  // namespace

std::int64_t training_ranks(const Experiment& e) {
  const auto& method = methods::method(e.method.name);
  comm::Nodes nodes;
  for (int rank = 0; rank < e.ranks; ++rank)
    nodes.node.push_back(rank / e.ranks_per_node.value_or(e.ranks));
  std::int64_t training = 0;
  for (int rank = 0; rank < e.ranks; ++rank)
    if (method.role(rank, e.ranks, nodes, e.method.settings).trains) ++training;
  return training;
}

std::int64_t evaluation_batch_for_context(std::int64_t context) {
  constexpr std::int64_t tokens = 1024;
  return std::max<std::int64_t>(1, tokens / context);
}

Collected collect(const std::vector<Wish>& file, const Request& request,
                  const Vocabulary& vocabulary) {
  Collected collected(vocabulary);
  collected.add_earlier_defaults(request.defaults);
  collected.add(file);
  collected.add(request.set);
  if (request.ranks) collected.add_option("ranks", *request.ranks);
  return collected;
}

Experiment resolve(Collected collected, const Request& request) {
  collected.add_presets();
  Experiment e;
  fill_keys(e, collected);
  if (e.name.empty())
    throw wrong("name: must not be empty, because the run's record and folder are named after it");
  if (e.clip_norm == 0.0)
    throw wrong("clip_norm = 0: must be above 0; leave it out for no clipping");
  e.model = collected.choice("model");
  e.data = collected.choice("data");
  e.allreduce = collected.choice("allreduce");
  e.method.name = collected.chosen("method");
  e.method.settings = method_settings(collected, e.method.name);
  e.optimizer = collected.choice("optimizer");
  e.schedule = collected.choice("schedule");
  if (request.started && request.ranks && *request.started != *request.ranks) {
    throw wrong(fmt::format("--ranks {}: {} ranks have already been started; leave out --ranks",
                            *request.ranks, *request.started));
  }
  e.ranks = request.started.value_or(e.ranks);
  if (!e.ranks_per_node) e.ranks_per_node = request.ranks_per_node;
  check_method(e);
  e.load_balancing = load_balancing_of(e);
  complete_batches(e, collected);
  if (request.records && !is_given(e, "records")) e.records = *request.records;
  if (!is_given(e, "reference_batch_size")) e.reference_batch_size = e.global_batch_size;
  // The record keeps the values as they were given, so scaling comes after it.
  note_origins(e, collected, request);
  if (e.scale_momentum) scale_momentum(e);
  if (!collected.vocabulary().lacks_models()) evaluate_by_tokens(e);
  share_cores(e, request.cores, e.ranks - servers_without_cores(e));
  return e;
}

Experiment resolve(const std::vector<Wish>& file, const Request& request,
                   const Vocabulary& vocabulary) {
  Experiment e =
      simulated_machine(file, request).empty()
          ? resolve(collect(for_training(file), for_training(request), vocabulary), request)
          : resolve_simulated(file, request, vocabulary);
  check_trainable(e);
  return e;
}

Experiment read_experiment(const Request& request, const Vocabulary& vocabulary) {
  Experiment experiment = resolve(read_wishes(request.path, request.table), request, vocabulary);
  const int on_a_node = experiment.simulated_machine.empty()
                            ? launch::most_on_a_node(base::environment, experiment.ranks)
                            : 1;
  share_cores(experiment, request.cores,
              std::min(on_a_node, experiment.ranks - servers_without_cores(experiment)));
  return experiment;
}

bool share_cores(Experiment& experiment, int cores, int sharing) {
  const int part = cores_of_each(cores, sharing);
  const auto row = std::ranges::find(experiment.settings, "threads", &Setting::key);
  if (row != experiment.settings.end() && row->origin == from_cores) {
    experiment.threads = part;
    row->value = fmt::format("{}", part);
  }
  return experiment.threads <= part;
}

int servers_without_cores(const Experiment& experiment) {
  const auto row = std::ranges::find(experiment.settings, "threads", &Setting::key);
  if (row == experiment.settings.end() || row->origin != from_cores) return 0;
  return methods::method(experiment.method.name)
      .traits(experiment.method.settings)
      .parameter_servers;
}

std::string rehearsals_alone(const Request& request) {
  const auto file = read_wishes(request.path, request.table);
  const bool any = for_training(file).size() < file.size() ||
                   for_training(request).set.size() < request.set.size();
  if (!any || !simulated_machine(file, request).empty()) return "";
  return "without --machine, training ignores [slow] and [simulation]";
}

void check_ranks_on_node(const Experiment& experiment, int on_a_node) {
  constexpr int most = 4096;  // processes of a machine; each maps the memory of the others
  if (on_a_node > most)
    throw wrong(
        fmt::format("ranks = {}: {} of them run on one machine, where at most {} can; use fewer, "
                    "or start them on several machines with srun or mpirun",
                    experiment.ranks, on_a_node, most));
}

void check_samples(const Experiment& experiment, std::int64_t samples) {
  if (const std::int64_t training = training_ranks(experiment); training > samples)
    throw wrong(
        fmt::format("ranks = {}: {} of them train, but there are only {} samples; use fewer ranks",
                    experiment.ranks, training, samples));
}

base::SettingTexts defaults_in(const Experiment& experiment, const Vocabulary& vocabulary) {
  base::SettingTexts defaults = earlier_defaults_in(experiment);
  for (const Setting& setting : experiment.settings)
    if (const auto today = vocabulary.default_of(setting.key))
      defaults.emplace(setting.key, *today);
  return defaults;
}

base::SettingTexts earlier_defaults_in(const Experiment& experiment) {
  base::SettingTexts defaults;
  for (const Setting& setting : experiment.settings)
    if (setting.origin == name_of(Origin::earlier_default)) defaults[setting.key] = setting.value;
  return defaults;
}

std::vector<std::filesystem::path> runs_of_same_name(const Request& request,
                                                     const Vocabulary& vocabulary) {
  const Collected collected = asked_for(request, vocabulary);
  return launch::runs_of(collected.chosen("name"), collected.chosen("checkpoints"));
}

std::optional<int> asked_ranks(const Request& request, const Vocabulary& vocabulary) {
  const Collected collected = asked_for(request, vocabulary);
  const auto ranks = collected.table("").find("ranks");
  if (ranks == collected.table("").end()) return {};
  return int(std::get<std::int64_t>(ranks->second.value));
}

}  // namespace parajoule::experiment
