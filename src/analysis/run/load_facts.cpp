// A record's header and settings as `RunFacts`.

#include <algorithm>
#include <cmath>
#include <csignal>
#include <sstream>

#include <fmt/format.h>

#include "analysis/run/load_many_nodes.h"
#include "analysis/run/loading.h"
#include "base/parse.h"
#include "metering/measure/joined_record.h"
#include "metering/measure/requeue.h"
#include "metering/saver/record.h"
#include "metering/store/contents.h"

namespace parajoule::run {
namespace {

std::optional<double> positive_setting(const store::Reader& record, std::string_view key) {
  const auto number = number_setting(record, key);
  return number > 0.0 ? number : std::nullopt;
}

Configuration configuration_in(const store::Reader& record) {
  const auto text = [&](std::string_view key) { return record.setting(key).value_or(""); };
  return {.method = text("method"),
          .model = text("model"),
          .data = text("data"),
          .seed = record.setting("seed"),
          .ranks = positive_setting(record, "ranks"),
          .ranks_per_node = positive_setting(record, "ranks_per_node"),
          .epochs = positive_setting(record, "epochs"),
          .local_batch_size = positive_setting(record, "local_batch_size"),
          .global_batch_size = positive_setting(record, "global_batch_size"),
          .target_error = number_setting(record, "target_error"),
          .target_loss = number_setting(record, "target_loss"),
          .is_elastic = text("elastic") == "true",
          .is_language_model = record.setting("tokens_per_sample").has_value(),
          .hardware = record.setting("hardware").value_or(text("machine")),
          .meter_profile = text("meter_profile"),
          .allowed_slowdown_percent = number_setting(record, saver::allowed_key),
          .tasks = std::max(1, int(count_setting(record, "tasks", 1e9))),
          .slurm_job = text("slurm.job_id"),
          .slurm_gpu_frequency = text("slurm.gpu_freq"),
          .continues = record.setting(measure::continues_key),
          .run_folder = record.setting("run_folder"),
          .prediction = text("prediction")};
}

Sweep sweep_in(const store::Reader& record) {
  Sweep sweep;
  if (const auto names = record.setting("study.regime")) {
    sweep.series.emplace();
    std::istringstream words(*names);
    for (std::string word; std::getline(words >> std::ws, word, ';');)
      sweep.series->push_back(word);
    // A record names its study before its case.
    const std::string prefix = record.setting("study").value_or("") + ", ";
    sweep.case_name = names->substr(names->starts_with(prefix) ? prefix.size() : 0);
  }
  for (const energy::Label label : {energy::Label::measured, energy::Label::modelled})
    if (const auto watts =
            number_setting(record, fmt::format("study.idle_watts.{}", energy::name_of(label))))
      sweep.idle_power[label] = base::Watts{*watts};
  return sweep;
}

Import::ToolEnergy tool_energy_in(const store::Reader& record, const std::string& prefix) {
  const auto joules = [&](const char* name) -> std::optional<base::Joules> {
    const auto number = number_setting(record, prefix + name);
    return number ? std::optional(base::Joules{*number}) : std::nullopt;
  };
  return {.computed = joules("joules"), .stated = joules("told_joules")};
}

Import import_in(const store::Reader& record) {
  const auto spread = [&](const std::string& key) {
    return Import::Spread{.half_unit = positive_setting(record, key + "_half_unit").value_or(0),
                          .deviation = positive_setting(record, key + "_sample_std")};
  };
  Import imported{.tool = record.setting("import.tool"),
                  .identity = record.setting("import.identity"),
                  .doubt = record.setting("import.doubt"),
                  .definition = record.setting("theirs.counts"),
                  .difference = record.setting("theirs.differs"),
                  .is_of_scheduler = record.setting("import.scope").has_value(),
                  .is_of_whole_nodes = record.setting("import.scope") == "nodes",
                  .has_gpus = record.setting("import.format") != "published" ||
                              record.setting("device") == "GPU",
                  .length = record.last_seconds(),
                  .devices_per_node = positive_setting(record, "devices_per_node"),
                  .data_set_samples = positive_setting(record, "dataset_samples"),
                  .repeats = int(std::min(positive_setting(record, "repeats").value_or(1), 1e9)),
                  .energy_kwh = spread("energy_kwh"),
                  .device_hours = spread("device_hours"),
                  .top1_error_percent = spread("top1_error_percent"),
                  .whole = tool_energy_in(record, "theirs.")};
  for (const store::Source& source : record.rows<store::Source>())
    imported.sources[source.source] =
        tool_energy_in(record, fmt::format("theirs.{}.", source.source));
  return imported;
}

/// After a signal, a program may save and exit with 0, and torchrun exits with 1.
bool was_stopped(const store::Reader& record, store::Standing standing) {
  constexpr int of_timeout = 124, of_signal = 128;
  const double status = number_setting(record, "status").value_or(0);
  return standing == store::Standing::stopped ||
         (!store::may_be_running(standing) && record.setting("interrupted")) ||
         status == of_timeout || status == of_signal + SIGINT || status == of_signal + SIGTERM;
}

}  // namespace

std::optional<double> number_setting(const store::Reader& record, std::string_view key) {
  const auto number = base::parse_number<double>(record.setting(key).value_or(""));
  return number && std::isfinite(*number) ? number : std::nullopt;
}

std::int64_t count_setting(const store::Reader& record, std::string_view key, double most) {
  const double number = number_setting(record, key).value_or(0);
  return number > 0 && number <= most ? std::int64_t(number) : 0;
}

RunFacts load_facts(const store::Reader& record) {
  RunFacts facts{.file = record.path(),
                 .header = record.run(),
                 .standing = record.standing(),
                 .configuration = configuration_in(record),
                 .sweep = sweep_in(record),
                 .simulation = simulation_in(record),
                 .settings = record.rows<store::Setting>()};
  facts.was_stopped = was_stopped(record, facts.standing);
  if (store::may_be_running(facts.standing)) facts.age = record.contents().age();
  if (const auto moment = record.setting(measure::continued_at_key))
    facts.configuration.overlap = {*moment, record.last_seconds()};
  if (facts.header.kind == store::Kind::import) facts.imported = import_in(record);
  if (facts.imported) facts.trace = store::trace_facts_in(facts.settings);
  if (facts.trace) facts.imported->has_gpus = facts.trace->on_gpus;
  for (const store::Node& node : record.rows<store::Node>()) facts.node_cpus.insert(node.cpus);
  return facts;
}

RunFacts load_facts(const std::filesystem::path& file) {
  if (const auto nodes = ManyNodes::of(file)) return nodes->facts();
  return load_facts(measure::open_record(file));
}

}  // namespace parajoule::run
