#include "analysis/run/saving_claim.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "runs/terminal/energy_unit.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

/// In percent, with the interval rounded outwards.
std::string estimate_text(const saving::Estimate& share) {
  return fmt::format("{:.1f} % ({:.1f} to {:.1f})", std::round(1000 * share.value) / 10 + 0.0,
                     std::floor(1000 * share.low) / 10 + 0.0,
                     std::ceil(1000 * share.high) / 10 + 0.0);
}

std::string undecided_text(const saver::Proof& proof) {
  const std::string time =
      terminal::approximate_time(base::Seconds(proof.seconds_needed.value_or(0)));
  const auto saved = proof.saved.find(saving::Cost::measured);
  if (saved == proof.saved.end())
    return fmt::format("could not tell yet; that needs about {} of training in all", time);
  return fmt::format("could not tell yet: {}; needs a run of {}", estimate_text(saved->second),
                     time);
}

}  // namespace

std::string saved_text(const saver::Proof& proof) {
  using saving::Cost, saving::Verdict;
  if (proof.rounds == 0) return "unknown: too few steps between pauses, or rank 0 is elsewhere";
  if (proof.verdict == Verdict::undecided) return undecided_text(proof);
  if (!proof.saved.contains(Cost::measured)) return "nothing: lower limits did not pay";
  const saving::Estimate saved = proof.saved.at(Cost::measured);
  if (proof.verdict == Verdict::does_not_pay)
    return "nothing: lower limits did not pay; " + estimate_text(saved);
  std::string text = estimate_text(saved) + " of the measured energy";
  if (proof.verdict == Verdict::lost) return "nothing: " + text;
  if (!proof.saved.contains(Cost::gpus)) return text;
  const double gpus = proof.saved.at(Cost::gpus).value;
  return gpus == saved.value ? text + " (GPUs only)"
                             : fmt::format("{}; GPUs alone {:.1f} %", text, 100 * gpus);
}

std::string slowdown_text(const saver::Proof& proof) {
  if (!proof.slowdown) return {};
  return fmt::format("{}, of {:g} % allowed; {} reference windows", estimate_text(*proof.slowdown),
                     100 * proof.allowed, proof.references);
}

std::string power_limits_text(const saver::Proof& proof) {
  const saver::WindowPoint *lowered = nullptr, *found = nullptr;
  for (const saver::WindowPoint& point : proof.points) (point.lowered ? lowered : found) = &point;
  if (!lowered || !found) return {};
  const auto watts = [](const saver::WindowPoint& point) {
    const double least = point.lowest_limit, most = point.highest_limit;
    return least == most ? fmt::format("{:g} W", most) : fmt::format("{:g} to {:g} W", least, most);
  };
  std::string text = fmt::format("last lowered to {}, from {}", watts(*lowered), watts(*found));
  const auto saved = proof.saved.find(saving::Cost::measured);
  if (saved == proof.saved.end() || !saving::is_proven(saved->second)) return text;
  const double joules = proof.measured_joules * saved->second.value / (1 - saved->second.value);
  return fmt::format("{}; {} saved", text, terminal::energy_in_prose({joules / 3.6e6}));
}

std::string modelled_saving_text(const saver::Proof& proof) {
  if (!proof.saved.contains(saving::Cost::modelled)) return {};
  const double saved = proof.saved.at(saving::Cost::modelled).value;
  return fmt::format("{:.1f} % {} modelled energy, which is not in the saving",
                     100 * std::abs(saved), saved > 0 ? "less" : "more");
}

std::string damaged_rounds_text(const saver::Proof& proof) {
  if (proof.damaged == 0) return {};
  return fmt::format("{} of the record's settings with rounds {} damaged, and not in the claim",
                     proof.damaged, proof.damaged == 1 ? "is" : "are");
}

std::optional<saver::Proof> saving_proof(const Run& run) {
  return saver::proof_in(run.settings, run.accounts());
}

}  // namespace parajoule::run
