// Predicts the steps of many runs with other constants than the installed ones, for the fit in
// published_fit.py. Each line of the input is JSON, and is answered by one line.
//
//   {"config": TEXT, "gpu": NAME, "network": TEXT, "set": ["KEY=VALUE", ...]}
//       adds a run. The answer is its GPU's family, or null if the run is refused.
//   {"constants": {"NAME": VALUE, "NAME:FAMILY": VALUE, ...}}
//       gets the seconds of all runs, and the logarithms of their intervals' factors.

#include <algorithm>
#include <cmath>
#include <iostream>
#include <map>

#include "analysis/hardware/gpu_families.h"
#include "analysis/hardware/gpu_table.h"
#include "analysis/predict/llm/request.h"
#include "base/error.h"
#include "base/json.h"

namespace parajoule::llm {
namespace {

using Json = nlohmann::json;
using hardware::Kernels;

struct Run {
  Question question;
  Layout layout;
  hardware::Machine machine;
  std::string family;
};

Run run_of(const Json& json) {
  const Given given = given_in(json.at("set").get<std::vector<std::string>>());
  const Model model = model_in(json.at("config").get<std::string>(), "config.json");
  const Training training = training_of(model, given);
  const Request request{
      .model = "", .machine = json.at("gpu"), .network = json.at("network").get<std::string>()};
  const auto gpu = hardware::find_gpu(request.machine);
  if (!gpu) throw base::Error(base::Fault::input, "unknown GPU");
  const hardware::Machine machine = machine_of(request, training.ranks);
  Run run{{model, training, Cluster(machine, training)},
          layout_of(model, training, given),
          machine,
          std::string(gpu->family)};
  predict(run.question, run.layout);  // It refuses types that the GPU lacks.
  return run;
}

double& constant_named(const std::string& name, Kernels& kernels, Tuning& tuning) {
  static const std::map<std::string, double Kernels::*> of_machine{
      {"attention_share", &Kernels::attention_share},
      {"flash1_share", &Kernels::flash1_share},
      {"cudnn_speedup", &Kernels::cudnn_speedup},
      {"memory_share", &Kernels::memory_share},
      {"eager_factor", &Kernels::eager_factor},
      {"launch_seconds", &Kernels::launch_seconds},
      {"collective_launch_seconds", &Kernels::collective_launch_seconds},
      {"node_share", &Kernels::node_share},
      {"network_share", &Kernels::network_share},
      {"overlap_cost", &Kernels::overlap_cost},
      {"error", &Kernels::error}};
  static const std::map<std::string, double Tuning::*> of_software{
      {"tuned_product_loss", &Tuning::tuned_product_loss},
      {"tuned_network_loss", &Tuning::tuned_network_loss},
      {"fp8_share", &Tuning::fp8_share},
      {"fp4_share", &Tuning::fp4_share},
      {"fine_scaling_share", &Tuning::fine_scaling_share},
      {"cast_bytes", &Tuning::cast_bytes},
      {"fused_cast_bytes", &Tuning::fused_cast_bytes},
      {"dequantise_bytes", &Tuning::dequantise_bytes},
      {"grouped_share", &Tuning::grouped_share},
      {"routing_elements", &Tuning::routing_elements},
      {"alltoall_share", &Tuning::alltoall_share},
      {"tensor_overlap_cost", &Tuning::tensor_overlap_cost},
      {"expert_overlap_cost", &Tuning::expert_overlap_cost},
      {"adapter_operators", &Tuning::adapter_operators},
      {"dequantise_operators", &Tuning::dequantise_operators},
      {"routing_operators", &Tuning::routing_operators},
      {"graph_launch_share", &Tuning::graph_launch_share},
      {"host_update_bytes_per_second", &Tuning::host_update_bytes_per_second},
      {"expert_error_factor", &Tuning::expert_error_factor}};
  return of_machine.contains(name) ? kernels.*of_machine.at(name) : tuning.*of_software.at(name);
}

Cluster cluster_with(const Run& run, const std::map<std::string, double>& constants) {
  hardware::Machine machine = run.machine;
  Kernels kernels = machine.kernels.value_or(Kernels());
  kernels.checked = true;  // No interval gets the allowance for a GPU that was not compared.
  const auto family =
      *std::ranges::find(hardware::gpu_families, run.family, &hardware::GpuFamily::name);
  Tuning tuning;
  for (const auto& [key, value] : constants) {
    const std::string name = key.substr(0, key.find(':'));
    if (name != key && key.substr(name.size() + 1) != run.family) continue;
    if (name == "product_share")
      machine.flops_per_second.at(run.question.training.precision) *= value / family.product_share;
    else if (machine.assumed_link != "PCIe" || (name != "node_share" && name != "network_share"))
      constant_named(name, kernels, tuning) = value;
  }
  machine.kernels = kernels;
  return {std::move(machine), run.question.training, tuning};
}

Json answer_to(const Json& line, std::vector<Run>& runs) {
  if (!line.contains("constants")) {
    try {
      return runs.emplace_back(run_of(line)).family;
    } catch (const base::Error&) {
      return nullptr;
    }
  }
  const auto constants = line.at("constants").get<std::map<std::string, double>>();
  std::vector<double> seconds, widths;
  for (Run& run : runs) {
    run.question.cluster = cluster_with(run, constants);
    const Estimate estimate = predict(run.question, run.layout).seconds;
    seconds.push_back(estimate.value);
    widths.push_back(std::log(estimate.factor));
  }
  return {{"seconds", seconds}, {"widths", widths}};
}

}  // namespace
}  // namespace parajoule::llm

int main() try {
  using namespace parajoule;
  std::vector<llm::Run> runs;
  for (std::string line; std::getline(std::cin, line);)
    std::cout << base::json_text(llm::answer_to(base::parse_json_or_throw(line), runs)) << '\n'
              << std::flush;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
