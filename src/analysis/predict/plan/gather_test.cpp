#include "analysis/predict/plan/gather.h"

#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/testing/made_up_run.h"
#include "base/error.h"

namespace {
namespace gather_test {

using namespace parajoule;
using plan::Gathered;
using plan::Known;
using plan::MadeUpRun;
using plan::Unknown;
using plan::Wanted;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Gathered of(const std::vector<MadeUpRun>& runs) {
  const store::TemporaryFolder folder;
  for (const MadeUpRun& run : runs) run.write(folder.path());
  Gathered gathered;
  plan::gather(folder.path(), gathered);
  return gathered;
}

Known known(const Gathered& gathered, const Wanted& wanted = {}) {
  const auto answer = plan::known_by(gathered, wanted);
  if (const auto* unknown = std::get_if<Unknown>(&answer)) ADD_FAILURE() << unknown->why;
  return std::get<Known>(answer);
}

Unknown unknown(const Gathered& gathered, const Wanted& wanted = {}) {
  return std::get<Unknown>(plan::known_by(gathered, wanted));
}

TEST(Gathered, SomeRunMustHaveTheExperimentsCompression) {
  const MadeUpRun plain{.settings = {{"method", "a"}}};
  const MadeUpRun compressed{.settings = {{"method", "a"}, {"compression", "half"}}};
  EXPECT_THAT(unknown(of({plain}), {.settings = compressed.settings}).why, HasSubstr("= half"));
  EXPECT_THAT(unknown(of({compressed}), {.settings = plain.settings}).why, HasSubstr("= none"));
  EXPECT_EQ(known(of({plain, compressed}), {.settings = plain.settings}).methods.size(), 2);
}

TEST(Gathered, OtherKeysThatChangeTheWorkAreNamed) {
  const MadeUpRun pilot{
      .settings = {{"method", "a"}, {"allreduce", "auto"}, {"seed", "1"}, {"epochs", "1"}}};
  const Wanted wanted{.settings = {{"method", "a"},
                                   {"allreduce", "ring"},
                                   {"seed", "2"},
                                   {"epochs", "9"},
                                   {"clip_norm", "1"}}};
  EXPECT_THAT(known(of({pilot}), wanted).differing_keys, ElementsAre("allreduce", "clip_norm"));
}

TEST(Gathered, RunsOfAMethodBecomeOneModel) {
  const Known all = known(of({{.batch = 32, .step = 2},
                              {.batch = 32, .step = 4},
                              {.batch = 64, .step = 5},
                              {.nodes = 2, .ranks = 4, .batch = 64, .step = 6}}),
                          {.evaluations = 3});
  ASSERT_EQ(all.methods.size(), 1);
  const plan::Pilots& pilots = all.methods[0].model.pilots();
  EXPECT_NEAR(pilots.full.at(32).time.count(), 3, 1e-9) << "the mean of repeats";
  EXPECT_NEAR(pilots.full.at(64).time.count(), 5, 1e-9);
  EXPECT_EQ(pilots.nodes, 2);
  EXPECT_NEAR(pilots.wide.at(64).count(), 6, 1e-9);
  EXPECT_TRUE(pilots.waiting_guessed);
  EXPECT_NEAR(pilots.waiting.value, 30, 1e-6);
  EXPECT_EQ(all.sources.size(), 4);
  EXPECT_NEAR(all.methods[0].beside.evaluation.seconds.value, 3 * (3 * 8 + 16) / 4., 1e-6);
}

TEST(Gathered, UnsteadyRunsWidenTheIntervals) {
  const auto factor = [](const std::vector<MadeUpRun>& runs) {
    const auto step = known(of(runs)).methods.at(0).model.step({.batch = 32});
    const plan::Value seconds = std::get<plan::PredictedStep>(step).seconds;
    return seconds.high / seconds.value;
  };
  EXPECT_NEAR(factor({{.step = 2}}), 1.020201, 1e-6) << "an evaluation is no slow step";
  // The standard deviation of 0, 0, 0 and d is d / 2; that of 0 and d is d / sqrt(2).
  EXPECT_NEAR(factor({{.step = 2, .delay = 2}}), 1.294139, 1e-5) << "1.2 to the power of sqrt(2)";
  EXPECT_NEAR(factor({{.step = 4}, {.step = 5}}), 1.25 * 1.25, 1e-6);
  const auto run =
      plan::run(known(of({{.step = 4}, {.step = 5}})).methods.at(0), {.batch = 32}, 64);
  const plan::Value whole = std::get<plan::Choice>(run).seconds;
  EXPECT_NEAR(whole.high / whole.value, 1.25 * 1.25, 1e-6) << "the start varies too";
}

TEST(Gathered, IdlePowerIsThatBeforeTheRuns) {
  const Known all = known(of({{.settings = {{"study.idle_watts.measured", "42"}}}}));
  EXPECT_FALSE(all.methods[0].model.pilots().waiting_guessed);
  EXPECT_EQ(all.methods[0].model.pilots().waiting.value, 42);
}

TEST(Gathered, RunsOnAnotherDeviceAreLeftOut) {
  const MadeUpRun cpu{.settings = {{"device", "auto"}, {"device_used", "cpu"}}};
  const MadeUpRun gpu{.settings = {{"device", "auto"}, {"device_used", "cuda"}}};
  EXPECT_THAT(known(of({cpu, gpu}), {.settings = {{"device", "cuda"}}}).left_out,
              testing::ElementsAre(HasSubstr("had device = cpu, the experiment has cuda")));
  EXPECT_THAT(unknown(of({cpu, gpu}), {.settings = {{"device", "auto"}}}).why,
              HasSubstr("device_used"));
}

TEST(Gathered, RunsWithOtherGroupsAreLeftOut) {
  const MadeUpRun pairs{.settings = {{"group_size", "2"}}}, older{.settings = {{"seed", "1"}}};
  EXPECT_THAT(known(of({pairs, older}), {.settings = {{"group_size", "2"}}}).left_out,
              testing::ElementsAre(HasSubstr("had no groups")));
  EXPECT_THAT(known(of({pairs, older}), {.settings = {{"group_size", "1"}}}).left_out,
              testing::ElementsAre(HasSubstr("had group_size = 2")));
}

TEST(Gathered, RunsOfAnotherExperimentAreLeftOut) {
  const Wanted wanted{.settings = {{"model", "mlp"}, {"mlp.hidden", "[8]"}, {"seed", "1"}}};
  const MadeUpRun fits{.settings = {{"model", "mlp"}, {"mlp.hidden", "[8]"}, {"seed", "2"}}};
  const MadeUpRun other{.settings = {{"model", "resnet20"}}};
  const MadeUpRun wider{.settings = {{"model", "mlp"}, {"mlp.hidden", "[16]"}}};
  const Known all = known(of({fits, other, wider}), wanted);
  EXPECT_EQ(all.sources.size(), 1);
  EXPECT_THAT(all.left_out, testing::UnorderedElementsAre(
                                HasSubstr("had model = resnet20, the experiment has mlp"),
                                HasSubstr("had mlp.hidden = [16], the experiment has [8]")));
  const Unknown none = unknown(of({other}), wanted);
  EXPECT_THAT(none.why, HasSubstr("resnet20"));
  EXPECT_THAT(none.pilot, HasSubstr("one full node"));
}

TEST(Gathered, RunsWithServersOrOnOtherMachinesTellNothing) {
  EXPECT_THAT(unknown(of({{.settings = {{"ranks", "3"}}}})).why, HasSubstr("only serve"));
  Gathered two = of({{}, {.batch = 64}});
  two.pilots[0].machine = "96 processors";
  EXPECT_THAT(unknown(two).why, HasSubstr("nodes of two kinds"));
  EXPECT_THAT(unknown({}).why, HasSubstr("no pilot run"));
}

TEST(Gathered, RunsOnAPartOfANodeAreLeftOut) {
  const Known all = known(of({{.ranks = 4, .batch = 32}, {.ranks = 2, .batch = 64}}));
  EXPECT_EQ(all.methods[0].model.pilots().full.size(), 1);
  EXPECT_THAT(all.left_out, ElementsAre(HasSubstr("ran on 2 of a node's 4 devices")));
}

TEST(Gathered, EnergiesAreOfOneLabel) {
  const MadeUpRun modelled{.batch = 64, .label = store::Label::modelled};
  EXPECT_EQ(known(of({modelled})).label, energy::Label::modelled);
  EXPECT_THAT(unknown(of({{}, modelled})).why, HasSubstr("energy"));
}

TEST(Gathered, OfRunsOnSeveralNodesTheTimeIsEnough) {
  Gathered all = of({{}, {.nodes = 2, .ranks = 4, .step = 3}});
  for (plan::Pilot& pilot : all.pilots)
    if (pilot.nodes > 1) pilot.power = pilot.evaluations.power = {};
  const Known two = known(all, {.evaluations = 1});
  const plan::Cost& evaluation = two.methods[0].beside.evaluation;
  EXPECT_NEAR(two.methods[0].model.pilots().wide.at(32).count(), 3, 1e-9);
  EXPECT_NEAR(evaluation.joules.value / evaluation.seconds.value, 50, 1e-6)
      << "of the run that was metered";
}

constexpr const char* table =
    "nodes;devices_per_node;local_batch_size;power_cap_watts;step_seconds;node_watts;start_"
    "seconds\n"
    ";;;;;455;\n"
    "1;4;64;;0,16;1265;60\n"
    "1;4;128;;0,31;1150;60\n"
    "1;4;128;300;0,33;980;60\n"
    "2;4;128;;0,318;1160;60\n";

TEST(PilotTable, HasRunsOfOtherPrograms) {
  const Known all = known({.pilots = plan::pilots_in(table, "a100.csv")});
  const plan::Pilots& pilots = all.methods.at(0).model.pilots();
  EXPECT_EQ(pilots.devices, 4);
  EXPECT_EQ(pilots.waiting.value, 455);
  EXPECT_EQ(pilots.full.at(64).time.count(), 0.16);
  EXPECT_DOUBLE_EQ(pilots.caps.at(300).at(128).power.value, 980);
  EXPECT_EQ(pilots.wide.at(128).count(), 0.318);
  EXPECT_EQ(all.methods[0].beside.once.seconds.value, 60);
  EXPECT_THAT(all.left_out, IsEmpty());
}

Known in_table(const std::string& rows) {
  return known(
      {.pilots = plan::pilots_in(
           "nodes,local_batch_size,power_cap_watts,step_seconds,node_watts\n" + rows, "x.csv")});
}

TEST(PilotTable, NamesRunsThatTellNothingAlone) {
  const Known all = in_table("1,64,,1,100\n1,32,,1,90\n1,128,250,1,80\n2,256,,1,100\n");
  EXPECT_THAT(all.left_out,
              ElementsAre(HasSubstr("line 4: had a cap of 250 W, and no run without one had its "
                                    "local batch of 128"),
                          HasSubstr("line 5: ran on 2 nodes, and no run on one node tells of its "
                                    "local batch of 256")));
  EXPECT_EQ(all.sources.size(), 2);
}

TEST(PilotTable, SaysWhatAllDevicesWereLimitedTo) {
  const Known capped = in_table("1,64,300,1,100\n1,64,250,1,80\n");
  EXPECT_EQ(capped.limit, 300);
  EXPECT_EQ(capped.methods[0].model.pilots().caps.size(), 1) << "300 W is as good as none";
  EXPECT_EQ(in_table("1,64,,1,100\n1,64,250,1,80\n").limit, std::nullopt);
}

plan::Value step_in(const std::string& rows, const plan::Setup& setup) {
  return std::get<plan::PredictedStep>(in_table(rows).methods.at(0).model.step(setup)).seconds;
}

TEST(PilotTable, UsesEveryNumberOfNodes) {
  const std::string rows = "1,64,,0.2,200\n2,64,,0.21,200\n16,64,,0.6,200\n2,64,100,0.4,100\n";
  EXPECT_NEAR(step_in(rows, {.nodes = 2, .batch = 64}).value, 0.21, 1e-12) << "not the capped one";
  EXPECT_NEAR(step_in(rows, {.nodes = 16, .batch = 64}).value, 0.6, 1e-12);
  const plan::Value between = step_in(rows, {.nodes = 4, .batch = 64});
  EXPECT_TRUE(between.covers(0.22) && between.covers(0.5));
}

TEST(PilotTable, GivesNoNegativeTimeIfTwoNodesWereFaster) {
  const std::string rows = "1,16,,0.05,200\n1,256,,1,200\n";
  const plan::Setup small{.nodes = 2, .batch = 16};
  EXPECT_NEAR(step_in(rows + "2,256,,0.94,200\n", small).value, 0.94 * 0.05, 1e-12);
  EXPECT_TRUE(std::holds_alternative<Unknown>(
      in_table(rows + "2,256,,0.4,200\n").methods.at(0).model.step(small)));
}

TEST(Gathered, RunsSpeakForTheirOwnMethodAndModel) {
  const Gathered two = of({{.settings = {{"method", "a"}}}, {.settings = {{"method", "b"}}}});
  EXPECT_EQ(known(two, {.settings = {{"method", "a"}}}).methods.size(), 2);
  EXPECT_EQ(known(two, {.methods = {"b"}}).methods.at(0).name, "b");
  EXPECT_THAT(unknown(two, {.settings = {{"method", "c"}}}).why, HasSubstr("the method c"));
  EXPECT_THAT(unknown(two, {.with_servers = {"a", "b"}}).why, HasSubstr("parameter servers"));
  EXPECT_THAT(unknown(of({{.settings = {{"model", "a"}}}, {.settings = {{"model", "b"}}}})).why,
              HasSubstr("different experiments"));
}

std::string why_refused(const std::string& row) {
  try {
    plan::pilots_in("local_batch_size,step_seconds,node_watts\n" + row, "x.csv");
  } catch (const base::Error& error) {
    return error.what();
  }
  return "";
}

TEST(PilotTable, IsRefusedByLineAndColumn) {
  EXPECT_THAT(why_refused("64,-1,100\n"), HasSubstr("x.csv, line 2: step_seconds is -1"));
  EXPECT_THAT(why_refused("64,1,\n"), HasSubstr("node_watts is missing"));
  EXPECT_THAT(why_refused("6.4,1,100\n"), HasSubstr("local_batch_size is 6.4"));
  EXPECT_THAT(why_refused("64,fast,100\n"), HasSubstr("'fast' is not a number"));
  EXPECT_THAT(why_refused("64,,100\n"), HasSubstr("step_seconds is missing"));
  EXPECT_THAT(why_refused("64,1e308,100\n"), HasSubstr("up to 1e12"));
  EXPECT_THAT(why_refused(",,900\n64,1,100\n"), HasSubstr("the idle node draws 900 W"));
  EXPECT_THAT(why_refused(",,200\n64,1,900\n32,1,100\n"), HasSubstr("is 100, less than the idle"));
  EXPECT_THROW(
      plan::pilots_in("local_batch_size,step_seconds,node_watts,power_cap\n1,1,1,1\n", "x"),
      base::Error);
  EXPECT_THROW(plan::pilots_in("time,watts\n1,2\n", "x.csv"), base::Error);
}

TEST(Gathered, PathsThatAreNotThereAreRefused) {
  Gathered gathered;
  EXPECT_THROW(plan::gather("/no/such/folder", gathered), base::Error);
}

TEST(Gathered, CopiesAreNoRepeats) {
  const store::TemporaryFolder folder;
  const auto record = MadeUpRun{}.write(folder.path());
  const auto copy = folder.path() / "copy.db", file = folder.path() / "pilots.csv";
  std::filesystem::copy_file(record, copy);
  std::ofstream(file) << "local_batch_size,step_seconds,node_watts\n64,1,100\n";
  Gathered gathered;
  for (const auto& path : {record, copy, folder.path(), file, folder.path() / "." / "pilots.csv"})
    plan::gather(path, gathered);
  EXPECT_EQ(gathered.pilots.size(), 2);
}

TEST(PilotTable, NamesColumnsThatAreNotReadAndRefusesDoubleOnes) {
  const std::string head = "local_batch_size,step_seconds,node_watts,";
  EXPECT_THAT(
      known({.pilots = plan::pilots_in(head + "gpus,nodes\n64,1,100,4,1\n", "x")}).unread_columns,
      ElementsAre("gpus"));
  EXPECT_THROW(plan::pilots_in(head + "step_seconds\n64,1,100,4\n", "x"), base::Error);
}

std::string refusal_with(const std::string& column, const std::string& one,
                         const std::string& other) {
  try {
    plan::pilots_in("local_batch_size,step_seconds,node_watts," + column + "\n64,1,100," + one +
                        "\n64,2,100," + other + "\n",
                    "x");
  } catch (const base::Error& error) {
    return error.what();
  }
  return "";
}

TEST(PilotTable, AveragesNoRowsThatAColumnTellsApart) {
  EXPECT_THAT(refusal_with("num_nodes", "1", "8"), HasSubstr("did you mean 'nodes'"));
  EXPECT_THAT(refusal_with("Start Seconds (min)", "1", "1"), HasSubstr("'start_seconds'"));
  EXPECT_THAT(refusal_with("gpus", "1", "8"), HasSubstr("line 3: differs"));
  EXPECT_THAT(refusal_with("precision", "fp16", ""), HasSubstr("column 'precision'"));
  EXPECT_THAT(refusal_with("method", "ddp", ""), HasSubstr("line 3: method is empty"));
  EXPECT_EQ(refusal_with("precision", "fp16", "fp16"), "");
  EXPECT_EQ(refusal_with("Job ID", "17", "18"), "");
  EXPECT_EQ(refusal_with("loss", "2", "1.93"), "");
}

TEST(PilotTable, HasLimits) {
  std::string rows, nodes, caps;
  for (int i = 0; i <= 10'000; ++i) rows += "64,1,100\n";
  EXPECT_THAT(why_refused(rows), HasSubstr("more than 10000"));
  for (int i = 1; i <= 101; ++i) nodes += std::to_string(i) + ",64,,1,100\n";
  EXPECT_THROW(in_table(nodes), base::Error);
  for (int i = 1; i <= 500; ++i)
    caps += "1," + std::to_string(i) + ",,1,100\n1,64," + std::to_string(i) + ",1,100\n";
  const Known many = in_table(caps);
  EXPECT_THROW(plan::explore(many.methods, {.samples = 1e6, .nodes = {1}}), base::Error);
}

TEST(PilotTable, NeedsNoPowerOfSeveralNodes) {
  EXPECT_NEAR(step_in("1,64,,0.2,200\n2,64,,0.21,\n", {.nodes = 2, .batch = 64}).value, 0.21,
              1e-12);
}

TEST(PilotTable, KnowsOurMethodsByTheirNames) {
  const auto with = [](const std::string& method) {
    return Gathered{
        .pilots = plan::pilots_in(
            "method,local_batch_size,step_seconds,node_watts\n" + method + ",64,1,100\n", "x")};
  };
  Wanted wanted{.settings = {{"method", "synchronous"}},
                .strategies = {"synchronous", "local_sgd"}};
  EXPECT_THAT(known(with("ddp"), wanted).methods.at(0).settings, IsEmpty());
  EXPECT_THAT(unknown(with("Local SGD"), wanted).why, HasSubstr("the method synchronous"));
  for (const char* method : {"BSP-PS", "BytePS", "async server"})
    EXPECT_THAT(unknown(with(method)).why, HasSubstr("parameter servers"));
  wanted.methods = {"local_sgd"};
  EXPECT_THAT(known(with("Local SGD"), wanted).methods.at(0).settings,
              ElementsAre(testing::Pair("method", "local_sgd")));
}

}  // namespace gather_test
}  // namespace
