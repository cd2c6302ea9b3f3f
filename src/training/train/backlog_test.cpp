#include "training/train/backlog.h"

#include <algorithm>

#include <gtest/gtest.h>

#include "metering/store/notes.h"

namespace parajoule::train::backlog_test {

using base::Seconds;

TEST(ReadingBacklog, ThinsAHangEvenlyAndKeepsAReset) {
  ReadingBacklog backlog(200);
  const store::Reading reset{0, Seconds(777), {}, "reset: fell from 17 J to 3 J"};
  for (int at = 0; at < 10'000; ++at) {
    backlog.add(std::vector<store::Reading>{{0, Seconds(at), at}, {1, Seconds(at), {}, "failed"}});
    if (at == 777) backlog.add({&reset, 1});
    ASSERT_LE(backlog.rows().size(), 200);
  }
  EXPECT_EQ(std::ranges::count(backlog.rows(), reset), 1);
  EXPECT_EQ(backlog.spacing(), Seconds(256));
  for (int at = 0; at < 10'000; at += 256)
    EXPECT_EQ(std::ranges::count(backlog.rows(), Seconds(at), &store::Reading::seconds), 2);
}

TEST(DamageNotes, CountsAMonthExactlyInFewNotes) {
  DamageNotes damage;
  const store::Note bad = store::bad_sample_note("a.png");
  constexpr int minutes = 30 * 24 * 60;
  std::int64_t samples = 0, counts = 0;
  for (int minute = 1; minute <= minutes; ++minute) {
    samples += int(damage.admits(bad));
    for (const store::Note& note :
         minute < minutes ? damage.counts_due(Seconds(60 * minute)) : damage.counts()) {
      samples += note.fact ? note.fact->amount : 0;
      ++counts;
    }
  }
  EXPECT_EQ(samples, minutes);
  EXPECT_LT(counts, 500);
}

}  // namespace parajoule::train::backlog_test
