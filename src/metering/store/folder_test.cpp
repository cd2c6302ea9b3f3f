#include "metering/store/folder.h"

#include <algorithm>
#include <fstream>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "metering/store/found_run.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::store {
namespace folder_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Folder : public testing::Test {
 protected:
  std::filesystem::path put(const std::string& name) const {
    std::ofstream(folder_.path() / name) << "";
    return folder_.path() / name;
  }
  std::string said_of(std::string_view wanted) const {
    try {
      return find_record(folder_.path(), wanted);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::usage);
      return error.what();
    }
  }
  /// Each record begins a second after the one before.
  std::filesystem::path record_of(const std::string& name) {
    Record::Options options = options_in(folder_);
    options.name = name;
    options.started_utc = fmt::format("2026-01-01T00:00:{:02}.000Z", records_++);
    Record record(options);
    record.finish(State::done);
    return record.path();
  }
  int records_ = 0;
  const TemporaryFolder folder_;
  const std::filesystem::path first_ = put("20251130T101112Z-mlp-abcdefgh.db");
  const std::filesystem::path third_ = put("20251201T000000Z-a-run-of-mine-abxyzzzz.db");
  const std::filesystem::path second_ = put("20251130T101113Z-resnet-50-qrstuvwx.db");
};

TEST_F(Folder, ListsRecordsNewestFirst) {
  put("notes.txt");
  put("abcdefgh.1.db");
  put("20251130T101112Z-mlp-abcdefgh.db-wal");
  EXPECT_THAT(records_in(folder_.path()), ElementsAre(third_, second_, first_));
}

TEST_F(Folder, ListsNamesWithPoints) {
  const auto named = put("20250101T000000Z-v0.2-abcdefgh.db");
  EXPECT_THAT(records_in(folder_.path()), ElementsAre(third_, second_, first_, named));
}

TEST_F(Folder, OfAStudyHasTheRecordsOfItsRuns) {
  for (const char* run : {"runs/0001", "runs/0002", "runs/begun"})
    std::filesystem::create_directories(folder_.path() / run);
  const auto old = put("runs/0002/20240101T000000Z-mlp-oooooooo.db");
  const auto latest = put("runs/0001/20260101T000000Z-mlp-nnnnnnnn.db");
  put("runs/begun/20260101T000000Z-mlp-bbbbbbbb.db");
  EXPECT_THAT(records_of_all(folder_.path()), ElementsAre(latest, third_, second_, first_, old));
  EXPECT_EQ(said_of("last"), latest);
  EXPECT_EQ(said_of("ooo"), old);
}

// The second half of a name is random: of eight records it is in order once in 40,320 times.
TEST_F(Folder, KnowsTheOrderOfRunsThatBeganInOneSecond) {
  std::vector<std::filesystem::path> begun;
  for (const char* milliseconds : {"007", "070", "100", "250", "251", "700", "998", "999"}) {
    Record::Options options = options_in(folder_);
    options.started_utc = fmt::format("2026-01-01T00:00:00.{}Z", milliseconds);
    Record record(options);
    record.finish(State::done, "");
    begun.insert(begun.begin(), record.path());
  }
  const auto all = records_of_all(folder_.path());
  ASSERT_EQ(all.size(), begun.size() + 3);
  EXPECT_TRUE(std::equal(begun.begin(), begun.end(), all.begin()));
  EXPECT_EQ(said_of("last"), begun.front());
  EXPECT_EQ(said_of("mlp"), begun.front());
}

TEST_F(Folder, ThatIsNotThereHasNone) { EXPECT_THAT(records_in("/no/such/folder"), IsEmpty()); }

TEST_F(Folder, FindsARecordByItsIdOrItsBeginning) {
  EXPECT_EQ(said_of("qrstuvwx"), second_);
  EXPECT_EQ(said_of("q"), second_);
  EXPECT_EQ(said_of("abc"), first_);
  EXPECT_EQ(said_of("last"), third_);
}

