#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <filesystem>
#include <iostream>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/predict/simulate/rounds.h"
#include "apps/trainer/as_rank.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/measured_machine.h"
#include "apps/trainer/meeting.h"
#include "base/error.h"
#include "base/shell.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/machine.h"
#include "metering/regions/metering.h"
#include "metering/store/process.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/launch.h"
#include "runs/launch/mpirun_output.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/output_file.h"
#include "training/nn/backend.h"
#include "training/nn/libtorch.h"
#include "training/nn/precision.h"
#include "training/train/place.h"

namespace parajoule::trainer {
namespace {

constexpr std::array precisions{std::pair{"float32", at::kFloat}, std::pair{"float64", at::kDouble},
                                std::pair{"bfloat16", at::kBFloat16},
                                std::pair{"float16", at::kHalf}};

/// Whether a training here may compute in it.
bool is_possible(const char* precision) {
  try {
    nn::precision(precision);
    return true;
  } catch (const base::Error&) {
    return false;
  }
}

/// The meters of the first node, read by its first rank: power round by round.
class Power {
 public:
  explicit Power(const meter::Options& options, base::Seconds round)
      : metering_(meter::open_sources(options).sources, {},
                  {.hertz = std::clamp(few_readings / round.count(), 10., 100.)}) {}

  void during(std::vector<Drawn>& phase, const std::function<void()>& round) {
    metering_.begin(regions_.size(), regions::now(), false);
    round();
    metering_.end(regions_.size(), regions::now());
    regions_.push_back(&phase);
  }

  /// Fills the phases, which must still be there.
  void finish() {
    metering_.stop();
    for (std::size_t region = 0; region < regions_.size(); ++region)
      if (const auto energy = metering_.energy_of(region))
        regions_[region]->push_back(drawn(energy->account));
  }

 private:
  static constexpr double few_readings = 10;  // a round

  regions::Metering metering_;
  std::vector<std::vector<Drawn>*> regions_;
};

/// Collective. The floats of 10 MB, or fewer if their all-reduce would take over about 0.4 s.
std::size_t largest_transfer(comm::Communicator& world) {
  constexpr std::size_t most = 2'500'000;
  if (world.nodes().count() == 1) return most;
  std::vector<float> values(most / 2);
  for (std::size_t parts = 64; parts > 1; parts /= 2) {
    world.barrier();
    const base::Seconds begin = regions::now();
    world.all_reduce(base::Vector(std::span(values).first(most / parts)));
    if (world.minimum((regions::now() - begin).count()) > 0.2) return most / parts;
  }
  return most;
}

/// All phases, one after the other, on every rank.
class Measuring {
 public:
  Measuring(comm::Communicator& world, const MachineWords& words, const cli::OtherMeters& meters)
      : world_(world) {
    const train::Place place = train::find_place(world, train::this_machine());
    const std::size_t values_of_a_sum = largest_transfer(world);
    meter::Options options;
    together(world, [&] {
      options = cli::named_meters(meters).sources;
      options.cores = place.cores;
      options.gpu_variables = place.gpus;
      options.charged = meter::job_of_processes(place.processes);
      links_ = std::make_unique<simulate::LinkMeter>(world, values_of_a_sum, regions::now);
    });
    describe(meter::machine(options), words);
    for (const auto& [name, type] : precisions)
      if (world.minimum(is_possible(name) ? 1 : 0) > 0) precisions_.emplace_back(name, type);
    const double phases = 3. + double(precisions_.size());
    // Ranks that were started by hand may differ in --seconds, but must make the same transfers.
    left_ = base::Seconds(world.minimum(*words.seconds));
    phase_ = left_ / phases;
    if (world.rank() == 0) power_.emplace(options, phase_ / rounds);
  }

