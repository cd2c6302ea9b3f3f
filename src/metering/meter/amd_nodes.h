#pragma once

// The GPUs that AMD's kernel driver shows this process: those that ROCm numbers, in its order.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace parajoule::meter {

/// A GPU, or a partition of one that is cut into several.
struct AmdNode {
  /// Domain from bit 32, partition from bit 28, bus from bit 8, device from bit 3, function; some
  /// kernels write the partition in the place of the function. As `rsmi_dev_pci_id_get` gives it.
  std::uint64_t address;
  std::string name;  ///< `GPU-` and the sixteen digits of its `unique_id`
};

/// Those of `<sys>/class/kfd/kfd/topology/nodes`. A control group of devices hides the others:
/// their files answer "not permitted" (Linux, amdkfd/kfd_topology.c). None where there is no such
/// folder.
std::optional<std::vector<AmdNode>> amd_nodes(const std::filesystem::path& sys);

/// `GPU-` and the digits, as ROCR writes them.
std::string amd_gpu_name(std::uint64_t unique_id);

}  // namespace parajoule::meter
