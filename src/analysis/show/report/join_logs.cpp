#include "analysis/show/report/join_logs.h"

#include <cctype>
#include <set>

#include "metering/store/file_name.h"

namespace parajoule::report {
namespace {

constexpr double slack = 60;   // seconds: clocks differ, and Slurm begins before the script
constexpr double most = 0.8;   // of the job's time that a log of it has
constexpr double above = 1.1;  // sensors of parts may show more than the node's meter

/// Whether a name has this number, as `gpu-8812345.csv` has, and not as a part of a longer one.
bool has_number(std::string_view name, std::string_view number) {
  const auto digit = [&](std::size_t at) {
    return at < name.size() && std::isdigit(static_cast<unsigned char>(name[at])) != 0;
  };
  for (std::size_t at = name.find(number); at != name.npos; at = name.find(number, at + 1))
    if ((at == 0 || !digit(at - 1)) && !digit(at + number.size())) return true;
  return false;
}

bool is_named_after(const Log& log, const Log& job) {
  constexpr std::size_t fewest = 4;  // digits: epoch-12 is no job
  if (job.job.empty()) return false;
  return log.job == job.job || (job.job.size() >= fewest && has_number(log.name, job.job));
}

bool lies_within(const Log& log, const Log& job) {
  return log.begin > 0 && job.begin > 0 && log.begin >= job.begin - slack &&
         log.end <= job.end + slack && log.end - log.begin >= most * (job.end - job.begin);
}

/// A job with the logs that can only be its own.
struct Job {
  const Log* log;
  Point* row;  ///< null: it failed, and is in no row
  std::vector<Point*> parts = {};
  Point* ours = nullptr;  ///< the only run in it that we metered
};

double energy_of(const Point& point) { return point.energy_kwh ? point.energy_kwh->mean : 0; }

bool has_room(const Job& job, const Point& part) {
  if (!job.row) return true;
  int devices = part.devices;
  double energy = energy_of(part);
  for (const Point* other : job.parts) {
    devices += other->devices;
    energy += energy_of(*other);
  }
  return (job.row->devices == 0 || devices <= job.row->devices) &&
         energy <= above * energy_of(*job.row);
}

/// The jobs that a log can be of.
std::vector<Job*> jobs_for(const Log& log, const Point& part, std::vector<Job>& jobs) {
  std::vector<Job*> found, named;
  for (Job& job : jobs) {
    if (!lies_within(log, *job.log) || !has_room(job, part)) continue;
    found.push_back(&job);
    if (is_named_after(log, *job.log)) named.push_back(&job);
  }
  return named.empty() ? found : named;
}

/// The runs of rows that have become a part of another.
void put_together(Job& job, std::set<std::string>& joined) {
  if (!job.row) return;
  Point& row = *job.row;
  if (job.ours && job.parts.empty()) {
    if (!job.ours->whole_kwh) job.ours->whole_kwh = row.energy_kwh;
    job.ours->behind.insert(job.ours->behind.end(), row.behind.begin(), row.behind.end());
    job.ours->ids.insert(job.ours->ids.end(), row.ids.begin(), row.ids.end());
    joined.insert(row.behind[0]);
    return;
  }
  if (job.parts.empty()) return;
  row.kinds.clear();
  double rest = energy_of(row);
  for (const Point* part : job.parts) {
    for (const auto& [kind, energy] : part->kinds) {
      row.kinds[kind] += energy;
      rest -= energy;
    }
    if (row.hardware.empty()) row.hardware = part->hardware;
    row.behind.insert(row.behind.end(), part->behind.begin(), part->behind.end());
    row.ids.insert(row.ids.end(), part->ids.begin(), part->ids.end());
    joined.insert(part->behind[0]);
  }
  if (rest > 0) row.kinds["other"] = rest;
}

}  // namespace

Log log_of(const run::RunFacts& run, base::Seconds length) {
  Log log{.name = run.header.name, .job = run.configuration.slurm_job};
  if (run.header.started_utc != store::unknown_start)
    log.begin = store::seconds_of_utc(run.header.started_utc);
  log.end = log.begin + length.count();
  log.id = run.header.id;
  log.imported = run.imported.has_value();
  log.whole_nodes = run.imported && run.imported->is_of_whole_nodes;
  if (run.standing != store::Standing::done) log.failed = store::word_for(run.standing);
  return log;
}

JoinedLogs join_logs(const Logs& logs, std::vector<Point>& rows) {
  std::map<std::string, Job> by_run;
  for (const auto& [run, log] : logs)
    if (log.whole_nodes) by_run[run] = {&log, nullptr};
  std::vector<Point*> parts;
  for (Point& row : rows) {
    if (row.behind.empty() || !logs.contains(row.behind[0]) || !row.energy_kwh) continue;
    if (const auto job = by_run.find(row.behind[0]); job != by_run.end())
      job->second.row = &row;
    else if (row.label == "measured")
      parts.push_back(&row);
  }
  std::vector<Job> jobs;
  for (auto& [run, job] : by_run)
    if (job.row || !job.log->failed.empty()) jobs.push_back(std::move(job));
  JoinedLogs told;
  std::set<std::string> joined;
  for (Point* part : parts) {
    const std::string& run = part->behind[0];
    const Log& log = logs.at(run);
    const auto found = jobs_for(log, *part, jobs);
    if (!log.imported) {
      if (found.size() == 1 && is_named_after(log, *found[0]->log)) found[0]->ours = part;
      continue;
    }
    if (found.size() > 1) told.ambiguous.push_back(run);
    if (found.size() != 1) continue;
    found[0]->parts.push_back(part);
    if (found[0]->row) continue;
    told.of_failed.push_back(run);
    joined.insert(run);
  }
  for (Job& job : jobs) put_together(job, joined);
  std::erase_if(rows, [&](const Point& row) {
    return !row.behind.empty() && joined.contains(row.behind[0]);
  });
  return told;
}

}  // namespace parajoule::report
