#include "analysis/run/job.h"

#include "analysis/run/earlier_records.h"
#include "analysis/run/run.h"

namespace parajoule::run {

void Job::prepend(const Job& earlier) {
  attempts.insert(attempts.begin(), earlier.attempts.begin(), earlier.attempts.end());
  records += earlier.records;
  totals += earlier.totals;
  missing = earlier.missing;
}

Job earlier_attempts(const store::Reader& record) {
  Job job;
  const auto missing = visit_earlier_records(
      record, [&](const store::Reader& earlier) { job.prepend(load_run(earlier).job); });
  job.missing = missing;
  // A run on another machine has ended, since it was continued.
  for (Attempt& attempt : job.attempts)
    if (attempt.standing == store::Standing::unknown) attempt.standing = store::Standing::killed;
  return job;
}

Run load_job(const store::Reader& record) {
  const Job earlier = earlier_attempts(record);
  Run run = load_run(record);
  run.job.prepend(earlier);
  return run;
}

}  // namespace parajoule::run
