// NVML for the test device: the meters' stub with the stand-in's GPUs, each of which draws 250 W.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <string>

#include "metering/testing/nvml_stub.h"

namespace {

[[gnu::constructor]] void add_gpus() {
  const char* const given = std::getenv("STANDIN_GPUS");
  nvml_stub.count = unsigned(std::min(given ? std::stoi(given) : 4, 8));
  for (unsigned gpu = 0; gpu < nvml_stub.count; ++gpu) {
    std::string uuid = "GPU-xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
    std::ranges::replace(uuid, 'x', char('1' + gpu));
    uuid.copy(nvml_stub.gpus[gpu].uuid, uuid.size());
  }
}

}  // namespace

extern "C" {

int stub_energy(void* gpu, long long* millijoules);

int nvmlDeviceGetTotalEnergyConsumption(void* gpu, long long* millijoules) {
  if (std::getenv("NVML_STUB_GPUS")) return stub_energy(gpu, millijoules);
  using namespace std::chrono_literals;
  *millijoules = std::chrono::steady_clock::now().time_since_epoch() / 1ms * 250;
  return 0;
}

// libtorch looks these up, and lists a GPU's processes when it is out of memory.
int nvmlDeviceGetHandleByPciBusId_v2() { return 0; }
int nvmlDeviceGetNvLinkRemoteDeviceType() { return parajoule::meter::NvmlStub::not_supported; }
int nvmlDeviceGetNvLinkRemotePciInfo_v2() { return parajoule::meter::NvmlStub::not_supported; }
int nvmlSystemGetCudaDriverVersion_v2() { return parajoule::meter::NvmlStub::not_supported; }
int nvmlDeviceGetComputeRunningProcesses(void* /*gpu*/, unsigned* count) {
  *count = 0;
  return 0;
}
}
