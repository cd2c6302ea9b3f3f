// How stale were the gradients? Of methods whose ranks do not wait for each other.

#include <algorithm>

#include <fmt/format.h>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

/// More are in the CSV alone.
constexpr std::size_t most_rows = 32;

Table table_of(const Request& request) {
  constexpr double half_unit = 0.005;
  Table table{.id = "staleness",
              .title = "Staleness of each rank",
              .columns = {{"run", "run"},
                          {"rank", "rank"},
                          {"mean staleness", "staleness_mean"},
                          {"highest staleness", "staleness_max"},
                          {"most steps ahead", "lead_max"},
                          {"dropped gradients", "dropped"}}};
  const auto names = names_by_run(request);
  for (const RunStaleness& run : request.staleness)
    for (const run::RankStaleness& rank : run.ranks)
      table.rows.push_back({{name_in(names, run.run)},
                            cell_of(std::optional<double>(rank.rank)),
                            rank.mean ? cell_of(*rank.mean, half_unit) : Cell{"-"},
                            cell_of(rank.most),
                            cell_of(rank.lead),
                            cell_of(rank.dropped)});
  table.notes = {
      "Staleness is the number of server updates or averages that changed the weights while a "
      "gradient was computed. Of repeated runs, the first is shown."};
  table.aside = table.rows.size() > most_rows;
  return table;
}

}  // namespace

void add_staleness(const Request& request, Page& page) {
  if (request.staleness.empty()) return;
  const auto stalest_in = [](const RunStaleness& run) {
    return *std::ranges::max_element(run.ranks, {}, &run::RankStaleness::mean);
  };
  const RunStaleness& run = *std::ranges::max_element(
      request.staleness, {}, [&](const RunStaleness& each) { return stalest_in(each).mean; });
  const run::RankStaleness rank = stalest_in(run);
  Section section{.id = "staleness", .title = "How stale were the gradients?"};
  section.say(rank.mean.value_or(0) == 0
                  ? "No gradient was stale."
                  : fmt::format("Rank {} of {} had the highest mean staleness: {:.2f}, and at "
                                "most {:.0f}.",
                                rank.rank, name_in(names_by_run(request), run.run), *rank.mean,
                                rank.most.value_or(0)));
  Table table = table_of(request);
  if (table.aside) section.say("The staleness of each rank is in staleness.csv.");
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
