#pragma once

// The readers that `formats.cpp` lists, each in a file named after its format.

#include <optional>
#include <string_view>

#include "analysis/importers/aligned.h"
#include "analysis/importers/old_run.h"

namespace parajoule::importers {

/// CSV of `nvidia-smi --query-gpu=timestamp,index,power.draw,... --format=csv -l 1`, with the units
/// in the cells or (`nounits`) in the head alone. Where the clock went back, the stretch is as long
/// as the one before; where it leapt, or nothing was read, there is a gap.
bool is_nvidia_smi(std::string_view head);
OldFile read_nvidia_smi(const Content& content);

/// The same of rows alone, whose columns `head` names.
OldFile read_nvidia_smi_as(const Content& content, std::string_view head);

/// The tables of `nvidia-smi -l` or the reports of `nvidia-smi -q -l` as with `--query-gpu`. None
/// with fewer than ten: jobs print one at their start and end, which says nothing about the time
/// between them.
std::optional<Separated> from_nvidia_smi_reports(std::string_view text);

/// A log of `--format=csv,noheader`. None unless a column has nvidia-smi's times, and exactly one
/// has changing values in W; those that stay the same are limits.
std::optional<OldFile> read_without_header(const Content& content);

/// The log of a ZeusMonitor: a line for each window, `start_time,window_name,elapsed_time` and the
/// joules of each GPU. Windows become phases; those within another are told, and counted once.
bool is_zeus(std::string_view head);
OldFile read_zeus(const Content& content);

/// `emissions.csv` of CodeCarbon 2 and 3: a line a run, or several of one `run_id` as it goes on.
bool is_code_carbon(std::string_view head);
OldFile read_code_carbon(const Content& content);

/// `sacct -P` with JobID, ConsumedEnergyRaw and ElapsedRaw (or ConsumedEnergy and Elapsed), and as
/// many as there are of JobName, Start, AllocNodes, AllocTRES, NodeList, State. A run for each job.
bool is_sacct(std::string_view head);
/// Whether it is what sacct prints without `-P`, which cuts long cells short.
bool is_aligned_sacct(std::string_view head);
OldFile read_sacct(const Content& content);

/// MLPerf Training's power log of a node (`:::MLLOG` lines with `power_reading`), and what SPEC's
/// PTDaemon writes for MLPerf Inference (`Time,11-30-2025 10:11:12.500,Watts,...,Mark,...`).
bool is_mlperf(std::string_view head);
OldFile read_mlperf(const Content& content);

/// A CSV with the columns of published/resnet50_a100_runs.csv (docs/report.md). A run for each row,
/// which may be the mean of several: then its deviations are in the settings.
OldFile read_study(const Content& content);

}  // namespace parajoule::importers
