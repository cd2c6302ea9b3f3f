// Texts the meter takes from outside: whatever they hold, the answer keeps its promises.

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "metering/energy/reading.h"
#include "metering/meter/amd_visible.h"
#include "metering/meter/cuda_visible.h"
#include "metering/meter/nvml_field.h"
#include "metering/meter/processor_time.h"
#include "metering/meter/snmp.h"

using namespace parajoule;
using namespace parajoule::meter;

namespace {

const std::vector<GpuNames> gpus = {
    {"GPU-8932f937-d72c-4106-c12f-20bd9faed9f6", {}},
    {"GPU-8932aaaa-0000-4106-c12f-20bd9faed9f6", {"MIG-aaaa0000-1111", "MIG-aabb0000-1111"}},
};

void claim(bool holds) {
  if (!holds) std::abort();
}

void check_visible_gpus(std::string_view text) {
  const VisibleGpus visible = visible_gpus(text, gpus);
  claim(visible.gpus.size() <= gpus.size());
  claim(std::ranges::is_sorted(visible.gpus));
  claim(std::ranges::adjacent_find(visible.gpus) == visible.gpus.end());
  for (std::size_t gpu : visible.gpus) claim(gpu < gpus.size());
}

/// The text is ROCR's up to the first semicolon, and HIP's behind it.
void check_visible_amd_gpus(std::string_view text) {
  static const std::vector<std::string> names = {"GPU-00000000000000a0", "GPU-00000000000000a1",
                                                 "GPU-00000000000000a2"};
  const std::size_t cut = text.find(';');
  const std::string rocr(text.substr(0, cut));
  GpuVariables variables{.rocr = rocr};
  const VisibleAmdGpus left = visible_amd_gpus(variables, names);
  if (cut != std::string_view::npos) variables.hip = text.substr(cut + 1);
  const VisibleAmdGpus visible = visible_amd_gpus(variables, names);
  claim(visible.gpus.size() <= left.gpus.size() && visible.remarks.size() <= 2);
  for (std::size_t gpu : visible.gpus) {
    claim(gpu < names.size());
    claim(std::ranges::count(visible.gpus, gpu) == 1);
    claim(std::ranges::count(left.gpus, gpu) == 1);
  }
}

/// Whatever bytes a driver writes, a power is a number that is finite and not negative, or none.
void check_field(std::string_view bytes) {
  NvmlField field{};
  std::memcpy(&field, bytes.data(), std::min(bytes.size(), sizeof field));
  const auto number = number_in(field);
  if (const auto* value = std::get_if<double>(&number)) claim(std::isfinite(*value) && *value >= 0);
}

void check_ticks(std::string_view text) {
  const auto read = ticks_in(text, {0, 1, 7});
  if (const auto* ticks = std::get_if<Ticks>(&read))
    claim(0 <= ticks->busy && ticks->busy <= ticks->all);
}

void check_gap(std::string_view text) {
  const energy::Gap gap = energy::parse_gap(text);
  claim(energy::parse_gap(energy::written(gap)) == gap);
}

void check_snmp(std::string_view text) {
  const auto number = snmp_number(text);
  if (const double* value = std::get_if<double>(&number)) claim(std::isfinite(*value));
  claim(snmp_object(text).size() <= 128);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  const std::string_view text(letters, count);
  check_visible_gpus(text);
  check_visible_amd_gpus(text);
  check_field(text);
  check_ticks(text);
  check_gap(text);
  check_snmp(text);
  return 0;
}
