#pragma once

// What is known of the sensors that other tools read: no energy without its error.

#include <string>
#include <string_view>

#include "metering/store/rows.h"

namespace parajoule::importers {

/// 95 % bounds that hold whatever meter it was, as those of our own meters: a node's BMC
/// (meter/dcmi.cpp), RAPL of processors and of memory (meter/rapl.cpp), and what stands in for
/// meters (meter/model.h).
inline constexpr double node_meter_bias = 0.1;
inline constexpr double processor_bias = 0.05;
inline constexpr double memory_bias = 0.2;
inline constexpr double modelled_processor_bias = 0.6;
inline constexpr double modelled_memory_bias = 0.8;

/// A GPU as logs name it; what they leave out is empty.
struct NamedGpu {
  std::string name;  ///< `NVIDIA A100-SXM4-40GB`
  std::string driver = {};
};

/// Bias of its energy counter, and how often that is renewed.
void describe_counter(const NamedGpu& gpu, store::Source& source);

/// Bias, and for a model that is known how often its power is renewed and averaged over what time.
/// `field`: `power.draw`, `power.draw.average` or `power.draw.instant`.
void describe_power(const NamedGpu& gpu, std::string_view field, store::Source& source);

}  // namespace parajoule::importers
