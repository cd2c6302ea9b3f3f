#include "analysis/importers/near_miss.h"

#include <algorithm>
#include <vector>

#include "analysis/importers/sacct.h"
#include "analysis/importers/text.h"

namespace parajoule::importers {

std::string near_miss(std::string_view head) {
  const auto has = [&](std::string_view word) { return head.find(word) != head.npos; };
  const std::string sacct =
      "; run sacct -DP -o "
      "JobID,JobName,State,Start,ElapsedRaw,AllocNodes,AllocTRES,NodeList,ConsumedEnergyRaw";
  if (has("JobID") && !has("ConsumedEnergy"))
    return "looks like a list of sacct without a column of energy" + sacct;
  if (is_aligned_sacct(head))
    return "is from sacct without -P, which cuts job numbers and GPU counts short" + sacct;
  if (head.starts_with('{') && has("\"jobs\"") && (has("slurm") || has("\"job_id\"")))
    return "is from sacct --json" + sacct;
  if (head.starts_with('{') && has("\"creation_dt\""))
    return "is a JSON export of perun; import the HDF5 file in perun_results instead";
  if (head.starts_with('#') && has(" gpu ") && has(" pwr "))
    return "is from nvidia-smi dmon without dates or times; run nvidia-smi dmon -o DT";
  if (has("NVIDIA-SMI") || has("NVSMI LOG"))
    return "has fewer than ten reports of nvidia-smi with a time and a power; run nvidia-smi "
           "--query-gpu=timestamp,uuid,name,power.draw --format=csv -l 1";
  std::string_view line;
  std::vector<std::string_view> cells;
  if (!Lines(head).next(line)) return "";
  split(line, ',', cells);
  if (column(cells, "device_group") && column(cells, "sensor"))
    return "is a CSV export of perun; import the HDF5 file in perun_results instead";
  const auto is_gpu_time = [](std::string_view cell) {
    return cell.find('/') == 4 && moment_of(cell);
  };
  if (cells.size() > 1 && std::ranges::any_of(cells, is_gpu_time))
    return "looks like a log of nvidia-smi with noheader; add the fields of the query as its first "
           "line, such as timestamp,index,power.draw";
  if (std::ranges::count(line, '|') >= 2 && line.find_first_of("0123456789") == 0)
    return "looks like a list of sacct with --noheader; add the fields as its first line, such as "
           "JobID|Elapsed|ConsumedEnergyRaw";
  return "";
}

}  // namespace parajoule::importers
