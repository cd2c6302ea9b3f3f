#include "analysis/importers/layouts.h"

#include "analysis/importers/code_carbon.h"
#include "analysis/importers/nvidia_smi.h"
#include "analysis/importers/sacct.h"
#include "analysis/importers/zeus.h"

namespace parajoule::importers {
namespace layout_columns {

using enum tables::Holds;

constexpr tables::Column of_nvidia_smi[] = {
    {"timestamp", log_time},          {"power*", number, "W"},
    {"enforced.power*", number, "W"}, {"temperature*", number},
    {"utilization*", number, "%"},    {"memory*", number, "MiB"},
    {"clocks.*", number, "MHz"},      {"fan.speed", number, "%"},
    {"gpu_power_w", number, "W"},     {"*"}};

constexpr tables::Column of_zeus[] = {{"start_time", seconds},
                                      {"window_name"},
                                      {"elapsed_time", number, "s"},
                                      {"*_energy", number, "J"}};

constexpr tables::Column of_code_carbon[] = {{"timestamp", time},
                                             {"duration", number, "s"},
                                             {"emissions", number},
                                             {"emissions_rate", number},
                                             {"*_power", number, "W"},
                                             {"*_energy", number, "kWh"},
                                             {"energy_consumed", number, "kWh"},
                                             {"water_consumed", number},
                                             {"cpu_count", number},
                                             {"gpu_count", number},
                                             {"ram_total_size", number},
                                             {"pue", number},
                                             {"wue", number},
                                             {"*"}};

/// sacct writes points alone, and units behind `ConsumedEnergy` that are its own.
constexpr tables::Column of_sacct[] = {
    {"JobID"},          {"JobIDRaw"},  {"JobName"},
    {"Start", time},    {"End", time}, {"Submit", time},
    {"Eligible", time}, {"Elapsed"},   {"ElapsedRaw", number, "s"},
    {"AllocNodes"},     {"NNodes"},    {"NodeList"},
    {"AllocTRES"},      {"ReqTRES"},   {"ConsumedEnergyRaw", number, "J"},
    {"ConsumedEnergy"}, {"State"},     {"ExitCode"},
    {"Restarts"},       {"NTasks"},    {"AllocCPUS"},
    {"NCPUS"},          {"Partition"}, {"Account"},
    {"User"},           {"Cluster"}};

}  // namespace layout_columns

constinit const tables::Layout nvidia_smi_layout{.columns = layout_columns::of_nvidia_smi,
                                                 .is_head = is_nvidia_smi,
                                                 .units = true,
                                                 .grows = true};
constinit const tables::Layout zeus_layout{.columns = layout_columns::of_zeus, .is_head = is_zeus};
constinit const tables::Layout code_carbon_layout{.columns = layout_columns::of_code_carbon,
                                                  .is_head = is_code_carbon};
constinit const tables::Layout sacct_layout{
    .columns = layout_columns::of_sacct, .is_head = is_sacct, .separator = '|'};

}  // namespace parajoule::importers
