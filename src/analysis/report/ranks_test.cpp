// Made-up studies of a local, a gossip and a server method, with and without a slow rank. The
// tests read the page, as a user does.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "analysis/report/study_page.h"
#include "base/seed.h"

namespace parajoule::report {
namespace ranks_test {

using base::Seconds;

constexpr int studies = 200, repeats = 3, epochs = 2, steps = 16, period = 4;

/// Each rank has its own clock. It is 5 % faster or slower in each run and 20 % in each step, and
/// one step in fifty takes five times as long.
class MadeUpRun {
 public:
  MadeUpRun(base::Stream& chance, std::vector<double> paces, std::string method, double link)
      : chance_(chance),
        paces_(std::move(paces)),
        now_(paces_.size(), 3),
        link_(link),
        method_(std::move(method)) {
    for (double& pace : paces_) pace *= std::exp(0.05 * chance_.normal());
    for (int step = 0; step < epochs * steps; ++step) take(step);
    run_.end = Seconds(std::ranges::max(now_));
    run_.energy = EnergyCurve({{Seconds(0), {0}}, {run_.end, {45 * run_.end.count()}}});
  }
  const Traced& traced() const { return run_; }

 private:
  /// Rank 0 has twice the batch of the others, which makes it late but not slow.
  static int samples_of(std::size_t rank) { return rank == 0 ? 20 : 10; }

  void spend(std::size_t rank, const char* phase, double until) {
    run_.phases.push_back({int(rank), phase, Seconds(now_[rank]), Seconds(until)});
    now_[rank] = until;
  }
  double exchanged_at(std::size_t rank, int step, const std::vector<double>& ready) {
    const bool local = method_ == "local_sgd";
    if ((step + 1) % (local ? period : steps) == 0) return std::ranges::max(ready) + link_;
    if (local) return ready[rank] + 1e-6 * double(rank);  // rank 0 waits least in most steps
    if (method_ == "dpsgd") return std::max(ready[rank], ready[(rank + 1) % ready.size()]) + link_;
    return ready[rank] + link_ * double(1 + chance_.below(ready.size()));  // the server's queue
  }
  void take(int step) {
    for (std::size_t rank = 0; rank < now_.size(); ++rank) {
      const double stall = chance_.below(50) == 0 ? 5 : 1;
      spend(
          rank, "forward",
          now_[rank] + samples_of(rank) * paces_[rank] * stall * std::exp(0.2 * chance_.normal()));
    }
    const std::vector<double> ready = now_;
    for (std::size_t rank = 0; rank < now_.size(); ++rank) {
      spend(rank, "exposed_communication", exchanged_at(rank, step, ready));
      run_.steps.push_back({int(rank), step, Seconds(now_[rank]), samples_of(rank), 1, 0,
                            Seconds(now_[rank] - ready[rank])});
    }
  }

  base::Stream& chance_;
  std::vector<double> paces_, now_;
  double link_;
  std::string method_;
  Traced run_{"", Seconds(0), Seconds(0), EnergyCurve({}), 0, "measured", {}, {}};
};

Page page_of_study(base::Stream& chance, const std::vector<double>& paces) {
  const double link = 0.05 * std::exp(1.5 * chance.normal());
  Request request{.points = {}};
  for (const std::string method : {"local_sgd", "dpsgd", "asp"})
    for (int repeat = 0; repeat < repeats; ++repeat) {
      const MadeUpRun made(chance, paces, method, link);
      const Traced& run = made.traced();
      const std::string id = fmt::format("{}{}", method, repeat), name = "x (" + id + ")";
      request.points.push_back({.series = method, .behind = {id}});
      request.uses.push_back(
          {name, run.label, *uses_of(run), repeat == 0, method, savings_by_epoch(run)});
      request.ranks.push_back({name, {}});
      for (const auto& [rank, work] : work_by_rank(run.phases, run.steps))
        request.ranks.back().ranks.push_back(work);
    }
  request.points = grouped(request.points);
  return study_pages(request).kept;
}

long sentences(const Page& page, const std::string& beginning) {
  return std::ranges::count_if(
      page.answer, [&](const std::string& text) { return text.starts_with(beginning); });
}

/// For each method with advice, the part of its energy that all of it together claims to save.
std::map<std::string, double> claimed_savings(const Page& page) {
  std::map<std::string, double> parts;
  for (const auto& part : std::ranges::find(page.sections, "uses", &Section::id)->parts)
    if (const auto* table = std::get_if<Table>(&part); table && table->id == "advice")
      for (const auto& row : table->rows)
        parts[row[0].text] += std::stod(row[2].text) / std::stod(row[3].text);
  return parts;
}

TEST(SlowRank, IsTheOneThatWasPlanted) {
  int named = 0, others = 0, advised = 0;
  for (int study = 0; study < studies; ++study) {
    base::Stream chance{1, std::uint64_t(study)};
    std::vector<double> paces(2 + chance.below(5), 0.01);
    const auto slow = chance.below(paces.size());
    paces[slow] *= 1.5 * std::pow(1.02, double(chance.below(100)));  // up to ten times
    const Page page = page_of_study(chance, paces);
    const long right = sentences(page, fmt::format("Rank {} is slow", slow));
    named += right > 0;
    others += sentences(page, "Rank") > right;
    for (const auto& [method, part] : claimed_savings(page)) {
      EXPECT_LT(part, 1) << method << " in study " << study;
      ++advised;
    }
  }
  RecordProperty("named", named);
  RecordProperty("others", others);
  EXPECT_GE(named, studies * 95 / 100);
  EXPECT_LE(others, studies * 2 / 100);
  EXPECT_GE(advised, 2 * studies);
}

TEST(SlowRank, IsNotFoundAmongEqualRanks) {
  int named = 0;
  for (int study = 0; study < studies; ++study) {
    base::Stream chance{2, std::uint64_t(study)};
    const std::vector<double> paces(2 + chance.below(5), 0.01);
    named += sentences(page_of_study(chance, paces), "Rank") > 0;
  }
  RecordProperty("named", named);
  EXPECT_EQ(named, 0);
}

}  // namespace ranks_test
}  // namespace parajoule::report
