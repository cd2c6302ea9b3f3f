#pragma once

// The verdict on two versions of a training, as the page, its JSON and `runs compare` show it.

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "analysis/run/verdict.h"
#include "analysis/show/report/comparison.h"
#include "analysis/show/report/versions.h"

namespace parajoule::report {

/// A configuration with its runs, and the name by which a sentence calls it.
struct NamedRuns {
  std::string name;
  const Point* point;
  Repeats runs;
};

struct WorkVerdict {
  std::array<std::string, 2> names;
  run::Verdict found;
  Rates rates;  ///< Both have those of the second version, or else of the first.
};

/// There is none unless both are real trainings of one job, with whole energies of the same parts.
std::optional<WorkVerdict> work_verdict(const NamedRuns& first, const NamedRuns& second,
                                        const std::optional<run::JobLength>& length = {});

inline constexpr std::string_view job_length_refusal =
    "--job-length needs one training or two versions of it, with steps and a whole energy; measure "
    "a program with --torch";

/// Returns the energy as the quantity `equal_work`. Only repeats give it an interval.
Comparison comparison_of(const run::Verdict& verdict);

/// The first sentence is the verdict. The others give its causes, and say what it covers.
std::vector<std::string> sentences_of(const WorkVerdict& verdict);  // work_verdict_text.cpp

// These three are in work_verdict_scores.cpp.

/// Some of them may be empty.
std::vector<std::string> score_sentences(const WorkVerdict& verdict);
nlohmann::ordered_json scores_json(const run::Verdict& verdict);
/// `quantity` begins with `score_prefix`. The change is relative to the size of the first score.
Comparison comparison_of_score(const run::Verdict& verdict, std::string_view quantity);

/// Returns "108 in money" and "137 kg of CO2", as far as the rates are known.
std::vector<std::string> amounts_for(double joules, const Rates& rates);  // work_verdict_text.cpp
/// It is empty without any `pauses`.
std::string never_seen_sentence(const std::vector<run::Activity>& pauses);  // work_verdict_text.cpp

/// Returns `verdict` of docs/report.schema.json and docs/compare.schema.json.
nlohmann::ordered_json verdict_json(const WorkVerdict& verdict);

}  // namespace parajoule::report
