#pragma once

// Which GPUs ROCR_VISIBLE_DEVICES and HIP_VISIBLE_DEVICES leave to a program.

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "metering/meter/gpu_variables.h"

namespace parajoule::meter {

struct VisibleAmdGpus {
  std::vector<std::size_t> gpus;     ///< places in the list given, in the order they are numbered
  std::vector<std::string> remarks;  ///< what was not understood, a line each
};

/// What ROCm makes of the variables; `names` are the GPUs that it finds, `GPU-` and the sixteen
/// digits of each one's `unique_id`. Its two layers read the same words differently:
///
/// ROCR (ROCR-Runtime, core/runtime/amd_filter_device.cpp) takes numbers and names, or the
/// beginning of a name if it fits one GPU only. An empty text hides all. The first word that fits
/// no GPU, or one that is there already, ends the list.
///
/// HIP (clr, rocclr/device/rocm/rocdevice.cpp) numbers what ROCR leaves. It takes numbers and parts
/// of names, without blanks, passes over a GPU that is there already, and ends the list at the
/// first word that fits none. An empty HIP_VISIBLE_DEVICES is as good as none: CUDA_VISIBLE_DEVICES
/// stands in for it, and if that is empty too, nothing is hidden.
VisibleAmdGpus visible_amd_gpus(const GpuVariables& variables, std::span<const std::string> names);

}  // namespace parajoule::meter
