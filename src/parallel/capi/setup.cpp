#include "parallel/capi/setup.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <numeric>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/methods/server/served.h"

namespace parajoule::capi {
namespace {

[[noreturn]] void refuse(const std::string& why) { throw base::Error(base::Fault::usage, why); }

base::Settings settings_of(const methods::Entry& method, const parajoule_setup& given) {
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

World::Place place_of(const parajoule_setup& given, const Setup& setup) {
  if (setup.servers > setup.trainers)
    refuse(
        fmt::format("{}.servers = {}: each runs in the process of another rank, and there are {}",
                    setup.method.name, setup.settings.whole("servers"), setup.trainers));
  World::Place place;
  place.rank = given.rank;
  for (int rank = 0; rank < setup.trainers + setup.servers; ++rank)
    place.node.push_back(given.node[setup.process_of(rank)]);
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

std::vector<methods::Role> parts_of(const Setup& setup) {
  const comm::Nodes nodes = setup.place.nodes();
  std::vector<methods::Role> parts;
  try {
    for (int rank = 0; rank < setup.trainers; ++rank)
      parts.push_back(setup.method.part(rank, int(nodes.node.size()), nodes, setup.settings));
  } catch (const base::Error& error) {
    if (setup.servers == 0) throw;
    refuse(fmt::format("{} (the program's {} and each server's thread count as ranks here)",
                       error.what(), setup.trainers));
  }
  return parts;
}

}  // namespace

Setup::Setup(const parajoule_setup& given)
    : method(methods::method(given.method)),
      settings(settings_of(method, given)),
      trainers(given.ranks),
      servers(method.parameter_servers(settings)),
      place(place_of(given, *this)),
      machine(given.machine, given.machine + given.ranks),
      shared(given.shared ? given.shared : ""),
      timeout(given.timeout),
      on_device(given.on_device != 0 && !answers()),
      knows_epochs(given.knows_epochs != 0),
      model(model_of(given)) {}

Setup Setup::of_server(int number) const {
  Setup setup = *this;
  setup.place.rank = trainers + number;
  return setup;
}

parajoule_traits Setup::traits() const {
  parajoule_traits traits{.answers = answers(),
                          .own_pace = answers() && settings.entries().contains("speeds"),
                          .counts_samples = method.counts_samples(settings),
                          .servers = servers,
                          .servers_update = method.servers_update,
                          .server = -1,
                          .fences = method.fences};
  for (int server = 0; server < servers; ++server)
    if (process_of(trainers + server) == place.rank) traits.server = server;
  return traits;
}

void check(const Setup& setup) {
  check_options(setup);
  const int ranks = setup.trainers;
  if (setup.traits().own_pace && !setup.settings.wholes("speeds").empty())
    refuse(
        fmt::format("{}.speeds: the program divides the samples; leave this option out, and "
                    "let each rank take as many steps as it can",
                    setup.method.name));
  const std::vector<methods::Role> parts = parts_of(setup);
  const auto refuse_if = [&](auto differs, std::string_view why) {
    const auto found = std::ranges::find_if(parts, differs);
    if (found != parts.end())
      refuse(fmt::format("{}: rank {} would {}", setup.method.name, found - parts.begin(), why));
  };
  refuse_if([](const methods::Role& part) { return !part.trains; },
            "train nothing and only serve the others, but all ranks run the same loop; choose "
            "another method");
  refuse_if([&](const methods::Role& part) { return std::abs(part.share * ranks - 1) > 1e-9; },
            "take another share of the samples than the others, but the program divides them "
            "equally; choose options with equal shares");
  methods::cut_between_layers(setup.model.layout, setup.servers);
  if (setup.method.check_optimizer) setup.method.check_optimizer(setup.model.momentum);
}

}  // namespace parajoule::capi
