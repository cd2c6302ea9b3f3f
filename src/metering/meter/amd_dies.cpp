#include "metering/meter/amd_dies.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "metering/meter/amd_nodes.h"
#include "metering/meter/amd_visible.h"
#include "metering/meter/kernel_file.h"

namespace parajoule::meter {

using base::Watts;

namespace {

std::filesystem::path bus_folder(const Options& options, std::uint64_t address) {
  const std::string place = fmt::format("{:04x}:{:02x}:{:02x}.{:x}", address >> 32,
                                        (address >> 8) & 0xff, (address >> 3) & 0x1f, address & 7);
  return options.sys / "bus/pci/devices" / place;
}

/// The address of the board: without the number of a partition, which stands above that of the bus
/// or, from some drivers, in the place of a function that the board does not have (ROCm SMI,
/// rsmi_dev_pci_id_get).
std::uint64_t board_of(const Options& options, std::uint64_t address) {
  const std::uint64_t place = address & ~(std::uint64_t(0xf) << 28);
  const bool own = (place & 7) == 0 || std::filesystem::exists(bus_folder(options, place));
  return own ? place : place & ~std::uint64_t(7);
}

/// MI250 and MI250X, whose packages hold two dies that are GPUs of their own.
bool has_two_dies(const std::filesystem::path& board) {
  const std::string device = line_of(board / "device").value_or("");
  return device == "0x740c" || device == "0x7408";
}

Die die_at(const Options& options, const AmdLibrary& library, unsigned index) {
  Die die{.index = index, .address = library.pci_address(index)};
  const Answer limit = library.ask(index, AmdNumber::power_limit);
  if (const auto* watts = std::get_if<double>(&limit); watts && *watts > 0) {
    die.limit = *watts;
    die.most = Watts{3 * *watts};
  }
  if (!die.address) return die;
  const std::filesystem::path folder = bus_folder(options, board_of(options, *die.address));
  if (const auto id = line_of(folder / "unique_id")) die.name = "GPU-" + *id;
  if (const auto model = line_of(folder / "product_name"); model && !model->empty())
    die.model = *model;
  return die;
}

/// The GPUs that ROCm numbers, in its order: places in `dies`, and names. The driver tells them,
/// without those that a control group hides; else all there are.
struct Numbered {
  std::vector<std::size_t> places;
  std::vector<std::string> names;
};

Numbered numbered(const Options& options, const std::vector<Die>& dies) {
  Numbered gpus;
  for (const AmdNode& node : amd_nodes(options.sys).value_or(std::vector<AmdNode>())) {
    const auto die = std::ranges::find(dies, node.address, &Die::address);
    if (die == dies.end()) continue;
    gpus.places.push_back(std::size_t(die - dies.begin()));
    gpus.names.push_back(node.name);
  }
  if (!gpus.places.empty()) return gpus;
  for (std::size_t i = 0; i < dies.size(); ++i) {
    gpus.places.push_back(i);
    gpus.names.push_back(dies[i].name);
  }
  return gpus;
}

/// The variables of all ranks; of a list without any, nothing is hidden.
std::vector<GpuVariables> variables_of_ranks(const Options& options) {
  if (!options.gpu_variables) return {own_gpu_variables()};
  if (options.gpu_variables->empty()) return {GpuVariables{}};
  return *options.gpu_variables;
}

}  // namespace

std::vector<Die> all_dies(const Options& options, const AmdLibrary& library) {
  std::vector<Die> dies;
  std::map<std::uint64_t, unsigned> boards;  // and the first GPU on each
  std::optional<unsigned> half;              // a first die whose second is yet to come
  for (unsigned index = 0; index < library.count(); ++index) {
    Die die = die_at(options, library, index);
    const std::uint64_t board = die.address ? board_of(options, *die.address) : 0;
    if (die.address && !boards.try_emplace(board, index).second) {
      die.first = boards.at(board);
      die.is = dies[die.first].is = Die::Is::partition;
    } else if (die.address && has_two_dies(bus_folder(options, board))) {
      die.is = Die::Is::half;
      die.first = half.value_or(index);
      half = half ? std::nullopt : std::optional(index);
    }
    dies.push_back(std::move(die));
  }
  return dies;
}

std::set<std::size_t> dies_of_run(const Options& options, const std::vector<Die>& dies,
                                  Opened& opened) {
  const Numbered gpus = numbered(options, dies);
  std::set<std::size_t> used;
  std::set<std::string> remarks;
  for (const GpuVariables& rank : variables_of_ranks(options)) {
    const VisibleAmdGpus visible = visible_amd_gpus(rank, gpus.names);
    remarks.insert(visible.remarks.begin(), visible.remarks.end());
    for (const std::size_t place : visible.gpus) {
      used.insert(gpus.places[place]);
      used.insert(dies[gpus.places[place]].first);
    }
  }
  for (const std::string& remark : remarks)
    opened.unavailable.push_back({"AMD GPUs", remark, "`rocm-smi --showuniqueid` lists the GPUs",
                                  Unavailable::State::absent});
  return used;
}

}  // namespace parajoule::meter
