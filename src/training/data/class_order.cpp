#include "training/data/class_order.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <optional>
#include <tuple>

#include <fmt/format.h>

#include "base/parse.h"
#include "base/text.h"

namespace parajoule::data {
namespace {

using Outputs = std::vector<std::size_t>;

/// The key of timm.utils.natural_key: each run of letters, and the number after it as its length
/// without leading zeros and its digits.
std::vector<std::tuple<std::string, std::size_t, std::string>> natural_key(
    const std::string& name) {
  constexpr const char* digits = "0123456789";
  std::vector<std::tuple<std::string, std::size_t, std::string>> key;
  for (std::size_t at = 0; at < name.size();) {
    const std::size_t begin = std::min(name.find_first_of(digits, at), name.size());
    const std::size_t end = std::min(name.find_first_not_of(digits, begin), name.size());
    std::string number = name.substr(begin, end - begin);
    while (number.size() > 1 && number.front() == '0') number.erase(0, 1);
    key.emplace_back(base::lower_case(name.substr(at, begin - at)), number.size(), number);
    at = end;
  }
  return key;
}

Outputs natural_outputs(const std::vector<std::string>& names) {
  std::multimap<decltype(natural_key("")), std::size_t> sorted;
  for (const std::string& name : names) sorted.emplace(natural_key(name), sorted.size());
  Outputs outputs(names.size());
  for (std::size_t output = 0; const auto& [key, place] : sorted) outputs[place] = output++;
  return outputs;
}

std::optional<Outputs> outputs_by_name(const std::vector<std::string>& model,
                                       const std::vector<std::string>& data) {
  std::map<std::string, std::size_t> named;
  for (std::size_t i = 0; i < data.size(); ++i)
    named[model.empty() ? std::to_string(i) : model[i]] = i;
  Outputs outputs;
  for (const std::string& name : data) {
    const auto found = named.find(name);
    if (found == named.end()) return {};
    outputs.push_back(found->second);
  }
  return outputs;
}

}  // namespace

ClassOrder class_order(const std::vector<std::string>& model, FolderOrder library,
                       const std::vector<std::string>& data) {
  const std::optional<Outputs> by_name = outputs_by_name(model, data);
  if (by_name && !model.empty()) return {*by_name};
  Outputs as_listed(data.size());
  std::iota(as_listed.begin(), as_listed.end(), 0);
  // Classes that are not sorted are no folders: their data set has numbered them.
  const Outputs natural = std::ranges::is_sorted(data) ? natural_outputs(data) : as_listed;
  const bool is_natural = library == FolderOrder::natural;
  ClassOrder order{by_name.value_or(is_natural ? natural : as_listed)};
  const auto doubtful =
      std::size_t(std::ranges::mismatch(natural, as_listed).in1 - natural.begin());
  if (doubtful < data.size())
    order.warning = fmt::format(
        "the model does not name these classes, so they are taken in {}, and \"{}\" is its class "
        "{}; if it was trained in another order, list the folders as label_names in its "
        "config.json",
        by_name      ? "the order of their numbers"
        : is_natural ? "timm's order"
                     : "torchvision's order",
        base::shown(data[doubtful]), order.outputs[doubtful]);
  return order;
}

}  // namespace parajoule::data
