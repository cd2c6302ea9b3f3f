#include "metering/store/batch.h"

#include <fstream>

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "metering/store/reader.h"
#include "metering/testing/test_record.h"

namespace parajoule::store {
namespace batch_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

/// A run with a row of each table, as long as this lives.
struct Whole : Example {
  std::vector<Source> sources = {package, memory};
  WholeRun run{.run = {.id = random_id(),
                       .name = "mlp",
                       .kind = Kind::import,
                       .state = State::failed,
                       .started_utc = "2025-11-30T10:11:12.000Z",
                       .version = "1",
                       .command = "c"},
               .settings = {&setting, 1},
               .nodes = {&node, 1},
               .sources = sources,
               .readings = readings,
               .phases = {&phase, 1},
               .epochs = {&epoch, 1},
               .notes = {&note, 1}};
};

TEST(Batch, GivesRecordsTheirNamesOnceAllAreWritten) {
  const TemporaryFolder folder;
  const Whole first, second;
  Batch batch(folder.path());
  const auto file = batch.add(first.run);
  batch.add(second.run);
  for (const std::string& name : folder.names()) {
    EXPECT_THAT(name, testing::StartsWith("."));
    EXPECT_THAT(records_in(folder.path() / name), IsEmpty());  // a report looks into all folders
  }
  batch.commit();
  const Reader record(file);
  EXPECT_EQ(record.run(), first.run.run);
  EXPECT_EQ(record.standing(), Standing::failed);
  EXPECT_THAT(record.rows<Setting>(), ElementsAre(first.setting));
  EXPECT_THAT(record.rows<Node>(), ElementsAre(first.node));
  EXPECT_EQ(record.rows<Source>(), first.sources);
  EXPECT_EQ(record.rows<Reading>(), first.readings);
  EXPECT_THAT(record.rows<Phase>(), ElementsAre(first.phase));
  EXPECT_THAT(record.rows<Epoch>(), ElementsAre(first.epoch));
  EXPECT_THAT(record.rows<Note>(), ElementsAre(first.note));
}

TEST(Batch, LeavesNothingThatWasNotCommitted) {
  const TemporaryFolder folder;
  for (const auto& place : {folder.path(), folder.path() / "new"}) {
    Batch batch(place);
    batch.add(Whole().run);
  }
  EXPECT_THAT(folder.names(), IsEmpty());
}

/// Files of this process cannot grow beyond `bytes`, as on a disk that is full.
class FullDisk {
 public:
  explicit FullDisk(rlim_t bytes) : handler_(signal(SIGXFSZ, SIG_IGN)) {
    getrlimit(RLIMIT_FSIZE, &before_);
    const rlimit limit{bytes, before_.rlim_max};
    setrlimit(RLIMIT_FSIZE, &limit);
  }
  ~FullDisk() {
    setrlimit(RLIMIT_FSIZE, &before_);
    signal(SIGXFSZ, handler_);
  }
  FullDisk(const FullDisk&) = delete;
  FullDisk& operator=(const FullDisk&) = delete;

 private:
  rlimit before_{};
  void (*handler_)(int);
};

TEST(Batch, LeavesNothingOnAFullDisk) {
  const TemporaryFolder folder;
  std::string said;
  {
    Batch batch(folder.path());
    batch.add(Whole().run);
    const FullDisk full(20'000);
    try {
      batch.add(Whole().run);
    } catch (const base::Error& error) {
      EXPECT_EQ(error.fault, base::Fault::environment);
      said = error.what();
    }
  }
  EXPECT_THAT(said, HasSubstr("cannot write the record '" + folder.path().string()));
  EXPECT_THAT(folder.names(), IsEmpty());
}

TEST(Batch, RemovesWhatAKilledOneLeftAndNotWhatAnotherOneWrites) {
  const TemporaryFolder folder;
  std::filesystem::create_directory(folder.path() / ".import-killed");
  std::ofstream(folder.path() / ".import-killed" / "a.db") << "half a record";
  Batch other(folder.path());
  const auto file = other.add(Whole().run);
  Batch(folder.path()).commit();
  EXPECT_THAT(folder.names(), SizeIs(1));
  other.commit();
  EXPECT_TRUE(std::filesystem::exists(file));
}

}  // namespace batch_test
}  // namespace parajoule::store
