#include "metering/store/notes.h"

#include <gmock/gmock.h>

#include "metering/store/amend.h"
#include "metering/store/database.h"
#include "metering/store/reader.h"
#include "metering/testing/test_record.h"

namespace parajoule::store::notes_test {

const Note plain{.seconds = {}, .severity = Severity::warning, .text = "something else"};

std::vector<Note> one_of_each() {
  return {plain,
          not_metered_note("GPUs", "no driver: install it"),
          modelled_note("cpu", "no zone"),
          no_meter_note("disks, fans"),
          metering_cost_note("1 s"),
          plain,
          bad_sample_note("a.png"),
          bad_sample_note("a.png", 7),
          mended_damage_note(3, 32),
          stamped(peak_memory_note(5'000'000'000), base::Seconds(2), 1),
          cap_lost_note("GPU 0 has 300 W"),
          saving_stopped_note("somebody else set a limit"),
          ending_note(State::failed, "it broke")};
}

class NoteFacts : public testing::Test {
 protected:
  NoteFacts() {
    for (const Note& note : one_of_each()) record.add(note);
    record.finish(State::done);
  }

  /// Returns the notes without the last, which `finish` has added.
  std::vector<Note> read_after(const char* sql) const {
    Database(record.path(), {.access = Database::Access::write}).run(sql);
    std::vector<Note> notes = Reader(record.path()).rows<Note>();
    notes.pop_back();
    return notes;
  }

  TemporaryFolder folder;
  Record record{options_in(folder)};
};

TEST_F(NoteFacts, StayWithTheirNotesIfAnotherIsDeleted) {
  std::vector<Note> expected = one_of_each();
  expected.erase(expected.begin());
  EXPECT_EQ(read_after("DELETE FROM note WHERE rowid = 1; VACUUM"), expected);
}

TEST_F(NoteFacts, DoNotDependOnTheWording) {
  std::vector<Note> expected = one_of_each();
  for (Note& note : expected) note.text.insert(0, "peak memory: ");
  EXPECT_EQ(read_after("UPDATE note SET text = 'peak memory: ' || text;"
                       "UPDATE note_fact SET text = 'peak memory: ' || text"),
            expected);
}

TEST_F(NoteFacts, OfALaterReleaseLeavePlainNotes) {
  std::vector<Note> expected = one_of_each();
  for (Note& note : expected) note.fact.reset();
  EXPECT_EQ(read_after("UPDATE note_fact SET topic = 'new'"), expected);
}

TEST_F(NoteFacts, ComeFromTheTextInAnEarlierRecord) {
  EXPECT_EQ(read_after("DROP TABLE note_fact; PRAGMA user_version = 1"), one_of_each());
  amend(record.path(), {.notes = {plain}});
  EXPECT_EQ(Reader(record.path()).rows<Note>().back(), plain);
}

}  // namespace parajoule::store::notes_test
