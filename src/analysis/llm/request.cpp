#include "analysis/llm/request.h"

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <map>

#include <fmt/format.h>

#include "analysis/llm/passes.h"
#include "analysis/run/run.h"
#include "analysis/simulate/installed_files.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/text.h"
#include "metering/measure/joined_record.h"
#include "metering/store/folder.h"
#include "runs/terminal/parse.h"

namespace parajoule::llm {
namespace {

/// A comma begins another assignment only before a key, since lora_targets has commas too.
std::vector<std::string> assignments_in(const std::vector<std::string>& lists) {
  std::vector<std::string> all;
  for (std::string_view list : lists)
    for (bool first = true; !list.empty(); first = false) {
      const std::string_view item = list.substr(0, list.find(','));
      list.remove_prefix(std::min(list.size(), item.size() + 1));
      if (first || item.find('=') != item.npos)
        all.emplace_back(item);
      else
        all.back() += fmt::format(",{}", item);
    }
  return all;
}

/// Returns the median step of a record, and adds to `given` what the record knows about that step.
Measurement median_step(const std::filesystem::path& file, Given& given) {
  const run::Run run = run::load_run(measure::open_record(file));
  if (!run.median_step || run.header.kind == store::Kind::rehearsal)
    throw base::Error(
        base::Fault::input,
        fmt::format("--measured {}: the record has fewer than two measured steps; run the "
                    "program under `parajoule measure --torch`, or give a step's seconds",
                    base::shown(file.string(), 300)));
  const run::MedianStep& step = *run.median_step;
  const auto take = [&](const char* key, double count) {
    if (count >= 1 && count < 1e15) given[key] = std::int64_t(std::llround(count));
  };
  take("ranks", step.ranks);
  take("global_batch_size", step.samples);
  take("context", step.tokens_per_sample);
  return {.seconds = step.time.count(), .without_gpus = run.accelerators == 0};
}

/// Attention is left out of the bound, because kernels skip a part of its operations.
void check_possible(const Measurement& measured, const Question& question) {
  const auto peak = question.cluster.kernels().peak_flops_per_second;
  if (!peak) return;
  Training single = measured.training;
  single.context = 1;
  const double least = flops_per_token(question.model, single) *
                       measured.training.tokens_per_step() / double(single.ranks) / *peak;
  if (measured.seconds < least)
    throw base::Error(
        base::Fault::usage,
        fmt::format("{} sequences of {} tokens on {} GPUs take {:.3g} s even at the peak FLOP/s, "
                    "not {:.3g} s; is that the time of one microbatch, or of a smaller run?",
                    single.global_batch_size, measured.training.context, single.ranks, least,
                    measured.seconds));
}

std::filesystem::path record_named(const std::string& text) {
  try {
    return store::find_record(store::records_folder(""), text);
  } catch (const base::Error& wrong) {
    throw base::Error(wrong.fault,
                      fmt::format("--measured {}: is not a time such as 1.2s or 1200ms, and {}",
                                  base::shown(text), wrong.what()));
  }
}

Measurement measurement_of(const Request& request, const Question& question) {
  const std::string& text = *request.measured;
  Given given = given_in(request.set);
  std::error_code error;
  const auto duration = terminal::parse_duration(text, terminal::BareNumber::seconds);
  Measurement measured = duration && !std::filesystem::is_regular_file(text, error)
                             ? Measurement{.seconds = duration->count()}
                             : median_step(record_named(text), given);
  if (!(measured.seconds >= 1e-6 && measured.seconds <= 1e6))
    throw base::Error(
        base::Fault::usage,
        fmt::format("--measured {}: a step must take from 1 µs to 1e6 s", base::shown(text)));
  measured.described = !request.measured_with.empty();
  try {
    given = given_in(assignments_in(request.measured_with), given);
    measured.training = training_of(question.model, given);
    measured.layout = layout_of(question.model, measured.training, given);
    check_possible(measured, question);
    const Setup setup{question.model, measured.training, measured.layout};
    const Cluster cluster(question.cluster.machine(), setup.training.ranks,
                          setup.training.precision);
    measured.predicted = step_of(setup, parts_of(setup), cluster);
    return measured;
  } catch (const base::Error& wrong) {
    throw base::Error(wrong.fault,
                      fmt::format("the measured run (--measured-with): {}", wrong.what()));
  }
}

}  // namespace

double count_in(const std::string& text, std::string_view flag, double thousand) {
  const std::map<std::string, double> units{
      {"", 1},          {"k", thousand},   {"thousand", 1e3}, {"m", thousand * thousand},
      {"million", 1e6}, {"b", 1e9},        {"billion", 1e9},  {"g", 1e9},
      {"t", 1e12},      {"trillion", 1e12}};
  std::string digits = base::lower_case(base::trimmed(text));
  std::erase(digits, '_');
  const auto parsed = terminal::number_and_rest<double>(digits);
  const auto unit = parsed ? units.find(std::string(parsed->second)) : units.end();
  const double count = unit == units.end() ? 0 : parsed->first * unit->second;
  // A fraction is refused, because 8.192 may mean 8192.
  if (!(count >= 1 && count <= 1e18) || std::abs(count - std::round(count)) > 1e-9 * count)
    throw base::Error(
        base::Fault::usage,
        fmt::format("{} {}: give a whole number from 1 to 1e18 without commas, such as "
                    "8192, 8k, 300B or 1.5T",
                    flag, base::shown(text)));
  return std::round(count);
}

Question question_of(const Request& request) {
  if (!request.measured && !request.measured_with.empty())
    throw base::Error(base::Fault::usage, "--measured-with needs --measured SECONDS");
  const Given given = given_in(request.set);
  Model model = read_model(request.model);
  Training training = training_of(model, given);
  Cluster cluster(simulate::read_machine(simulate::file_of_machine(request.machine)),
                  training.ranks, training.precision);
  Question question{std::move(model), std::move(training), std::move(cluster)};
  if (request.tokens) question.tokens = count_in(*request.tokens, "--tokens");
  if (request.measured) question.measured = measurement_of(request, question);
  return question;
}

}  // namespace parajoule::llm