  MeasuredMachine all() {
    phase("idle power");
    const base::Seconds length = phase_ / rounds;
    for (int round = 0; round < rounds; ++round)
      metered(&found_.idle, [&] {
        std::this_thread::sleep_for(length);
        world_.barrier();
      });
    for (const auto& [name, type] : precisions_) multiply(name, type);
    copy();
    talk();
    found_.links = links_->times();
    if (power_) power_->finish();
    return std::move(found_);
  }

 private:
  static constexpr int rounds = 5;

  void describe(const meter::Machine& machine, const MachineWords& words) {
    const nn::Backend backend = nn::backend();
    const std::string file = std::filesystem::path(words.write).stem().string();
    found_.name =
        file.empty() || words.write == terminal::standard_output_name ? store::host_name() : file;
    found_.processor = machine.processor;
    blas_ = backend.blas == "unknown" ? "the BLAS of libtorch " + backend.torch
                                      : fmt::format("{} ({})", backend.blas, backend.kernel);
    onednn_ = "oneDNN " + backend.onednn;
    found_.nodes = world_.nodes().count();
    found_.ranks_per_node = links_->times().ranks_per_node;
    // Unequal hosts do the same work, so that the time of the slowest gives its rate.
    found_.cores = int(world_.minimum(machine.cores));
    found_.threads = int(world_.minimum(backend.threads));
    found_.memory_bytes = world_.minimum(machine.memory_gib) * double(1 << 30);
    if (!words.network.empty())
      found_.network = virtual_time::Link{.latency = base::Seconds(words.network[1]),
                                          .bytes_per_second = 1e9 * words.network[0],
                                          .shared_by = found_.ranks_per_node};
  }

  void phase(std::string_view what) {
    if (world_.rank() == 0)
      std::cerr << fmt::format("parajoule: measuring {}, about {} left\n", what,
                               terminal::spoken(left_))
                << std::flush;
    left_ -= phase_;
  }

  void metered(std::vector<Drawn>* power, const std::function<void()>& round) {
    if (power_ && power)
      power_->during(*power, round);
    else
      round();
  }

  /// What a rank does by itself, in each round so often a second.
  std::vector<double> per_second(std::vector<Drawn>* power, const std::function<void()>& act) {
    return simulate::per_second(
        world_,
        {.count = rounds,
         .length = phase_ / rounds,
         .clock = regions::now,
         .run = [&](const std::function<void()>& round) { metered(power, round); }},
        act);
  }

  /// Without instructions for a 16-bit type, libtorch takes many seconds for one large product.
  bool multiplies_slowly(at::ScalarType type) {
    const at::Tensor small = torch::rand({256, 256}).to(type);
    at::mm(small, small);
    const base::Seconds start = regions::now();
    at::mm(small, small);
    constexpr double slow_seconds = 0.01;  // 3 GFLOP/s
    return world_.minimum((regions::now() - start).count()) > slow_seconds;
  }

  /// Matrices that are larger the more threads share the work.
  void multiply(const std::string& precision, at::ScalarType type) {
    phase("arithmetic in " + precision);
    const bool by_blas = type == at::kFloat || type == at::kDouble;
    const std::int64_t of_one_thread = !by_blas && multiplies_slowly(type) ? 256 : 1024;
    const std::int64_t size = of_one_thread * std::lround(std::ceil(std::sqrt(found_.threads)));
    const at::Tensor left = torch::rand({size, size}).to(type), right = left.t().contiguous();
    at::Tensor product = torch::empty({size, size}, type);
    std::vector<double> speed = per_second(type == at::kFloat ? &found_.busy : nullptr,
                                           [&] { at::mm_out(product, left, right); });
    for (double& rate : speed) rate *= 2 * std::pow(double(size), 3);
    found_.multiplied.push_back({precision, by_blas ? blas_ : onednn_, std::move(speed), size});
  }

