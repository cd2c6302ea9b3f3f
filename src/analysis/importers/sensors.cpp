#include "analysis/importers/sensors.h"

#include <utility>

#include "metering/meter/gpu.h"

namespace parajoule::importers {
namespace {

using meter::NvmlArchitecture;

constexpr std::pair<std::string_view, NvmlArchitecture> generations[] = {
    {"H100", NvmlArchitecture::hopper},  {"H200", NvmlArchitecture::hopper},
    {"H800", NvmlArchitecture::hopper},  {"GH200", NvmlArchitecture::hopper},
    {"L4", NvmlArchitecture::ada},       {"L40", NvmlArchitecture::ada},
    {"L40S", NvmlArchitecture::ada},     {"RTX 4090", NvmlArchitecture::ada},
    {"A100", NvmlArchitecture::ampere},  {"A800", NvmlArchitecture::ampere},
    {"A30", NvmlArchitecture::ampere},   {"A40", NvmlArchitecture::ampere},
    {"A10", NvmlArchitecture::ampere},   {"RTX 3090", NvmlArchitecture::ampere},
    {"A5000", NvmlArchitecture::ampere}, {"T4", NvmlArchitecture::turing},
    {"V100", NvmlArchitecture::volta},   {"P100", NvmlArchitecture::pascal}};

meter::Gpu board_of(const NamedGpu& named) {
  meter::Gpu gpu;
  gpu.name = named.name;
  gpu.driver = named.driver;
  for (const auto& [model, generation] : generations)
    if (meter::is_model(named.name, model)) gpu.architecture = generation;
  return gpu;
}

}  // namespace

void describe_counter(const NamedGpu& gpu, store::Source& source) {
  constexpr base::Seconds slowest{0.1};
  source.bias_relative = meter::bias_of(board_of(gpu));
  source.update_period = slowest;
}

void describe_power(const NamedGpu& named, std::string_view field, store::Source& source) {
  const meter::Gpu gpu = board_of(named);
  source.bias_relative = meter::bias_of(gpu);
  if (!gpu.architecture) return;
  const auto kind = field.ends_with("average")   ? meter::PowerField::average
                    : field.ends_with("instant") ? meter::PowerField::instant
                                                 : meter::PowerField::usage;
  const meter::PowerTiming timing = meter::power_timing(gpu, kind);
  source.update_period = timing.update;
  source.window = timing.window;
}

}  // namespace parajoule::importers
