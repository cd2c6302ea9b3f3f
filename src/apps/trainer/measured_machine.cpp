#include "apps/trainer/measured_machine.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <string_view>

#include <fmt/format.h>

#include "analysis/predict/simulate/rounds.h"
#include "base/error.h"
#include "runs/terminal/numbers.h"

namespace parajoule::trainer {
namespace {

using Row = DescribedMachine::Row;
using Told = std::optional<DrawnPower> Drawn::*;

void add(std::optional<DrawnPower>& sum, const energy::SourceAccount& source) {
  if (!source.mean_power) return;
  if (!sum) sum.emplace();
  sum->watts += *source.mean_power;
  sum->devices += (sum->devices.empty() ? "" : ", ") + source.description.device;
}

/// Of more digits a measurement tells nothing.
double four_digits(double value) {
  return std::strtod(fmt::format("{:.4g}", value).c_str(), nullptr);
}

std::string amount(double value, std::string_view unit) {
  if (value == 0) return fmt::format("0 {}", unit);
  const terminal::Prefix prefix = terminal::prefix_of(value);
  return fmt::format("{:.4g} {}{}", value / prefix.factor, prefix.sign, unit);
}

std::string amount(const virtual_time::Link& link) {
  std::string text = amount(link.latency.count(), "s");
  if (link.bytes_per_second) text += ", " + amount(*link.bytes_per_second, "B/s");
  return text;
}

std::string spread(const std::vector<double>& rounds) {
  const double middle = simulate::median(rounds);
  const auto off = [&](double value) { return middle > 0 ? 100 * (value / middle - 1) : 0; };
  return fmt::format("median of {} rounds, {:+.1f} to {:+.1f} %", rounds.size(),
                     off(std::ranges::min(rounds)), off(std::ranges::max(rounds)));
}

std::string counted(int number, std::string_view what) {
  return fmt::format("{} {}{}", number, what, number == 1 ? "" : "s");
}

std::vector<double> watts(const std::vector<Drawn>& rounds, Told told) {
  std::vector<double> all;
  for (const Drawn& round : rounds)
    if (const auto drawn = round.*told) all.push_back(drawn->watts.value);
  return all;
}

/// Fills in one table of the file after the other.
class Description {
 public:
  explicit Description(const MeasuredMachine& found) : found_(found) {
    machine_.name = found.name;
    machine_.device_kind = "cpu";
    machine_.devices = found.ranks_per_node;
    machine_.cores = found.cores;
  }

  DescribedMachine all() {
    speed();
    power();
    links();
    machine_.source =
        fmt::format("Measured by parajoule " PARAJOULE_VERSION
                    " on {} of {} with {}, {} per node with {} "
                    "each.",
                    counted(found_.nodes, "node"), counted(found_.cores, "core"), found_.processor,
                    counted(found_.ranks_per_node, "rank"), counted(found_.threads, "thread"));
    for (const Row& row : rows_)
      machine_.source += fmt::format("\n{}: {}; {}", row.key, row.origin, row.how);
    return {std::move(machine_), std::move(rows_)};
  }

 private:
  /// A number of which each device has its part.
  double of_device(double value) const { return four_digits(value / found_.ranks_per_node); }

  void speed() {
    for (const Multiplied& one : found_.multiplied) {
      const double rate = four_digits(simulate::median(one.flops_per_second));
      machine_.flops_per_second[one.precision] = rate;
      rows_.push_back({"flops_per_second." + one.precision, amount(rate, "FLOP/s"), "measured",
                       fmt::format("{}; all ranks multiply {} x {} matrices with {}",
                                   spread(one.flops_per_second), one.rows, one.rows, one.library)});
    }
    const double rate = four_digits(simulate::median(found_.copied_bytes_per_second));
    machine_.device.memory_bytes_per_second = rate;
    rows_.push_back(
        {"memory_bytes_per_second", amount(rate, "B/s"), "measured",
         fmt::format("{}; bytes read and written while all ranks copy arrays of {}",
                     spread(found_.copied_bytes_per_second), amount(found_.array_bytes, "B"))});
    machine_.memory_bytes = of_device(found_.memory_bytes);
    rows_.push_back({"memory_bytes", amount(machine_.memory_bytes, "B"), "as the system says",
                     "the memory of a node, divided among its ranks"});
  }

  /// What tells the power in all phases: meters of the parts before one of the node, and these
  /// before the model.
  Told meter() const {
    for (const Told told : {&Drawn::parts, &Drawn::node, &Drawn::modelled}) {
      const auto tells = [&](const auto* phase) { return !watts(*phase, told).empty(); };
      if (std::ranges::all_of(std::array{&found_.idle, &found_.busy, &found_.talks}, tells))
        return told;
    }
    throw base::Error(base::Fault::environment,
                      "neither a meter nor the model has told the power of this machine; measure "
                      "for longer with --seconds, and see `parajoule sensors`");
  }

  void power() {
    const Told told = meter();
    virtual_time::Device& device = machine_.device;
    const auto of = [&](const std::vector<Drawn>& phase) {
      return base::Watts{of_device(simulate::median(watts(phase, told)))};
    };
    device.compute = of(found_.busy);
    device.communicate = of(found_.talks);
    const base::Watts idle = of(found_.idle);
    device.idle = std::min({idle, device.compute, device.communicate});
    const std::string_view disturbed =
        idle > device.idle ? "; more was drawn while the ranks slept, so other programs were "
                             "running: measure again without them"
                           : "";
    add_power("idle_watts", device.idle, found_.idle, told, "while the ranks sleep", disturbed);
    add_power("compute_watts", device.compute, found_.busy, told,
              "while they multiply float32 matrices", "");
    add_power("communicate_watts", device.communicate, found_.talks, told,
              found_.links.ranks > 1 ? "while they exchange data" : "while the rank copies memory",
              "");
    host(told);
  }