TEST_F(Folder, AnImportIsLastUntilANewerRunComes) {
  mark_as_last(first_);
  EXPECT_EQ(said_of("last"), first_);
  EXPECT_EQ(last_started_record(first_.parent_path()), third_);
  mark_as_last(third_);
  EXPECT_EQ(said_of("last"), third_);
  mark_as_last(second_);
  std::filesystem::remove(second_);
  EXPECT_EQ(said_of("last"), third_);
  mark_as_last(first_);
  const auto newer = put("20251202T000000Z-mlp-bcdefghi.db");
  EXPECT_EQ(said_of("last"), newer);
}

TEST_F(Folder, FindsTheLastRecordOfAName) {
  EXPECT_EQ(said_of("resnet-50"), second_);
  EXPECT_EQ(said_of("a-run-of-mine"), third_);
  const auto again = put("20251202T000000Z-mlp-bcdefghi.db");
  EXPECT_EQ(said_of("mlp"), again);
  EXPECT_EQ(said_of("abcdefgh"), first_);
}

const std::vector<std::string> similar_names = {std::string(70, 'x') + "1e-5",
                                                std::string(70, 'x') + "2e-5",
                                                std::string(60, 'x'),
                                                "基线",
                                                "改进",
                                                "my run",
                                                "my_run",
                                                "my/run",
                                                "my+run",
                                                "runs.db"};

TEST_F(Folder, TellsSimilarNamesApart) {
  std::vector<std::filesystem::path> files;
  for (const std::string& name : similar_names) files.push_back(record_of(name));
  for (std::size_t i = 0; i < files.size(); ++i) {
    EXPECT_EQ(said_of(similar_names[i]), files[i]);
    EXPECT_TRUE(NameInFile(similar_names[i]).is_in(files[i]));
  }
  EXPECT_FALSE(NameInFile(similar_names[0]).may_be_in(files[1]));
  EXPECT_TRUE(NameInFile(similar_names[0]).may_be_in("a-renamed-record.db"));
  EXPECT_THAT(said_of("my:run"), HasSubstr("there is no record 'my:run'"));
}

TEST_F(Folder, TellsSimilarNamesApartInFilesWithoutAHash) {
  std::vector<std::filesystem::path> files;
  for (const std::string& name : similar_names) {
    const std::filesystem::path file = record_of(name);
    std::string bare = file.filename();
    if (const std::size_t hash = bare.find('+'); hash != bare.npos)
      bare.erase(hash, bare.rfind('-') - hash);
    std::filesystem::rename(file, files.emplace_back(folder_.path() / bare));
  }
  put("20270101T000000Z-______-damagedx.db");
  for (std::size_t i = 0; i < files.size(); ++i) EXPECT_EQ(said_of(similar_names[i]), files[i]);
}

TEST_F(Folder, PrefersANameToTheBeginningOfAnId) {
  const auto named = record_of("qrs");
  EXPECT_EQ(said_of("qrs"), named);
}

TEST_F(Folder, TakesAPathAsItIs) {
  EXPECT_EQ(said_of("elsewhere/some.db"), "elsewhere/some.db");
  EXPECT_EQ(said_of("some.db"), "some.db");
  EXPECT_EQ(said_of("./some"), "./some");
}

TEST_F(Folder, SaysWhichRecordsABeginningCouldMean) {
  EXPECT_EQ(said_of("ab"), "'ab' is the beginning of the ids of 2 records: abxyzzzz, abcdefgh");
}

TEST_F(Folder, SaysThatThereIsNone) {
  EXPECT_THAT(said_of("zzz"), HasSubstr("there is no record 'zzz' in the folder"));
  EXPECT_THAT(said_of(""), HasSubstr("there is no record ''"));
  const TemporaryFolder empty;
  EXPECT_THROW(find_record(empty.path(), "last"), base::Error);
}

}  // namespace folder_test
}  // namespace parajoule::store
