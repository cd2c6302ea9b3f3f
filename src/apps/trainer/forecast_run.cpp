#include <filesystem>
#include <iostream>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/report/write_page.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/forecast_page.h"
#include "apps/trainer/parts.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "training/nn/backend.h"
#include "training/train/forecasting.h"

namespace parajoule::trainer {

int forecast_run(const experiment::Request& request, const ForecastWords& words) {
  const experiment::Experiment experiment = read_experiment(request, vocabulary());
  report::make_page_folder(words.to);
  say_if_not_on_gpus(experiment);
  nn::use_threads(request.cores);
  nn::keep_memory();
  const std::string& from = words.from.empty() ? experiment.name : words.from;
  const auto find = [&](train::Wanted wanted) {
    return found_weights(from, experiment.checkpoints, wanted);
  };
  const train::Forecasts forecasts = train::forecast(experiment, find, words.steps);
  std::cout << fmt::format("{} forecasts of {} in the {} period, with {}\n\n", forecasts.cases,
                           forecasts.interval.text(words.steps), forecasts.period,
                           forecasts.weights.string())
            << skill_table(forecasts).text(terminal::look_of(STDOUT_FILENO));
  const report::Page page = forecast_page(forecasts, experiment.name);
  const std::string left_out = report::write_page({.shown = page, .kept = page}, words.to);
  if (!left_out.empty()) std::cerr << fmt::format("parajoule: {}\n", base::one_line(left_out));
  std::cout << fmt::format("\nmaps and curves: {}\n",
                           (std::filesystem::path(words.to) / "index.html").string());
  return launch::done;
}

}  // namespace parajoule::trainer