  void add_power(std::string key, base::Watts power, const std::vector<Drawn>& phase, Told told,
                 std::string_view when, std::string_view remark) {
    const auto first = std::ranges::find_if(phase, [&](const Drawn& d) { return bool(d.*told); });
    rows_.push_back(
        {std::move(key), amount(power.value, "W"),
         told == &Drawn::modelled ? "modelled" : "measured",
         fmt::format("{}; {} of a node, divided among its ranks, {}{}", spread(watts(phase, told)),
                     // NOLINTNEXTLINE(bugprone-unchecked-optional-access): it was found by that
                     (*first.*told)->devices, when, remark)});
  }

  /// The rest of a node is what its own meter has over those of its processors and memory.
  void host(Told told) {
    std::vector<double> rest;
    for (const Drawn& round : found_.busy)
      if (round.parts && round.node)
        rest.push_back(std::max(0.0, (round.node->watts - round.parts->watts).value));
    if (told == &Drawn::node) {
      machine_.host = base::Watts{0};
      rows_.push_back(
          {"host_watts", "0 W", "measured", "the power of the devices is that of whole nodes"});
    } else if (told == &Drawn::parts && !rest.empty()) {
      machine_.host = base::Watts{four_digits(simulate::median(rest))};
      rows_.push_back({"host_watts", amount(machine_.host->value, "W"), "measured",
                       fmt::format("{}; a node without its processors and memory, while the ranks "
                                   "multiply matrices",
                                   spread(rest))});
    } else {
      rows_.push_back({"host_watts", "", "not measured",
                       "no meter has told the power of a whole node; simulations leave it out"});
    }
  }

  void links() {
    const simulate::Links links = simulate::fitted(found_.links);
    if (links.node)
      add_link("link.node", machine_.node, *links.node, found_.links.near,
               found_.links.ranks_per_node, links);
    else
      rows_.push_back({"link.node", "", "not measured",
                       "a node had one rank: start more of them with --ranks"});
    if (found_.network) {
      machine_.network = found_.network;
      rows_.push_back({"link.network", amount(*found_.network), "stated", "by --network"});
    } else if (links.network) {
      add_link("link.network", machine_.network, *links.network, found_.links.far,
               found_.links.ranks, links);
      rows_.back().origin += " over " + found_.transport;
    } else {
      rows_.push_back({"link.network", "", "not measured",
                       "all ranks were on one node: start `parajoule calibrate` on "
                       "two nodes, or state it with --network GB/S,SECONDS"});
    }
  }

  void add_link(std::string key, std::optional<virtual_time::Link>& place, virtual_time::Link link,
                const std::vector<simulate::Transfer>& transfers, int ranks,
                const simulate::Links& links) {
    std::vector<double> off;
    std::size_t largest = 0;
    for (const simulate::Transfer& one : transfers) {
      const base::Seconds virtually =
          simulate::simulated(one, ranks, found_.links.ranks_per_node, links);
      off.push_back(100 * std::abs(virtually.count() / simulate::median(one.seconds) - 1));
      largest = std::max(largest, one.count);
    }
    link.latency = base::Seconds(four_digits(link.latency.count()));
    if (link.bytes_per_second) link.bytes_per_second = four_digits(*link.bytes_per_second);
    place = link;
    rows_.push_back(
        {std::move(key), amount(link), "measured",
         fmt::format("fitted to {} sums and messages of up to {} among {} ranks, medians of {} "
                     "rounds; it is off by {:.1f} % in the median and {:.1f} % at most",
                     transfers.size(), amount(4 * double(largest), "B"), ranks,
                     transfers.front().seconds.size(), simulate::median(off),
                     std::ranges::max(off))});
  }

  const MeasuredMachine& found_;
  hardware::Machine machine_;
  std::vector<Row> rows_;
};

}  // namespace

Drawn drawn(const energy::NodeAccount& account) {
  Drawn drawn;
  for (const energy::SourceAccount& source : account.sources) {
    const std::string& kind = source.description.device_kind;
    if (!source.counts || (kind != "cpu" && kind != "memory")) continue;
    add(source.description.label == energy::Label::measured ? drawn.parts : drawn.modelled, source);
  }
  for (const energy::Whole& whole : account.wholes) {
    const energy::SourceAccount& source = account.sources[whole.source];
    if (source.description.device_kind != "module" && !drawn.node) add(drawn.node, source);
  }
  return drawn;
}

DescribedMachine described(const MeasuredMachine& measured) { return Description(measured).all(); }

std::string table(const DescribedMachine& described, terminal::Look look) {
  constexpr std::size_t most_columns = 100;
  terminal::Table table({{}, {.align = terminal::Table::Align::right}, {}});
  std::string remarks;
  for (const Row& row : described.rows) {
    table.add({row.key, row.number.empty() ? "-" : row.number, row.origin});
    if (row.number.empty())
      remarks += terminal::set_in(fmt::format("{}: {}; {}", row.key, row.origin, row.how), 2,
                                  most_columns);
  }
  return table.text(look) + (remarks.empty() ? "" : "\n" + remarks);
}

}  // namespace parajoule::trainer
