// Elastic averaging SGD, asynchronous: S. Zhang, A. Choromanska, Y. LeCun, "Deep learning with
// Elastic Averaging SGD", NIPS 2015, arXiv:1412.6651. Each rank trains a replica of its own, and
// now and then replica and centre pull each other closer.
//
//   w_p <- w_p - lr g_p(w_p)
//   every tau steps of p:  u = beta (w_p - c)    w_p <- w_p - u    c <- c + u
//
// The server has the centre c and works out u, so that both sides take the same one and the sum of
// all replicas and the centre does not change. The optimizer's state stays each rank's own. What is
// evaluated, and kept at the end, is the centre.
#include <cstdint>

#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"
#include "parallel/methods/server/parameter_server.h"

namespace parajoule::methods::easgd {
namespace {

class Easgd final : public ParameterServer {
 public:
  Easgd(comm::Communicator& world, const Settings& settings);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void pushed(Worker& worker, const Push& push) override;

  std::int64_t period_;  ///< tau
  double pull_;          ///< beta
  std::int64_t steps_ = 0;
  base::Vector difference_;
};

Easgd::Easgd(comm::Communicator& world, const Settings& settings)
    : ParameterServer(world, settings),
      period_(settings.whole("period")),
      pull_(settings.number("pull") > 0 ? settings.number("pull") : 0.9 / workers()) {}

void Easgd::step(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ != 0) return;
  if (difference_.empty()) difference_ = worker.spare();
  exchange(worker, worker.weights(), difference_);
  worker.weights().add(difference_, -1);
}

void Easgd::pushed(Worker& worker, const Push& push) {
  const base::Vector centre = own(worker.weights()), difference = own(worker.gradients());
  take(push.from, worker.gradients());
  difference.add(centre, -1);
  difference.scale(pull_);
  centre.add(difference);
  answer(push.from, worker.gradients());
  settle();
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::own,
          .round = settings.whole("period"),
          .lead = unlimited_lead,
          .serving = Serving::weights,
          .parameter_servers = int(settings.whole("servers")),
          .needs = needs_of_speeds(settings),
          .spares = 1};
}

}  // namespace

Entry entry() {
  return {.name = "easgd",
          .summary =
              "each rank trains alone; every `period` steps its weights and a server's (the "
              "centre) move towards each other",
          .paper = "arXiv:1412.6651",
          .options = {servers(), whole_tensors(), speeds(),
                      whole("period", "10",
                            "steps of a rank between two exchanges with the centre (tau)", 1),
                      number("pull", "0",
                             "a rank and the centre each move by this fraction of their distance "
                             "(beta); 0 means 0.9 / training ranks",
                             0, 1)},
          .role = role_with_speeds,
          .traits = traits,
          .make = construct<Easgd>};
}

}  // namespace parajoule::methods::easgd
