#include "parallel/methods/gpus.h"

#include <algorithm>

#include <fmt/format.h>

namespace parajoule::methods {
namespace {

/// A choice with which the method needs no service, or else a similar method.
std::string without_services(const Entry& method) {
  for (const base::Option& option : method.own_options())
    for (const std::string_view choice : option.choices) {
      const base::Settings other(method.name, method.options,
                                 {{std::string(option.name), std::string(choice)}});
      if (!method.traits(other).services)
        return fmt::format("{}.{} = \"{}\"", method.name, option.name, choice);
    }
  return "method = \"dpsgd\"";
}

}  // namespace

std::string why_not_on_gpus(const Entry& method, const base::Settings& settings) {
  const auto line = [](std::string_view what, std::string_view why, std::string_view instead) {
    return fmt::format("{}: does not run on GPUs, because {}; use {}, or device = \"cpu\"", what,
                       why, instead);
  };
  const Traits traits = method.traits(settings);
  if (traits.serving == Serving::sums)
    return line(method.name, "its ranks that only add gradients would leave their GPUs idle",
                "method = \"synchronous\"");
  if (traits.serving != Serving::none)
    return line(method.name, "a server receives from any rank, and NCCL only from a given one",
                R"(method = "synchronous" or "local_sgd")");
  if (traits.services)
    return line(method.name,
                "its ranks answer each other at any time, and NCCL needs a fixed order",
                without_services(method));
  for (const Need& need : traits.needs) {
    if (need.kind != Need::Kind::polling && need.kind != Need::Kind::clock) continue;
    const base::Option& option =
        *std::ranges::find(method.options, need.option, &base::Option::name);
    const std::string key = fmt::format("{}.{} = ", method.name, need.option);
    return line(key + base::written(settings.entries().find(need.option)->second.value),
                need.kind == Need::Kind::polling
                    ? "NCCL cannot say which messages have arrived"
                    : "the host runs ahead of its GPU and cannot tell in which step a sum arrives",
                fmt::format("{0}{1}{2}{1}", key,
                            option.kind == base::Option::Kind::word ? "\"" : "", option.fallback));
  }
  return {};
}

}  // namespace parajoule::methods
