// Additions to the stub of NVML for bench_train.py: the stand-in's GPUs, with energy counters that
// all processes share. This file is linked before the stub, so its definitions count.
// STANDIN_FAULT may be stuck_counter, unrestored_limit or no_permission.

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>

#include "metering/testing/nvml_stub.h"

namespace {

std::string variable(const char* name) {
  const char* const value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): only read
  return value == nullptr ? "" : value;
}

}  // namespace

// NOLINTBEGIN(readability-identifier-naming): the names are NVML's
extern "C" {

int nvmlDeviceGetHandleByIndex_v2(unsigned index, void** device);

/// The UUIDs are those of properties.cpp. GPU n takes 100 + 30 n watts.
int nvmlInit_v2() {
  nvml_stub.count = unsigned(std::stoi(variable("STANDIN_GPUS")));
  for (unsigned n = 0; n < nvml_stub.count; ++n) {
    auto& gpu = nvml_stub.gpus[n];
    const std::string digits(12, char('1' + n));
    const char* const d = digits.c_str();
    std::snprintf(gpu.uuid, sizeof gpu.uuid, "GPU-%.8s-%.4s-%.4s-%.4s-%.12s", d, d, d, d, d);
    gpu.milliwatts = gpu.instant_milliwatts = 100'000 + 30'000 * n;
  }
  return 0;
}

int nvmlDeviceGetHandleByUUID(const char* uuid, void** device) {
  for (unsigned n = 0; n < nvml_stub.count; ++n)
    if (std::string(uuid) == nvml_stub.gpus[n].uuid)
      return nvmlDeviceGetHandleByIndex_v2(n, device);
  return 6;  // NVML_ERROR_NOT_FOUND
}

int nvmlDeviceGetTotalEnergyConsumption(void* device, unsigned long long* millijoules) {
  const std::chrono::duration<double> now = std::chrono::steady_clock::now().time_since_epoch();
  const auto& gpu = nvml_stub.gpus[reinterpret_cast<std::uintptr_t>(device) - 1];
  *millijoules = std::uint64_t(now.count() * gpu.milliwatts);
  if (variable("STANDIN_FAULT") == "stuck_counter") *millijoules = gpu.millijoules;
  return 0;
}

int nvmlDeviceSetPowerManagementLimit(void* /*device*/, unsigned milliwatts) {
  const std::string fault = variable("STANDIN_FAULT"), file = variable("NVML_STUB_LIMIT");
  if (fault == "no_permission") return parajoule::meter::NvmlStub::no_permission;
  unsigned present = 0;
  std::ifstream(file) >> present;
  if (fault != "unrestored_limit" || milliwatts < present) std::fstream(file) << milliwatts;
  return 0;
}

}  // extern "C"
// NOLINTEND(readability-identifier-naming)
