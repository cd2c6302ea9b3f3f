#include "runs/experiment/top_settings.h"

#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/methods/catalog.h"

namespace parajoule::experiment {

bool left_out(const base::Option& option) {
  return option.fallback.empty() && option.kind != base::Option::Kind::word;
}

base::Settings top_settings(const Collected& collected, const Vocabulary& vocabulary) {
  const auto given = collected.values("");
  std::vector<base::Option> options = vocabulary.top();
  std::erase_if(options, [&](const base::Option& option) {
    return left_out(option) && !given.contains(std::string(option.name));
  });
  return base::Settings("", options, given);
}

std::optional<std::int64_t> whole_if_given(const base::Settings& top, std::string_view key) {
  const auto entry = top.entries().find(key);
  if (entry == top.entries().end()) return {};
  return std::get<std::int64_t>(entry->second.value);
}

BatchSizes batch_sizes(const Collected& collected, const base::Settings& top,
                       std::int64_t training) {
  const methods::Entry& method = methods::method(collected.chosen("strategy"));
  const auto global = collected.table("").find("global_batch_size");
  try {
    return resolve_batches({.local = whole_if_given(top, "local_batch_size"),
                            .global = whole_if_given(top, "global_batch_size"),
                            .any_size = method.traits(method.defaults()).stages},
                           training);
  } catch (const base::Error& error) {
    throw base::Error(base::Fault::usage,
                      fmt::format("{}: {}", global->second.place, error.what()));
  }
}

}  // namespace parajoule::experiment
