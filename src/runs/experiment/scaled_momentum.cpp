#include "runs/experiment/scaled_momentum.h"

#include <cmath>
#include <map>
#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/optimize/catalog.h"
#include "runs/experiment/top_settings.h"

namespace parajoule::experiment {

UpdateRule scaled_momentum(const base::Settings& top, const Choice& optimizer,
                           std::int64_t global_batch_size) {
  const double rate = top.number("learning_rate");
  if (!top.flag("scale_momentum")) return {optimizer.settings, rate};
  const auto needs = [](const std::string& what) {
    return base::Error(base::Fault::usage, "scale_momentum = true: needs " + what);
  };
  const auto given = optimize::momentum(optimizer.settings);
  if (!given) throw needs(fmt::format("optimizer = sgd, not {}", optimizer.name));
  if (*given == 1) throw needs("a momentum below 1, such as sgd.momentum = 0.9");
  const auto reference = whole_if_given(top, "reference_batch_size");
  if (!reference)
    throw needs("reference_batch_size, the batch size that the momentum is meant for");

  const double momentum = std::pow(*given, double(global_batch_size) / double(*reference));
  std::map<std::string, base::Value> values = {{"momentum", momentum}};
  for (const auto& [name, entry] : optimizer.settings.entries())
    if (entry.given) values.try_emplace(name, entry.value);
  return {{optimizer.name, optimize::optimizer(optimizer.name).options, values},
          rate * ((1 - momentum) / (1 - *given))};
}

}  // namespace parajoule::experiment
