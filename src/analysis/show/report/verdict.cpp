#include "analysis/show/report/verdict.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/statistics/difference.h"

namespace parajoule::report {
namespace {

/// The error is taken to fall evenly between two evaluations.
double seconds_to_error(const std::vector<tuning::Validation>& errors, double target) {
  const auto at =
      std::ranges::find_if(errors, [&](const auto& one) { return one.value <= target; });
  if (at == errors.end()) return HUGE_VAL;
  if (at == errors.begin()) return at->seconds;
  const tuning::Validation& before = *std::prev(at);
  return std::lerp(before.seconds, at->seconds,
                   (before.value - target) / (before.value - at->value));
}

/// The value is infinite for a run that diverged or missed the target.
std::optional<double> claimed_quantity(const CaseRun& run, const std::string& name, double target) {
  if (run.diverged) return HUGE_VAL;
  if (name == "time") return run.seconds;
  if (name == "energy") return run.joules;
  if (name == "memory") return run.memory_bytes;
  if (run.errors.empty()) return {};
  return name == "error" ? run.errors.back().value : seconds_to_error(run.errors, target);
}

/// One of the two sides that a claim compares.
struct ClaimSide {
  statistics::Sample sample = {};  ///< of the runs that did not fail
  std::string failures = {};       ///< how many did, in words
  std::string lack = {};           ///< why nothing can be said
};

ClaimSide claim_side(const std::string& name, const std::vector<CaseRun>& runs,
                     const std::string& quantity, double target) {
  if (runs.empty())
    return {.lack = fmt::format("the runs of {} are not all done, or cannot be run", name)};
  std::vector<double> values;
  for (const CaseRun& run : runs) {
    if (!run.fits_memory && quantity != "memory")
      return {.lack = fmt::format("{} does not fit into a device's memory", name)};
    const auto value = claimed_quantity(run, quantity, target);
    if (!value) return {.lack = fmt::format("the runs of {} have no {}", name, quantity)};
    if (std::isfinite(*value)) values.push_back(*value);
  }
  ClaimSide side{statistics::sample_of(values).value_or(statistics::Sample())};
  if (values.size() < runs.size())
    side.failures = fmt::format("{} {} in {} of {} runs", name,
                                quantity == "time_to_target" ? "missed the target" : "diverged",
                                runs.size() - values.size(), runs.size());
  return side;
}

/// Half of the 95 % interval of a difference. A single simulated number is exact.
double margin_between(const statistics::Sample& a, const statistics::Sample& b) {
  if (const auto welch = statistics::difference(a, b)) return welch->half_width;
  return statistics::half_width(a).value_or(0) + statistics::half_width(b).value_or(0);
}

std::string claim_figure(const study::Claim& claim, double own, double other, double margin) {
  if (claim.quantity == "error")
    return fmt::format("error {:.2f} against {:.2f} % ({:+.2f} ± {:.2f})", own, other, own - other,
                       margin);
  if (claim.is_equality)
    return fmt::format("{:+.1f} % {}", 100 * (own / other - 1), claim.quantity);
  if (claim.quantity.starts_with("time")) return fmt::format("{:.3g} times as fast", other / own);
  return fmt::format("{:.3g} times the {}", own / other, claim.quantity);
}

ClaimResult judge_numbers(const study::Claim& claim, const statistics::Sample& own,
                          const statistics::Sample& other) {
  using enum Verdict;
  const bool is_error = claim.quantity == "error";
  const double gain = other.mean - own.mean, margin = margin_between(own, other);
  const std::string figure = claim_figure(claim, own.mean, other.mean, margin);
  const std::string percent = fmt::format("{:g} %", 100 * claim.tolerance);
  if (claim.is_equality) {
    const double bound = claim.tolerance * (is_error ? 1 : other.mean);
    const std::string limit =
        is_error ? fmt::format("{:g} point{}", bound, bound == 1 ? "" : "s") : percent;
    if (std::abs(gain) + margin <= bound) return {agrees, figure, "equal within " + limit};
    return {
        not_reproduced, figure,
        (std::abs(gain) - margin > bound ? "differs by more than " : "may differ by more than ") +
            limit};
  }
  if (!is_error && std::abs(gain) < 0.01 * other.mean)
    return {not_reproduced, figure, "the difference is below 1 %"};
  if (std::abs(gain) <= margin) return {not_reproduced, figure, "the difference may be chance"};
  if (gain < 0) return {not_reproduced, figure, "the opposite holds"};
  if (claim.ratio.empty()) return {agrees, figure, "the direction holds"};
  const double ratio = other.mean / own.mean;
  if (ratio < claim.ratio.front() * (1 - claim.tolerance))
    return {direction_only, figure, "the gain is smaller"};
  if (ratio > claim.ratio.back() * (1 + claim.tolerance))
    return {direction_only, figure, "the gain is larger"};
  return {agrees, figure, "within " + percent};
}

ClaimResult judge_sides(const study::Claim& claim, const ClaimSide& own, const ClaimSide& other) {
  using enum Verdict;
  for (const ClaimSide* side : {&own, &other})
    if (!side->lack.empty()) return {no_result, "", side->lack};
  if (!own.failures.empty()) return {not_reproduced, "", own.failures};
  if (other.failures.empty()) return judge_numbers(claim, own.sample, other.sample);
  if (claim.is_equality || (claim.quantity != "error" && claim.quantity != "time_to_target"))
    return {undecided, "", other.failures};
  if (other.sample.count == 0)
    return {claim.ratio.empty() ? agrees : direction_only, "", other.failures};
  // Leaving out the other side's worst runs can only speak against the claim.
  ClaimResult result = judge_numbers(claim, own.sample, other.sample);
  result.reason += fmt::format("; {}, which are left out", other.failures);
  return result;
}

ClaimResult judge_case(const study::Claim& claim, const std::string& tested,
                       const study::Variation& variation, const RunsOfCase& runs_of) {
  double target = 0;
  if (claim.quantity == "time_to_target") {
    const ClaimSide baseline = claim_side(claim.baseline, runs_of(claim.baseline, {}), "error", 0);
    if (!baseline.lack.empty()) return {Verdict::no_result, "", baseline.lack};
    if (!baseline.failures.empty()) return {Verdict::undecided, "", baseline.failures};
    target = baseline.sample.mean + 1;
  }
  const auto side = [&](const std::string& name) {
    return claim_side(name, runs_of(name, variation), claim.quantity, target);
  };
  ClaimResult result =
      judge_sides(claim, side(tested),
                  claim.value ? ClaimSide{{.mean = *claim.value, .count = 1}} : side(claim.than));
  if (target > 0 && !result.figure.empty())
    result.figure += fmt::format(" to an error of {:.1f} %", target);
  return result;
}

}  // namespace

std::string verdict_text(Verdict verdict) {
  constexpr const char* texts[] = {"agrees", "direction only", "not reproduced here", "undecided",
                                   "no result"};
  return texts[int(verdict)];
}

ClaimResult judge(const study::Claim& claim, const RunsOfCase& runs_of) {
  ClaimResult main = judge_case(claim, claim.tested, {}, runs_of);
  if (main.verdict == Verdict::no_result) return main;
  std::string doubt;
  for (const study::Variation& variation : variations_of(claim)) {
    const ClaimResult varied = judge_case(claim, claim.tested, variation, runs_of);
    if (varied.verdict == Verdict::no_result)
      return {varied.verdict, main.figure,
              fmt::format("with {}, {}", variation.text(), varied.reason)};
    if (varied.verdict != main.verdict && doubt.empty())
      doubt = fmt::format("with {}: {} ({})", variation.text(), verdict_text(varied.verdict),
                          varied.figure.empty() ? varied.reason : varied.figure);
  }
  if (!claim.control.empty()) {
    const ClaimResult control = judge_case(claim, claim.control, {}, runs_of);
    if (control.verdict == Verdict::no_result)
      return {control.verdict, main.figure, control.reason};
    if (control.verdict == Verdict::agrees)
      doubt = fmt::format("the control {} passes the test", claim.control);
  }
  if (doubt.empty()) return main;
  return {Verdict::undecided, main.figure,
          fmt::format("{}, but {}", verdict_text(main.verdict), doubt)};
}

}  // namespace parajoule::report
