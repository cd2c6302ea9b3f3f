// The functions of include/parajoule.h: nothing that is thrown leaves them.

#include <cmath>
#include <cstring>
#include <exception>
#include <limits>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "metering/meter/job_processes.h"
#include "metering/regions/program.h"
#include "metering/regions/running_meter.h"
#include "parajoule.h"

using namespace parajoule;

namespace {

thread_local std::string last_error;

int status_of(base::Fault fault) {
  if (fault == base::Fault::usage || fault == base::Fault::input) return PARAJOULE_USAGE;
  return fault == base::Fault::environment ? PARAJOULE_ENVIRONMENT : PARAJOULE_BUG;
}

int failed(int status, const char* why) noexcept {
  try {
    last_error = why;
  } catch (...) {  // not even room for the words
    last_error.clear();
  }
  return status;
}

/// Does it, and makes a status of what it throws.
template <class Function>
int guarded(Function&& function) noexcept {
  try {
    function();
    return PARAJOULE_OK;
  } catch (const base::Error& error) {
    return failed(status_of(error.fault), error.what());
  } catch (const std::exception& error) {
    return failed(PARAJOULE_ENVIRONMENT, error.what());
  } catch (...) {
    return failed(PARAJOULE_BUG, "an unknown exception was thrown");
  }
}

void need(bool given, const char* what) {
  if (!given) throw base::Error(base::Fault::usage, fmt::format("{} is NULL", what));
}

parajoule_region begun(const char* name, bool exact) noexcept {
  parajoule_region region = 0;
  guarded([&] {
    need(name, "the name of a region");
    region = regions::Program::here().begin(name, exact);
  });
  return region;
}

double or_none(const std::optional<base::Joules>& energy) {
  return energy ? energy->value : std::numeric_limits<double>::quiet_NaN();
}

}  // namespace

/// Texts that the energies point into.
struct parajoule_result {
  regions::RegionEnergy region;
  std::vector<std::string> remarks;
  std::map<std::size_t, regions::MeteredGpu> gpus;
};

struct parajoule_meter {
  regions::RunningMeter running;
};

namespace {

parajoule_gpu_user public_user(energy::GpuUser user) {
  if (user == energy::GpuUser::job) return PARAJOULE_GPU_OF_JOB;
  if (user == energy::GpuUser::nobody) return PARAJOULE_GPU_IDLE;
  return user == energy::GpuUser::others ? PARAJOULE_GPU_OF_OTHERS : PARAJOULE_GPU_USER_UNKNOWN;
}

void need_source(const parajoule_result* result, std::size_t index) {
  need(result, "the result");
  if (index >= result->remarks.size())
    throw base::Error(base::Fault::usage, fmt::format("there is no source {}", index));
}

parajoule_result* result_of(regions::RegionEnergy region) {
  auto result = std::make_unique<parajoule_result>();
  result->region = std::move(region);
  for (const energy::SourceAccount& source : result->region.account.sources)
    result->remarks.push_back(fmt::format("{}", fmt::join(source.remarks, "\n")));
  return result.release();
}

}  // namespace

const char* parajoule_version(void) { return "parajoule " PARAJOULE_VERSION; }
const char* parajoule_error(void) { return last_error.c_str(); }

int parajoule_start(const parajoule_options* options) {
  return guarded([&] {
    constexpr double usual_hertz = 10;
    double hertz = usual_hertz;
    if (options) {
      if (options->size < sizeof(parajoule_options))
        throw base::Error(base::Fault::usage,
                          "parajoule_options.size is not sizeof(parajoule_options)");
      if (options->hertz != 0) hertz = options->hertz;
    }
    meter::Options sources;
    sources.charged = meter::job_of_launcher(sources.proc);
    regions::Program::here().start(sources, hertz);
  });
}

int parajoule_stop(void) {
  return guarded([] { regions::Program::here().stop(); });
}

int parajoule_active(void) {
  int active = 0;
  guarded([&] { active = int(regions::Program::here().active()); });
  return active;
}

int parajoule_running(void) {
  bool running = false;
  guarded([&] { running = regions::Program::here().running(); });
  return running ? 1 : 0;
}

parajoule_region parajoule_begin(const char* name) { return begun(name, false); }
parajoule_region parajoule_begin_exact(const char* name) { return begun(name, true); }

int parajoule_end(parajoule_region region) {
  return guarded([&] { regions::Program::here().end(region); });
}

int parajoule_score(const char* name, double value, int rank) {
  return guarded([&] {
    need(name, "the name of a score");
    regions::Program::here().score(name, value, rank);
  });
}