  /// Arrays that are larger than caches, which grow with a machine's memory.
  void copy() {
    phase("memory");
    constexpr double part = 1. / 64, most = 4e9;  // of the memory; of a node
    const double bytes = std::min(part * found_.memory_bytes, most) / found_.ranks_per_node;
    const at::Tensor from = torch::ones({std::int64_t(bytes / sizeof(float))});
    at::Tensor to = from.clone();
    found_.array_bytes = double(from.nbytes());
    found_.copied_bytes_per_second =
        per_second(world_.size() == 1 ? &found_.talks : nullptr, [&] { to.copy_(from); });
    for (double& rate : found_.copied_bytes_per_second) rate *= 2 * found_.array_bytes;
  }

  void talk() {
    if (world_.size() == 1) return;
    phase("links");
    for (int round = 0; round < rounds; ++round)
      metered(&found_.talks, [&] {
        // All ranks are told the same times, and end together.
        for (base::Seconds spent{0}; spent < phase_ / rounds;) spent += links_->measure();
      });
  }

  comm::Communicator& world_;
  MeasuredMachine found_;
  std::vector<std::pair<std::string, at::ScalarType>> precisions_;
  std::string blas_, onednn_;  ///< what multiplies
  std::unique_ptr<simulate::LinkMeter> links_;
  std::optional<Power> power_;  ///< of the first rank alone
  base::Seconds phase_{0};
  base::Seconds left_{0};
};

void take_cores(comm::Communicator& world) {
  nn::use_threads(std::max(1, meter::usable_cores() / ranks_on_own_cores(world)));
  nn::keep_memory();
}

void check_ranks(comm::Communicator& world, const MachineWords& words) {
  const int on_a_node = world.size() / world.nodes().count();
  if (!words.ranks || *words.ranks == on_a_node) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("--ranks {}: {} ranks were started on each node already; leave "
                                "--ranks out",
                                *words.ranks, on_a_node));
}

int measure_as_rank(const MachineWords& words, const cli::OtherMeters& meters) {
  std::optional<MeasuredMachine> found;
  std::unique_ptr<terminal::OutputFile> file;
  const auto measure = [&](comm::Communicator& world) {
    together(world, [&] {
      check_ranks(world, words);
      if (world.rank() == 0 && !words.write.empty())
        file = std::make_unique<terminal::OutputFile>(words.write);
    });
    take_cores(world);
    MeasuredMachine measured = Measuring(world, words, meters).all();
    if (world.rank() == 0) found = std::move(measured);
  };
  const std::string_view transport = as_rank({}, measure, words.transport);
  if (!found) return launch::done;
  found->transport = transport;
  const DescribedMachine machine = described(*found);
  const bool only_file = words.write == terminal::standard_output_name;
  (only_file ? std::cerr : std::cout)
      << table(machine, terminal::look_of(STDOUT_FILENO)) << std::flush;
  if (!file) return launch::done;
  file->text() << hardware::written(machine.machine);
  file->end();
  if (!only_file)
    std::cout << "\nmachine file " << words.write << "; use it with `parajoule simulate EXPERIMENT "
              << base::shell_command({"--machine", words.write}) << "`\n";
  return launch::done;
}

}  // namespace

int measure_machine(const MachineWords& words, const cli::OtherMeters& meters) {
  const int cores = meter::usable_cores();
  const int ranks = words.ranks.value_or(std::min(cores, 2));
  if (ranks == 1 || launch::place_in(base::environment)) return measure_as_rank(words, meters);
  const std::string threads = fmt::format("{}", std::max(1, cores / ranks));
  const launch::LaunchFacts facts{
      .ranks = ranks,
      .ranks_on_node = ranks,
      .node_cores = cores,
      .environment = {{"OPENBLAS_NUM_THREADS", threads}, {"OMP_NUM_THREADS", threads}}};
  const launch::Result result = launch::run_starter(launch::starter(facts, words.again));
  std::cout << result.output;
  return result.exit.signal ? 128 + *result.exit.signal : result.exit.code;
}

}  // namespace parajoule::trainer
