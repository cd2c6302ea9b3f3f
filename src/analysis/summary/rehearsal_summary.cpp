#include "analysis/summary/rehearsal_summary.h"

#include <sstream>

#include "analysis/metrics/run_account.h"
#include "analysis/simulate/output.h"
#include "analysis/summary/energy_text.h"
#include "analysis/summary/summary.h"
#include "base/public_names.h"
#include "metering/store/reader.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

terminal::Table energies(const metrics::StretchAccount& whole) {
  terminal::Table table({{}, {.align = terminal::Table::Align::right}, {}});
  for (const energy::NodeAccount& node : whole.nodes)
    for (const energy::SourceAccount& source : node.sources)
      if (source.energy)
        table.add({source.description.device, terminal::watt_hours(*source.energy) + " Wh",
                   source.description.formula.value_or("")});
  return table;
}

}  // namespace

std::string rehearsal_summary(const store::Reader& record, std::string_view show_again,
                              terminal::Look look) {
  const metrics::RunAccount account = metrics::account_of(record);
  std::vector<std::string> notes;
  for (const store::Note& note : account.notes)
    if (note.text != store::word_for(account.summary.standing)) notes.push_back(note.text);
  store::Run run = record.run();
  const std::size_t words = run.command.find(' ', run.command.find(' ') + 1);
  run.command.replace(0, words, base::public_name(run.command.substr(0, words)));
  std::string why;
  std::istringstream lines(record.setting("rehearsal.why").value_or(""));
  for (std::string line; std::getline(lines, line);) why += indented(line);
  return head_text(run, "simulated: nothing was trained or measured", show_again, look) +
         section("simulated", simulate::details_text(record.rows<store::Setting>(), run.version),
                 look) +
         section("what bounds a step", why, look) +
         section("energy, simulated", energies(account.whole).text(look), look) +
         section("how far to trust it", lines_text(notes), look);
}

}  // namespace parajoule::summary
