// `--save-energy` in a long job: its settings, its files and its mailboxes stay small.

#include <cmath>
#include <fstream>

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "base/json.h"
#include "metering/saver/files.h"
#include "metering/saver/mailbox.h"
#include "metering/saver/recompute.h"
#include "metering/saver/record.h"
#include "metering/saver/saver.h"
#include "metering/testing/test_record.h"

namespace parajoule::saver::long_job_test {

using base::Seconds;
using saving::Cost;

/// A round takes ten seconds, and every seventh lacks its reference.
saving::Round round_at(int number) {
  saving::Round round;
  for (const int half : {0, 1}) {
    const bool lowered = half == 0 || number % 7 == 6;
    const double begin = 10 * number + 5 * half, noise = std::sin(begin);
    const double steps = (lowered ? 48 : 50) + noise, joules = (lowered ? 900 : 1000) - 9 * noise;
    const saving::Energy energy{joules, joules - 100, 50};
    round.push_back({lowered,
                     {{"b00t",
                       begin,
                       begin,
                       begin + 5,
                       steps,
                       steps,
                       energy,
                       energy,
                       0.1,
                       0.1,
                       {0, 0},
                       {lowered ? 200 + noise : 400, 400}}}});
  }
  return round;
}

std::vector<store::Setting> settings_after(int rounds, std::size_t detail_bytes) {
  std::map<std::string, store::Setting> kept;
  RoundWriter writer([&](const store::Setting& row) { kept[row.key] = row; }, detail_bytes);
  for (int number = 0; number <= rounds; ++number) {
    writer.add_unfinished({round_at(number)[0]});
    if (number < rounds) writer.add(round_at(number));
  }
  std::vector<store::Setting> settings{{std::string(allowed_key), "5", "command line"}};
  for (const auto& [key, row] : kept) settings.push_back(row);
  return settings;
}

void expect_same(const saving::Estimate& one, const saving::Estimate& other) {
  EXPECT_GT(one.value, 0.01);
  EXPECT_NEAR(one.value, other.value, 1e-12);
  EXPECT_NEAR(one.low, other.low, 1e-12);
  EXPECT_NEAR(one.high, other.high, 1e-12);
}

TEST(LongSaving, SumsGiveTheSameProofAsWholeRounds) {
  std::vector<energy::NodeAccount> nodes(1);
  nodes[0].span = {Seconds(0), Seconds(3100)};
  nodes[0].sources.push_back(
      {.description = store::Example().package, .energy = base::Joules{6e5}, .counts = true});
  auto settings = settings_after(300, 180'000);
  const Proof whole = proof_in(settings_after(300, 1 << 30), nodes).value_or(Proof{});
  const Proof summed = proof_in(settings, nodes).value_or(Proof{});
  EXPECT_EQ(whole.summed_rounds, 0);
  EXPECT_GT(summed.summed_rounds, 40);
  EXPECT_EQ(settings.size(), 3 + summed.rounds - summed.summed_rounds);
  EXPECT_EQ(summed.rounds, whole.rounds);
  EXPECT_EQ(summed.references, whole.references);
  expect_same(summed.slowdown.value_or(saving::Estimate{}),
              whole.slowdown.value_or(saving::Estimate{}));
  expect_same(summed.saved.at(Cost::measured), whole.saved.at(Cost::measured));
  EXPECT_LE(summed.points.size(), 302);
  EXPECT_EQ(summed.points.front().end, 5);
  EXPECT_EQ(summed.points.back().lowest_limit, whole.points.back().lowest_limit);
  std::ranges::find(settings, "saving.later.sums", &store::Setting::key)->value = "{}";
  std::ranges::find(settings, "saving.round.3", &store::Setting::key)->value = "[{}]";
  const Proof damaged = proof_in(settings, nodes).value_or(Proof{});
  EXPECT_EQ(damaged.damaged, 2);
  EXPECT_EQ(damaged.rounds, summed.rounds - summed.summed_rounds - 1);
  EXPECT_TRUE(damaged.slowdown);
}

TEST(LongSaving, ARoundWithAMissingOrImpossibleMemberIsDamaged) {
  const auto is_read_with = [](const char* member, const nlohmann::json& value) {
    store::Setting setting = round_setting(0, round_at(0));
    nlohmann::json round = base::parse_json(setting.value);
    round[0]["nodes"][0][member] = value;
    if (value.is_null()) round[0]["nodes"][0].erase(member);
    setting.value = base::json_text(round);
    return round_in(setting).has_value();
  };
  EXPECT_FALSE(is_read_with("work", nullptr));
  EXPECT_FALSE(is_read_with("energy", nullptr));
  for (const char* member : {"work", "noise", "cut_off", "interrupted", "end"})
    for (const double value : {-5.0, 1e300}) EXPECT_FALSE(is_read_with(member, value)) << member;
}

TEST(LongSaving, TheWholeRunHasOnlyTheJobsGpusIfTheRecordNamesThem) {
  std::vector<energy::NodeAccount> nodes(1);
  nodes[0].span = {Seconds(0), Seconds(200)};
  for (const char* uuid : {"GPU-a", "GPU-b"}) {
    energy::Description gpu = store::Example().package;
    gpu.device = uuid;
    gpu.device_kind = "gpu";
    gpu.gpu = {.uuid = uuid};
    nodes[0].sources.push_back({.description = gpu, .energy = base::Joules{4e4}, .counts = true});
  }
  auto settings = settings_after(20, 1 << 30);
  EXPECT_NEAR(proof_in(settings, nodes).value_or(Proof{}).measured_joules, 8e4, 1e-6);
  settings.push_back({"saving.gpus.all", "GPU-b", "found"});
  EXPECT_NEAR(proof_in(settings, nodes).value_or(Proof{}).measured_joules, 4e4, 1e-6);
}

/// Two counters, which both show the square of the seconds, take turns after `stretch` readings.
std::filesystem::path record_with(const store::TemporaryFolder& folder, int stretch) {
  store::Record record(store::options_in(folder));
  store::Example example;
  record.add(example.node);
  record.add(example.package);
  example.package.source = 1;
  example.package.device = "package-1";
  record.add(example.package);
  for (int from = 0; from < 200; from += stretch)
    for (const int source : {0, 1})
      for (int at = from; at < from + stretch; ++at)
        record.add(std::vector<store::Reading>{{source, Seconds(at), at * at}});
  for (int number = 0; number < 20; ++number) record.add(round_setting(number, round_at(number)));
  record.add(store::Setting{"thinned_from_seconds", "152", "record"});
  record.finish(store::State::done);
  return record.path();
}

TEST(LongSaving, RecomputesWindowsInLittleMemoryUntilReadingsAreThinned) {
  for (const int stretch : {1, 200}) {
    const store::TemporaryFolder folder;
    const auto again = with_recomputed_windows(store::Reader(record_with(folder, stretch)), 60);
    EXPECT_EQ(again.thinned_from, Seconds(152));
    for (const store::Setting& setting : again.settings) {
      if (!setting.key.starts_with(round_key)) continue;
      const saving::NodeWindow part = round_in(setting).value_or(saving::Round()).at(0).nodes[0];
      const double stored = round_at(int(part.begin) / 10)[0].spent(Cost::measured);
      EXPECT_NEAR(part.energy.measured, part.end < 150 ? 10 * (part.begin + part.end) : stored,
                  1e-6);
    }
  }
}

TEST(LongSaving, MailboxesStaySmall) {
  const store::TemporaryFolder folder;
  Mailbox follower = Mailbox::make(folder.path()), leader = Mailbox::all_in(folder.path()).at(0);
  for (std::size_t turn = 0; turn < 200; ++turn) {
    const std::string message(500 + turn / 2, 'x');
    follower.send(message);
    ASSERT_TRUE(leader.receive() == message);
    ASSERT_FALSE(leader.receive().has_value());
  }
  EXPECT_LT(std::filesystem::file_size(folder.path() / folder.names()[0] / "answers"), 20'000);
}

TEST(LongSaving, FreesWhatWasReadAndForgetsFilesThatAreGone) {
  const store::TemporaryFolder folder;
  const std::filesystem::path file = folder.path() / "0";
  std::filesystem::create_directory(folder.path() / "python");
  std::ofstream(file) << std::string(500'000, '\n') << "to";
  StepFiles files(folder.path());
  std::string seen;
  const auto visit = [&](std::string_view lines, std::optional<Trainer>&) { seen = lines; };
  EXPECT_EQ(files.bytes_read(file), 0);
  files.read(visit);
  EXPECT_EQ(files.bytes_read(file), 500'000);
  files.free_read();
  struct stat status{};
  ASSERT_EQ(stat(file.c_str(), &status), 0);
  EXPECT_LE(status.st_blocks * 512, 65'536);
  std::ofstream(file, std::ios::app) << "rn\n";
  files.read(visit);
  EXPECT_EQ(seen, "torn\n");
  std::filesystem::remove_all(folder.path());
  files.read(visit);
  EXPECT_EQ(files.bytes_read(file), 0);
  EXPECT_FALSE(Saver().bytes_read(file));
}

}  // namespace parajoule::saver::long_job_test
