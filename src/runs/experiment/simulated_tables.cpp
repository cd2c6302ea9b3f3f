#include "runs/experiment/simulated_tables.h"

#include <algorithm>
#include <limits>
#include <vector>

namespace parajoule::experiment {
namespace {

std::vector<base::Option> simulation_options() {
  using enum base::Option::Kind;
  return {
      {"machine", word, "",
       "a machine's name or file; `train` then runs all ranks in one process, and simulates their "
       "time and energy"},
      {"profile", word, "",
       "a built-in model's name, or a profile's file: the model whose costs are simulated; empty: "
       "the experiment's model"},
      {"precision",
       word,
       "same",
       "number format of the simulated passes; same: the experiment's, else the profile's",
       {"same", "float32", "bfloat16", "float16"}},
      {"pass_seconds",
       number,
       "",
       "time of both passes of a local batch; left out: by the machine and the profile",
       {},
       1e-9,
       1e6},
      {"load_seconds",
       number,
       "",
       "time that a rank's loader takes for a batch; left out: by the machine, or none",
       {},
       1e-9,
       1e6},
      {"prefetch",
       whole,
       "2",
       "batches that a loader prepares in advance; 0: it loads within the step",
       {},
       0,
       64},
      {"samples",
       whole,
       "",
       "size of the training set, only for `simulate`; left out: that of the data set, if known",
       {},
       1,
       1e9},
      {"network_bytes_per_second",
       number,
       "",
       "bandwidth of a link between nodes; left out: the machine's",
       {},
       1,
       1e15},
      {"network_latency_seconds",
       number,
       "",
       "latency between nodes; left out: the machine's",
       {},
       0,
       1e3}};
}

std::vector<base::Option> with_sites(std::vector<base::Option> options) {
  using enum base::Option::Kind;
  options.push_back({"nodes_per_site",
                     whole,
                     "",
                     "nodes that share a link to other sites; left out: the machine's, or no sites",
                     {},
                     1,
                     1e6});
  options.push_back({"site_bytes_per_second",
                     number,
                     "",
                     "bandwidth between a whole site and the others; left out: the machine's",
                     {},
                     1,
                     1e15});
  options.push_back({"site_latency_seconds",
                     number,
                     "",
                     "latency between sites, one way; left out: the machine's",
                     {},
                     0,
                     1e3});
  return options;
}

}  // namespace

std::span<const Alternative> simulated_tables() {
  using enum base::Option::Kind;
  constexpr double any = std::numeric_limits<double>::infinity();
  static const base::Option factor{"factor", number, "1", "how many times slower it is",
                                   {},       1,      1e6};
  static const base::Option from{
      "from_seconds", number, "0", "simulated time at which it becomes slow", {}, 0};
  static const base::Option until{
      "until_seconds", number, "", "simulated time at which it recovers; left out: never", {}, 0};
  static const std::vector<base::Option> simulation = with_sites(simulation_options());
  static const std::vector<base::Option> devices{
      {"ranks", wholes, "[]", "the ranks whose devices are slow", {}, 0},
      {"rank", whole, "", "a single such rank", {}, 0},
      factor,
      from,
      until};
  static const std::vector<base::Option> random{
      {"probability", number, "0", "probability that a step of a rank is slow", {}, 0, 1},
      factor,
      {"seed", whole, "0", "seed of the random numbers", {}, 0, any}};
  static const std::vector<base::Option> link{
      {"nodes", wholes, "[]", "the nodes whose links to the network have less bandwidth", {}, 0},
      factor,
      from,
      until};
  static const std::vector<Alternative> tables{
      {"simulation", "The simulated cluster, and the model's costs on it", "", simulation},
      {"slow", "Slow devices", "", devices},
      {"slow.random", "Devices that are slow in some steps", "", random},
      {"slow.link", "Slow links", "", link}};
  return tables;
}

bool is_simulated_table(std::string_view name) {
  return std::ranges::contains(simulated_tables(), name, &Alternative::name);
}

}  // namespace parajoule::experiment