int parajoule_synchronise_with(void (*synchronise)(void*), void* context) {
  return guarded([&] {
    std::function<void()> wait;
    if (synchronise) wait = [synchronise, context] { synchronise(context); };
    regions::Program::here().synchronise_with(std::move(wait));
  });
}

int parajoule_energy_of(parajoule_region region, parajoule_result** result) {
  return guarded([&] {
    need(result, "the result");
    *result = nullptr;
    *result = result_of(regions::Program::here().energy_of(region));
  });
}

int parajoule_meter_open(const int* processors, size_t count, parajoule_meter** meter) {
  return guarded([&] {
    need(meter, "the meter");
    *meter = nullptr;
    meter::Options sources;
    if (processors && count > 0) sources.cores.emplace(processors, processors + count);
    *meter = new parajoule_meter{regions::RunningMeter(std::move(sources))};
  });
}

int parajoule_meter_read(const parajoule_meter* meter, parajoule_result** result) {
  return guarded([&] {
    need(meter, "the meter");
    need(result, "the result");
    *result = nullptr;
    auto account = meter->running.account();
    auto gpus = meter->running.gpus();
    const base::Seconds length = account.span.length();
    *result = result_of({.length = length, .account = std::move(account)});
    (*result)->gpus = std::move(gpus);
  });
}

int parajoule_meter_close(parajoule_meter* meter, parajoule_result** result) {
  if (!meter) return PARAJOULE_OK;
  const std::unique_ptr<parajoule_meter> owned(meter);
  const int status = guarded([&] { meter->running.stop(); });
  return result && status == PARAJOULE_OK ? parajoule_meter_read(meter, result) : status;
}

int parajoule_meter_claim(parajoule_meter* meter, int process, const char* gpu_uuid) {
  return guarded([&] {
    need(meter, "the meter");
    if (process != 0) meter->running.claim_process(process);
    if (gpu_uuid) meter->running.claim_gpu(gpu_uuid);
  });
}

int parajoule_result_gpu(const parajoule_result* result, size_t index, parajoule_gpu* gpu) {
  return guarded([&] {
    need_source(result, index);
    need(gpu, "the GPU");
    *gpu = {"", "", PARAJOULE_GPU_USER_UNKNOWN};
    if (!result->gpus.contains(index)) return;
    const auto& [facts, user] = result->gpus.at(index);
    *gpu = {facts.uuid.c_str(), facts.model.c_str(), public_user(user)};
  });
}

void parajoule_result_free(parajoule_result* result) { delete result; }

int parajoule_forget(parajoule_region region) {
  return guarded([&] { regions::Program::here().forget(region); });
}

double parajoule_result_seconds(const parajoule_result* result) {
  return result ? result->region.length.count() : 0;
}

double parajoule_result_exact_seconds(const parajoule_result* result) {
  return result ? result->region.exact_cost.count() : 0;
}

size_t parajoule_result_count(const parajoule_result* result) {
  return result ? result->region.account.sources.size() : 0;
}

int parajoule_result_energy(const parajoule_result* result, size_t index,
                            parajoule_energy* energy) {
  return guarded([&] {
    need_source(result, index);
    need(energy, "the energy");
    const energy::SourceAccount& source = result->region.account.sources[index];
    const energy::Description& description = source.description;
    const bool measured = description.label == energy::Label::measured;
    *energy = {.device = description.device.c_str(),
               .device_kind = description.device_kind.c_str(),
               .covers = description.covers.c_str(),
               .remarks = result->remarks[index].c_str(),
               .label = measured ? PARAJOULE_MEASURED : PARAJOULE_MODELLED,
               .counts = source.counts ? 1 : 0,
               .joules = or_none(source.energy),
               .resolution = source.uncertainty.resolution.value,
               .bias = source.uncertainty.bias.value,
               .covered_seconds = source.covered.count()};
  });
}

int parajoule_result_total(const parajoule_result* result, parajoule_label label, double* joules,
                           double* half_width) {
  return guarded([&] {
    need(result, "the result");
    need(joules, "the joules");
    const energy::Totals& totals = result->region.account.totals;
    const auto tell = [&](const auto& total) {
      *joules = total ? total->energy().value : std::numeric_limits<double>::quiet_NaN();
      if (half_width)
        *half_width =
            total ? total->uncertainty().whole().value : std::numeric_limits<double>::quiet_NaN();
    };
    if (label == PARAJOULE_MEASURED)
      tell(totals.measured);
    else if (label == PARAJOULE_MODELLED)
      tell(totals.modelled);
    else
      throw base::Error(base::Fault::usage,
                        fmt::format("unknown label {}: use {} for measured, {} for modelled",
                                    int(label), int(PARAJOULE_MEASURED), int(PARAJOULE_MODELLED)));
  });
}
