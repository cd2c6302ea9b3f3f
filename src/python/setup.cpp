#include "python/setup.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::python {
namespace {

base::Settings settings_of(const strategy::Method& method, const parajoule_setup& given) {
  std::map<std::string, base::Value> values;
  for (int i = 0; i < given.options; ++i) {
    const std::string key = given.keys[i];
    const auto option = std::ranges::find(method.options, key, &base::Option::name);
    values[key] = option == method.options.end()
                      ? base::Value(std::string(given.values[i]))  // refused below, by its name
                      : base::parse(*option, method.name, given.values[i]);
  }
  return {method.name, method.options, values};
}

World::Place place_of(const parajoule_setup& given) {
  World::Place place;
  place.rank = given.rank;
  place.node.assign(given.node, given.node + given.ranks);
  place.ranks.resize(place.node.size());
  std::iota(place.ranks.begin(), place.ranks.end(), 0);
  return place;
}

Worker::Model model_of(const parajoule_setup& given) {
  Worker::Model model;
  model.element = base::Element(given.element);
  model.buffers = given.buffers;
  if (!std::isnan(given.momentum)) model.momentum = given.momentum;
  std::uint64_t begin = 0;
  for (int i = 0; i < given.parameters; ++i) {
    const std::uint64_t end = given.ends[i];
    model.layout.parameters.push_back({.name = given.names[i],
                                       .shape = {std::int64_t(end - begin)},
                                       .range = {begin, end},
                                       .backward = given.parameters - 1 - i});
    begin = end;
  }
  return model;
}

[[noreturn]] void refuse(const std::string& why) { throw base::Error(base::Fault::usage, why); }

/// Options speak for themselves: one about epochs has them in its name, encoded sums a codec.
void check_options(const Setup& setup) {
  for (const auto& [name, entry] : setup.settings.entries()) {
    const auto* const number = std::get_if<std::int64_t>(&entry.value);
    const bool matters = entry.given || (number && *number != 0);
    const std::string option =
        fmt::format("{}.{} = {}", setup.method.name, name, base::written(entry.value));
    if (name.find("epoch") != std::string::npos && matters && !setup.knows_epochs)
      refuse(option + ": the method must know the epochs; give Method steps_per_epoch and epochs");
    if (name == "codec" && base::written(entry.value) != "none")
      refuse(option +
             ": torch.distributed cannot say which messages have come, which encoded sums "
             "need; use codec = \"none\"");
    if (name == "adaptive" && base::written(entry.value) == "true" && setup.on_device)
      refuse(option +
             ": the program runs ahead of its GPU, so it cannot tell in how many steps a sum "
             "comes; use adaptive = false");
  }
}

}  // namespace

Setup::Setup(const parajoule_setup& given)
    : method(strategy::method(given.method)),
      settings(settings_of(method, given)),
      place(place_of(given)),
      shared(given.shared ? given.shared : ""),
      timeout(given.timeout),
      on_device(given.on_device != 0),
      knows_epochs(given.knows_epochs != 0),
      model(model_of(given)) {}

void check(const Setup& setup) {
  check_options(setup);
  const comm::Nodes nodes = setup.place.nodes();
  const int ranks = int(setup.place.ranks.size());
  std::vector<strategy::Part> parts;
  for (int rank = 0; rank < ranks; ++rank)
    parts.push_back(setup.method.part(rank, ranks, nodes, setup.settings));
  const auto refuse_if = [&](auto differs, std::string_view why) {
    const auto found = std::ranges::find_if(parts, differs);
    if (found != parts.end())
      refuse(fmt::format("{}: rank {} would {}", setup.method.name, found - parts.begin(), why));
  };
  refuse_if([](const strategy::Part& part) { return !part.trains; },
            "train nothing and only serve the others, but all ranks run the same loop; choose "
            "another method");
  refuse_if([&](const strategy::Part& part) { return std::abs(part.share * ranks - 1) > 1e-9; },
            "take another share of the samples than the others, but the program divides them "
            "equally; choose options with equal shares");
  if (setup.has_services() && (setup.on_device || (setup.shared.empty() && ranks > 1)))
    refuse(fmt::format(
        "{}: ranks answer each other while they compute, which needs shared memory; keep all "
        "ranks on one machine, the model on the CPU and shared_memory = True, or choose a method "
        "with a fixed schedule, such as dpsgd",
        setup.method.name));
  if (setup.method.check_optimizer) setup.method.check_optimizer(setup.model.momentum);
}

}  // namespace parajoule::python
