#include "parallel/capi/requests.h"

#include <stdexcept>
#include <vector>

#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::capi {
namespace requests_test {

parajoule_request of(int kind) {
  parajoule_request request{};
  request.kind = kind;
  return request;
}

TEST(Requests, AnswersLetTheTaskGoOn) {
  Requests requests;
  std::vector<std::int64_t> answers;
  EXPECT_EQ(requests
                .begin([&] {
                  answers.push_back(requests.ask(of(PARAJOULE_SUM)));
                  answers.push_back(requests.ask(of(PARAJOULE_WAIT)));
                })
                .kind,
            PARAJOULE_SUM);
  EXPECT_EQ(requests.answer(7).kind, PARAJOULE_WAIT);
  EXPECT_EQ(answers, std::vector<std::int64_t>{7});
  EXPECT_EQ(requests.answer(8).kind, PARAJOULE_OVER);
  EXPECT_EQ(answers, (std::vector<std::int64_t>{7, 8}));
}

TEST(Requests, TellWhyATaskHasFailed) {
  Requests requests;
  const parajoule_request& last = requests.begin([] { throw std::runtime_error("no such luck"); });
  EXPECT_EQ(last.kind, PARAJOULE_FAILED);
  EXPECT_STREQ(last.text, "no such luck");
}

TEST(Requests, ATaskThatIsNotGoneOnWithIsAbandoned) {
  Requests requests;
  bool went_on = false;
  requests.begin([&] {
    requests.ask(of(PARAJOULE_SUM));
    went_on = true;
  });
  EXPECT_EQ(requests.begin([] {}).kind, PARAJOULE_OVER);
  EXPECT_FALSE(went_on);
  EXPECT_THROW(requests.answer(0), base::Error) << "nothing has been asked";
}

TEST(Requests, NobodyAsksOutsideATask) {
  Requests requests;
  EXPECT_THROW(requests.ask(of(PARAJOULE_SUM)), base::Error);
}

}  // namespace requests_test
}  // namespace parajoule::capi
