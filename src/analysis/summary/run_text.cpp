#include "analysis/summary/run_text.h"

#include <algorithm>

#include "analysis/metrics/run_account.h"
#include "analysis/summary/beside.h"
#include "analysis/summary/measure_parts.h"
#include "analysis/summary/measure_text.h"
#include "analysis/summary/rehearsal_summary.h"
#include "analysis/summary/summary.h"
#include "analysis/summary/told.h"
#include "analysis/summary/whole_training.h"
#include "metering/measure/account.h"
#include "metering/store/folder.h"
#include "metering/store/reader.h"

namespace parajoule::summary {

std::string run_text(const std::filesystem::path& file, terminal::Look look, std::size_t columns) {
  const store::Reader record(file);
  const std::string again = show_command(file, record.run().id, store::records_folder(""));
  if (record.run().kind == store::Kind::measure) {
    const measure::Account account = measure::account_of(record);
    return measure_text(account,
                        {conversions_in(account), again, look, std::min(columns, most_columns)});
  }
  if (record.run().kind == store::Kind::rehearsal) return rehearsal_summary(record, again, look);
  const metrics::RunAccount account = metrics::account_of(record);
  return summary_text(account, again, look) +
         section("energy by both definitions", beside_text(record, account, look), look) +
         section("whole training", whole_training_text(whole_training(record), look), look) +
         section("trained weights", lines_text(checkpoint_of(record)), look);
}

}  // namespace parajoule::summary
