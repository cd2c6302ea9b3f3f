#include "metering/meter/nvml_library.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

#include <fmt/format.h>

namespace parajoule::meter {

using base::Joules;
using base::Watts;

namespace {

constexpr int success = 0;
constexpr int not_found = 6;  // NVML_ERROR_NOT_FOUND
constexpr int too_small = 7;  // NVML_ERROR_INSUFFICIENT_SIZE: there are as many as it says

constexpr unsigned spare_processes = 16;  // More may have started since they were counted.

struct NvmlMemory {  // nvmlMemory_t
  unsigned long long total;
  unsigned long long free;
  unsigned long long used;
};

NvmlFailure blank() { return {NvmlFailure::blank, "a blank value: not available"}; }

Watts from_milliwatts(unsigned milliwatts) { return {double(milliwatts) * 1e-3}; }

}  // namespace

/// Calls a function of the library; a failure if there is none of this name or it says so.
template <class... Arguments>
std::optional<NvmlFailure> NvmlLibrary::call(const char* name, Arguments... arguments) const {
  auto* function = library_.symbol<int(Arguments...)>(name);
  if (!function) return NvmlFailure{NvmlFailure::missing, fmt::format("{} is missing", name)};
  const int code = function(arguments...);
  return code == success ? std::nullopt : std::optional(failure(code));
}

NvmlFailure NvmlLibrary::failure(int code) const {
  auto* words = library_.symbol<const char*(int)>("nvmlErrorString");
  const char* text = words ? words(code) : nullptr;
  return {code, text ? fmt::format("{} (NVML {})", text, code) : fmt::format("NVML {}", code)};
}

NvmlAnswer<NvmlLibrary> NvmlLibrary::open(const std::string& name) {
  auto loaded = base::SharedLibrary::open(name);
  if (const auto* why = std::get_if<std::string>(&loaded))
    return NvmlFailure{NvmlFailure::missing, *why};
  NvmlLibrary library(std::move(std::get<base::SharedLibrary>(loaded)));
  if (auto failed = library.call("nvmlInit_v2")) return *failed;
  library.initialised_ = true;
  return NvmlAnswer<NvmlLibrary>(std::move(library));
}

NvmlLibrary::NvmlLibrary(NvmlLibrary&& other) noexcept
    : library_(std::move(other.library_)), initialised_(std::exchange(other.initialised_, false)) {}

NvmlLibrary::~NvmlLibrary() {
  if (initialised_) call("nvmlShutdown");
}

NvmlAnswer<unsigned> NvmlLibrary::count() const {
  unsigned count = 0;
  if (auto failed = call("nvmlDeviceGetCount_v2", &count)) return *failed;
  return count;
}

NvmlAnswer<NvmlDevice> NvmlLibrary::device(unsigned index) const {
  NvmlDevice device = nullptr;
  if (auto failed = call("nvmlDeviceGetHandleByIndex_v2", index, &device)) return *failed;
  return device;
}

std::string NvmlLibrary::driver() const {
  std::array<char, 96> text{};
  const auto failed = call("nvmlSystemGetDriverVersion", text.data(), unsigned(text.size() - 1));
  return failed ? "unknown" : text.data();
}

NvmlAnswer<std::string> NvmlLibrary::name(NvmlDevice device) const {
  std::array<char, 97> text{};
  if (auto failed = call("nvmlDeviceGetName", device, text.data(), unsigned(text.size() - 1)))
    return *failed;
  return std::string(text.data());
}

NvmlAnswer<std::string> NvmlLibrary::uuid(NvmlDevice device) const {
  std::array<char, 97> text{};
  if (auto failed = call("nvmlDeviceGetUUID", device, text.data(), unsigned(text.size() - 1)))
    return *failed;
  return std::string(text.data());
}

std::vector<NvmlDevice> NvmlLibrary::parts(NvmlDevice device) const {
  unsigned most = 0;
  std::vector<NvmlDevice> parts;
  if (call("nvmlDeviceGetMaxMigDeviceCount", device, &most)) return parts;
  for (unsigned i = 0; i < most; ++i) {
    NvmlDevice part = nullptr;
    if (!call("nvmlDeviceGetMigDeviceHandleByIndex", device, i, &part)) parts.push_back(part);
  }
  return parts;
}

std::optional<NvmlArchitecture> NvmlLibrary::architecture(NvmlDevice device) const {
  unsigned architecture = 0;
  if (call("nvmlDeviceGetArchitecture", device, &architecture)) return {};
  return NvmlArchitecture(architecture);
}

std::optional<std::array<unsigned, 3>> NvmlLibrary::pci_address(NvmlDevice device) const {
  struct {  // nvmlPciInfo_t
    char old_text[16];
    std::array<unsigned, 3> address;
    unsigned ids[2];
    char text[32];
  } pci{};
  if (call("nvmlDeviceGetPciInfo_v3", device, static_cast<void*>(&pci))) return {};
  return pci.address;
}

std::optional<Watts> NvmlLibrary::power_limit(NvmlDevice device) const {
  unsigned milliwatts = 0;
  if (call("nvmlDeviceGetPowerManagementLimit", device, &milliwatts)) return {};
  return from_milliwatts(milliwatts);
}

std::optional<Watts> NvmlLibrary::enforced_power_limit(NvmlDevice device) const {
  unsigned milliwatts = 0;
  if (call("nvmlDeviceGetEnforcedPowerLimit", device, &milliwatts) || milliwatts == 0) return {};
  return from_milliwatts(milliwatts);
}

std::optional<Watts> NvmlLibrary::default_power_limit(NvmlDevice device) const {
  unsigned milliwatts = 0;
  if (call("nvmlDeviceGetPowerManagementDefaultLimit", device, &milliwatts) || milliwatts == 0 ||
      is_blank(std::uint32_t(milliwatts)))
    return {};
  return from_milliwatts(milliwatts);
}

std::optional<Watts> NvmlLibrary::lowest_power_limit(NvmlDevice device) const {
  unsigned lowest = 0;
  unsigned highest = 0;
  if (call("nvmlDeviceGetPowerManagementLimitConstraints", device, &lowest, &highest)) return {};
  return from_milliwatts(lowest);
}

std::optional<NvmlFailure> NvmlLibrary::set_power_limit(NvmlDevice device, Watts limit) const {
  const auto milliwatts = unsigned(std::llround(limit.value * 1e3));
  return call("nvmlDeviceSetPowerManagementLimit", device, milliwatts);
}

NvmlAnswer<Joules> NvmlLibrary::energy(NvmlDevice device) const {
  unsigned long long millijoules = 0;
  if (auto failed = call("nvmlDeviceGetTotalEnergyConsumption", device, &millijoules))
    return *failed;
  if (is_blank(std::uint64_t(millijoules))) return blank();
  return Joules{double(millijoules) * 1e-3};
}

NvmlAnswer<Watts> NvmlLibrary::power(NvmlDevice device) const {
  unsigned milliwatts = 0;
  if (auto failed = call("nvmlDeviceGetPowerUsage", device, &milliwatts)) return *failed;
  if (is_blank(std::uint32_t(milliwatts))) return blank();
  return from_milliwatts(milliwatts);
}

NvmlAnswer<Watts> NvmlLibrary::power(NvmlDevice device, NvmlPower field, NvmlScope scope) const {
  NvmlField value{};
  value.field = unsigned(field);
  value.scope = unsigned(scope);
  if (auto failed = call("nvmlDeviceGetFieldValues", device, 1, &value)) return *failed;
  if (value.result != success) return failure(value.result);
  const auto number = number_in(value);
  if (const auto* why = std::get_if<std::string>(&number))
    return NvmlFailure{NvmlFailure::blank, *why};
  return Watts{std::get<double>(number) * 1e-3};
}

NvmlAnswer<double> NvmlLibrary::celsius(NvmlDevice device) const {
  constexpr unsigned of_the_gpu = 0;  // NVML_TEMPERATURE_GPU
  unsigned degrees = 0;
  if (auto failed = call("nvmlDeviceGetTemperature", device, of_the_gpu, &degrees)) return *failed;
  if (is_blank(std::uint32_t(degrees))) return blank();
  return double(degrees);
}

NvmlAnswer<double> NvmlLibrary::hertz(NvmlDevice device, NvmlClock clock) const {
  unsigned megahertz = 0;
  if (auto failed = call("nvmlDeviceGetClockInfo", device, unsigned(clock), &megahertz))
    return *failed;
  if (is_blank(std::uint32_t(megahertz))) return blank();
  return double(megahertz) * 1e6;
}

NvmlAnswer<double> NvmlLibrary::busy(NvmlDevice device) const {
  struct {  // nvmlUtilization_t, in percent
    unsigned gpu;
    unsigned memory;
  } rates{};
  if (auto failed = call("nvmlDeviceGetUtilizationRates", device, static_cast<void*>(&rates)))
    return *failed;
  if (is_blank(std::uint32_t(rates.gpu))) return blank();
  return double(rates.gpu) / 100;
}

NvmlAnswer<double> NvmlLibrary::memory_bytes(NvmlDevice device) const {
  NvmlMemory memory{};
  if (auto failed = call("nvmlDeviceGetMemoryInfo", device, static_cast<void*>(&memory)))
    return *failed;
  if (is_blank(std::uint64_t(memory.used))) return blank();
  return double(memory.used);
}

NvmlAnswer<double> NvmlLibrary::throttling(NvmlDevice device) const {
  unsigned long long reasons = 0;
  // Renamed in driver 535; the older name went on to work.
  auto failed = call("nvmlDeviceGetCurrentClocksEventReasons", device, &reasons);
  if (failed && failed->code == NvmlFailure::missing)
    failed = call("nvmlDeviceGetCurrentClocksThrottleReasons", device, &reasons);
  if (failed) return *failed;
  if (is_blank(std::uint64_t(reasons))) return blank();
  return double(reasons);
}

NvmlAnswer<double> NvmlLibrary::processes(NvmlDevice device) const {
  unsigned count = 0;
  // Versions differ in what they tell of each process, for which no room is given.
  std::optional<NvmlFailure> failed;
  for (const char* name :
       {"nvmlDeviceGetComputeRunningProcesses_v3", "nvmlDeviceGetComputeRunningProcesses_v2",
        "nvmlDeviceGetComputeRunningProcesses"}) {
    failed = call(name, device, &count, static_cast<void*>(nullptr));
    if (!failed || failed->code != NvmlFailure::missing) break;
  }
  if (failed && failed->code != too_small) return *failed;
  return double(count);
}

NvmlAnswer<std::vector<NvmlProcess>> NvmlLibrary::process_list(NvmlDevice device,
                                                               NvmlProcesses kind) const {
  struct Entry {  // nvmlProcessInfo_v2_t
    unsigned id;
    unsigned long long bytes;
    unsigned instances[2];
  };
  const std::string name = fmt::format("nvmlDeviceGet{}ComputeRunningProcesses",
                                       kind == NvmlProcesses::mps_clients ? "MPS" : "");
  std::vector<Entry> entries;
  unsigned count = 0;
  const auto fetch = [&] {
    count += spare_processes;
    // Early drivers 535 write longer entries in _v3, so _v2 comes first, and there is spare room.
    entries.resize(2 * std::size_t(count));
    void* const room = entries.data();
    const auto failed = call((name + "_v2").c_str(), device, &count, room);
    return failed && failed->code == NvmlFailure::missing
               ? call((name + "_v3").c_str(), device, &count, room)
               : failed;
  };
  auto failed = fetch();
  if (failed && failed->code == too_small) failed = fetch();
  if (failed) return *failed;
  entries.resize(count);
  std::vector<NvmlProcess> list;
  for (const Entry& entry : entries) {
    const std::uint64_t bytes = entry.bytes;
    list.push_back({int(entry.id), is_blank(bytes) ? std::nullopt : std::optional(bytes)});
  }
  return list;
}

NvmlAnswer<std::map<int, double>> NvmlLibrary::process_shares(
    NvmlDevice device, std::chrono::system_clock::time_point since) const {
  struct Sample {  // nvmlProcessUtilizationSample_t
    unsigned id;
    unsigned long long microseconds;
    unsigned percent;
    unsigned other_percents[3];
  };
  const auto microseconds =
      static_cast<unsigned long long>(since.time_since_epoch() / std::chrono::microseconds(1));
  const char* const name = "nvmlDeviceGetProcessUtilization";
  unsigned count = 0;
  std::vector<Sample> samples;
  auto failed = call(name, device, static_cast<void*>(nullptr), &count, microseconds);
  if (failed && failed->code == too_small) {
    samples.resize(count += spare_processes);
    failed = call(name, device, static_cast<void*>(samples.data()), &count, microseconds);
  }
  std::map<int, double> shares;
  if (failed && failed->code == not_found) return shares;
  if (failed) return *failed;
  samples.resize(std::min<std::size_t>(count, samples.size()));
  for (const Sample& sample : samples)
    if (sample.percent <= 100)
      shares[int(sample.id)] = std::max(shares[int(sample.id)], sample.percent / 100.0);
  return shares;
}

std::optional<double> NvmlLibrary::memory_size(NvmlDevice device) const {
  NvmlMemory memory{};
  if (call("nvmlDeviceGetMemoryInfo", device, static_cast<void*>(&memory)) ||
      is_blank(std::uint64_t(memory.total)))
    return {};
  return double(memory.total);
}

}  // namespace parajoule::meter
