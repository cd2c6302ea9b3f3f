// The stages of each pipeline, and its bubble.

#include <algorithm>

#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

std::vector<Cell> stage_row(const RunRanks& run, std::size_t number) {
  const run::Stage& stage = run.stages.stages[number];
  const auto energy = [&](base::Joules joules) {
    return stage.metered ? cell_of(joules.value / 3600) : Cell{"-"};
  };
  return {{run.run.text()},
          {std::to_string(number)},
          {stage.blocks},
          {stage.ranks},
          cell_of(stage.forward.count()),
          cell_of(stage.backward.count()),
          cell_of(stage.bubble.count()),
          stage.peak_bytes ? cell_of(*stage.peak_bytes / 1e6) : Cell{"-"},
          energy(stage.energy),
          energy(stage.bubble_energy),
          {stage.metered ? run.stages.label : "-"}};
}

}  // namespace

void add_stages(const Request& request, Page& page) {
  constexpr std::size_t most_rows = 48;
  Table table{.id = "stages",
              .title = "Time, memory and energy of each stage",
              .columns = {{.heading = "run", .csv = "run", .once = true},
                          {"stage", "stage"},
                          {"blocks", "blocks"},
                          {"ranks", "ranks"},
                          {"forward, s", "forward_seconds"},
                          {"backward, s", "backward_seconds"},
                          {"bubble, s", "bubble_seconds"},
                          {"peak memory, MB", "peak_memory_megabytes"},
                          {"Wh", "wh"},
                          {"bubble, Wh", "bubble_wh"},
                          {.heading = "energy", .csv = "label", .once = true}}};
  for (const RunRanks& run : request.ranks) {
    for (std::size_t stage = 0; stage < run.stages.stages.size(); ++stage)
      table.rows.push_back(stage_row(run, stage));
    for (const std::string& note : run.stages.notes)
      if (!std::ranges::contains(table.notes, note)) table.notes.push_back(note);
  }
  if (table.rows.empty()) return;
  Section section{.id = "stages", .title = "What did each stage take?"};
  if (request.ranks.size() == 1 && !request.ranks.front().stages.bubble.empty())
    section.say(request.ranks.front().stages.bubble);
  table.aside = table.rows.size() > most_rows;
  if (table.aside) section.say("The stages are listed in tables/stages.csv.");
  section.parts.emplace_back(std::move(table));
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report
