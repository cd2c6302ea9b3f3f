#include "training/train/staleness.h"

#include <cstddef>
#include <span>

#include <fmt/format.h>

namespace parajoule::train {

std::vector<std::pair<std::string, std::string>> staleness_settings(
    comm::Communicator& group, const std::vector<methods::Staleness>& own) {
  enum Column : std::size_t { mean, most, lead, width };
  constexpr double unknown = -1;
  std::vector<double> table(std::size_t(group.size()) * width, unknown);
  const auto row_of = [&](int rank) {
    return std::span(table).subspan(std::size_t(rank) * width, width);
  };
  for (const methods::Staleness& of : own) {
    if (of.gradients == 0) continue;
    const std::span<double> row = row_of(of.rank);
    row[mean] = double(of.sum) / double(of.gradients);
    row[most] = double(of.most);
    if (of.lead) row[lead] = double(*of.lead);
  }
  // Each of several servers counts for itself.
  group.maximum(base::Vector(std::span(table)));
  std::vector<std::pair<std::string, std::string>> settings;
  for (int rank = 0; rank < group.size(); ++rank)
    for (const auto& [column, name] : {std::pair{mean, "mean"}, {most, "max"}, {lead, "lead"}})
      if (const double value = row_of(rank)[column]; value != unknown)
        settings.emplace_back(fmt::format("staleness.{}.{}", rank, name),
                              fmt::format("{:.6g}", value));
  return settings;
}

}  // namespace parajoule::train
