#include "analysis/show/summary/energy_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::summary {
namespace energy_text_test {

using base::Seconds;
using testing::AllOf;
using testing::HasSubstr;
using testing::Not;

/// An hour at a constant power.
energy::Series steady(const char* device, const char* kind, double watts) {
  energy::Series series{{.device = device,
                         .device_kind = kind,
                         .quantity = energy::Quantity::power,
                         .unit = "watts",
                         .label = energy::Label::measured,
                         .covers = fmt::format("{} of the test", device),
                         .bias_relative = 0.1},
                        {}};
  series.description.add_caveat("made up");
  for (int i = 0; i <= 3600; i += 2) series.rows.push_back({0, Seconds(i), watts});
  return series;
}

run::Run of(const std::vector<std::vector<energy::Series>>& nodes) {
  run::Run run{};
  for (const auto& series : nodes) {
    run.nodes.push_back(
        {.machine = {}, .account = energy::account(series, {Seconds(0), Seconds(3600)})});
    run.whole.totals += run.nodes.back().account.totals;
  }
  return run;
}

TEST(SourcesText, ListsADeviceOnce) {
  const run::Run run = of({{steady("GPU 0", "gpu", 294), steady("GPU 0", "gpu", 294)}});
  const std::vector<ListedSource> listed = listed_sources(run.nodes[0]);
  ASSERT_EQ(listed.size(), 1U);
  EXPECT_TRUE(listed[0].source->counts);
}

TEST(WholesText, ShowsTheNodeAndWhatItHasOverItsParts) {
  const run::Run run = of({{steady("node", "node", 500), steady("package-0", "cpu", 100)}});
  const std::string text = wholes_text(run.accounts(), terminal::Look::plain);
  EXPECT_THAT(text, HasSubstr("node         500 ± 50 Wh  node of the test\n"));
  EXPECT_THAT(text, HasSubstr("  remainder  400 ± 51 Wh  beyond the measured parts\n"));
  // In the sums it is not.
  EXPECT_EQ(total_text(run.whole.totals.measured), "100 ± 10 Wh");
  EXPECT_THAT(sources_text(run.nodes, terminal::Look::plain), HasSubstr("a separate total"));
}

TEST(WholesText, SaysThatPartsExceedTheirNode) {
  const std::string text =
      wholes_text(of({{steady("node", "node", 100)},
                      {steady("node", "node", 100), steady("package-0", "cpu", 300)}})
                      .accounts(),
                  terminal::Look::plain);
  EXPECT_THAT(text, AllOf(HasSubstr("node 0 node"), HasSubstr("-200 ± 32 Wh"),
                          HasSubstr("node 1 node: the parts exceed the whole")));
}

TEST(WholesText, IsEmptyWithoutSuchAMeter) {
  EXPECT_EQ(wholes_text(of({{steady("package-0", "cpu", 300)}}).accounts(), terminal::Look::plain),
            "");
}

TEST(SourcesText, SaysOfASensorThatItIsNotAdded) {
  const run::Run run = of({{steady("ina219 rail", "sensor", 9), steady("package-0", "cpu", 100)}});
  EXPECT_THAT(sources_text(run.nodes, terminal::Look::plain),
              HasSubstr("not added, because another source may include it"));
  EXPECT_EQ(total_text(run.whole.totals.measured), "100 ± 10 Wh");
}

}  // namespace energy_text_test
}  // namespace parajoule::summary
