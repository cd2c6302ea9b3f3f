#include "runs/experiment/method_settings.h"

#include <gmock/gmock.h>

#include "base/error.h"
#include "parallel/methods/catalog.h"

namespace parajoule::experiment {
namespace method_settings_test {

using testing::HasSubstr;
using testing::ThrowsMessage;

void check(const std::string& name, const std::map<std::string, base::Value>& given) {
  Experiment experiment;
  experiment.method = {name, {name, methods::method(name).options, given}};
  experiment.elastic = true;
  experiment.ranks = 2;
  check_trainable(experiment);
}

TEST(Elastic, NeedsAMethodAndOptionsThatFitAnyNumberOfRanks) {
  EXPECT_NO_THROW(check("adpsgd", {}));
  const auto with_speeds = [] { check("adpsgd", {{"speeds", std::vector<std::int64_t>{2, 1}}}); };
  EXPECT_THAT(with_speeds, ThrowsMessage<base::Error>(HasSubstr("must fit any number of ranks")));
  const auto measured = [] { check("adpsgd", {{"speeds", std::string("auto")}}); };
  EXPECT_THAT(measured, ThrowsMessage<base::Error>(HasSubstr("adpsgd.speeds = auto: the ranks")));
  EXPECT_THAT([] { check("synchronous", {}); },
              ThrowsMessage<base::Error>(
                  HasSubstr("one of: local_sgd, diloco, streaming_diloco, gossip_pull")));
}

}  // namespace method_settings_test
}  // namespace parajoule::experiment
