// The functions of parajoule_method.h.
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <unistd.h>

#include "base/archive.h"
#include "base/error.h"
#include "comm/solo.h"
#include "python/device.h"
#include "python/parajoule_method.h"
#include "python/requests.h"
#include "python/setup.h"
#include "python/shared.h"
#include "python/worker.h"
#include "python/world.h"

namespace base = parajoule::base;
namespace strategy = parajoule::strategy;
using parajoule::python::Device;
using parajoule::python::Requests;
using parajoule::python::Setup;
using parajoule::python::Shared;
using parajoule::python::Worker;
using parajoule::python::World;

namespace {

/// Nobody may come any more to what is under way. Only while an exception unwinds them are
/// transfers not waited for.
void abandon(std::unique_ptr<strategy::Strategy> method) {
  struct Last {
    std::unique_ptr<strategy::Strategy> method;
  };
  try {
    [[maybe_unused]] const Last last{std::move(method)};
    throw 0;
  } catch (int) {
    return;
  }
}

}  // namespace

struct parajoule_method {
  explicit parajoule_method(const parajoule_setup& given)
      : setup(given), world(requests, setup.place) {
    if (!setup.on_device) return;
    device = std::make_unique<Device>(requests);
    world.use(*device);
  }
  ~parajoule_method() {
    if (!shared) return;
    shared->leave_at_once();
    abandon(std::move(method));
  }
  parajoule_method(const parajoule_method&) = delete;

  void run(int task) {
    switch (task) {
      case PARAJOULE_MAKE:
        return make();
      case PARAJOULE_STEP:
        return method->step(*worker);
      case PARAJOULE_EVALUATE:
        return evaluate();
      case PARAJOULE_SAVE:
        saved = {};
        method->save(saved);
        return;
      case PARAJOULE_LOAD:
        method->leave(*worker);
        method = setup.method.make(world, setup.settings);
        method->load(given);
        given = {};
        return;
      case PARAJOULE_FINISH:
        method->finish(*worker);
        world.mean(worker->buffers());  // equal weights do not make equal statistics
        if (shared) shared->leave();
        return;
      default:
        base::ensure(false, "a task is known");
    }
  }

  void make() {
    if (!setup.shared.empty())
      shared = Shared::meet(world, setup.shared, most_bytes(), setup.timeout);
    if (shared) world.use(shared->world());
    if (world.size() == 1 && setup.has_services()) world.use(alone.emplace());
    worker = std::make_unique<Worker>(requests, world, setup.model);
    method = setup.method.make(world, setup.settings);
  }

  /// What a rank may want of shared memory: methods hold up to eight vectors like the weights, and
  /// one for each neighbour.
  std::size_t most_bytes() const {
    const std::size_t vectors = 8 + setup.place.ranks.size();
    const std::size_t count = setup.model.layout.parameter_count() + setup.model.buffers;
    return vectors * count * base::bytes_of(setup.model.element) + (std::size_t(1) << 20);
  }

  void evaluate() {
    if (evaluated_weights.empty()) {
      evaluated_weights = worker->spare();
      evaluated_buffers = world.allocate(setup.model.element, setup.model.buffers);
    }
    method->evaluation_weights(*worker, evaluated_weights, evaluated_buffers);
    world.mean(evaluated_buffers);
  }

  base::Vector vector(int which) {
    const base::Vector vectors[] = {worker->weights(), worker->gradients(), worker->buffers(),
                                    evaluated_weights, evaluated_buffers};
    return vectors[which];
  }

  pid_t process = getpid();
  Setup setup;
  Requests requests;
  std::unique_ptr<Device> device;
  std::unique_ptr<Shared> shared;
  std::optional<parajoule::comm::Solo> alone;  ///< for the service of a single rank
  World world;
  std::unique_ptr<Worker> worker;
  std::unique_ptr<strategy::Strategy> method;
  base::Vector evaluated_weights, evaluated_buffers;
  base::Archive saved, given;
};

namespace {

/// What went wrong, or null.
template <class Act>
const char* failure_of(const Act& act) {
  thread_local std::string failure;
  try {
    act();
    return nullptr;
  } catch (const std::exception& error) {
    failure = error.what();
    return failure.c_str();
  }
}

/// A wrong call ends the task instead of the program.
template <class Act>
const parajoule_request* request_of(const Act& act) {
  thread_local parajoule_request failed;
  const parajoule_request* request = nullptr;
  failed.text = failure_of([&] { request = &act(); });
  failed.kind = PARAJOULE_FAILED;
  return request ? request : &failed;
}

strategy::Progress progress_of(const parajoule_progress& given) {
  return {.step = given.step,
          .epoch = given.epoch,
          .samples = given.samples,
          .samples_of_all = given.samples_of_all,
          .batch = given.batch,
          .learning_rate = given.learning_rate,
          .loss = given.loss,
          .epochs = given.epochs,
          .last_of_epoch = given.last_of_epoch != 0};
}

}  // namespace

const char* parajoule_method_name(int32_t number) {
  const auto methods = strategy::methods();
  // Names are literals of the catalog, so they end with a zero.
  return std::size_t(number) < methods.size() ? methods[std::size_t(number)].name.data() : nullptr;
}

const char* parajoule_method_refusal(const parajoule_setup* setup) {
  return failure_of([&] { check(Setup(*setup)); });
}

parajoule_method* parajoule_method_new(const parajoule_setup* setup) {
  parajoule_method* made = nullptr;
  failure_of([&] { made = new parajoule_method(*setup); });
  return made;
}

void parajoule_method_free(parajoule_method* method) {
  // The copy in a forked process, such as one that loads data, must not speak for this rank.
  if (method->process == getpid()) delete method;
}

const parajoule_request* parajoule_method_begin(parajoule_method* method, int32_t task,
                                                const parajoule_progress* progress) {
  return request_of([&]() -> const parajoule_request& {
    if (progress) method->worker->begin_step(progress_of(*progress));
    return method->requests.begin([method, task] { method->run(task); });
  });
}

const parajoule_request* parajoule_method_answer(parajoule_method* method, int64_t answer) {
  return request_of([&]() -> auto& { return method->requests.answer(answer); });
}

const parajoule_request* parajoule_method_ready(parajoule_method* method, uint64_t begin,
                                                uint64_t end) {
  return request_of([&]() -> auto& { return method->worker->ready({begin, end}); });
}

int parajoule_method_shares(const parajoule_method* method) { return method->shared != nullptr; }

int parajoule_method_apart(const parajoule_method* method) {
  return method->method && method->method->apart();
}

void* parajoule_method_vector(parajoule_method* method, int32_t which) {
  return method->vector(which).data();
}

int parajoule_method_entry(parajoule_method* method, uint64_t number, parajoule_entry* entry) {
  const auto& entries = method->saved.entries();
  if (number >= entries.size()) return 0;
  const auto& [name, stored] = *std::next(entries.begin(), std::ptrdiff_t(number));
  *entry = {.name = name.c_str(),
            .element = int32_t(stored.element),
            .dimensions = int32_t(stored.shape.size()),
            .shape = stored.shape.data(),
            .data = stored.bytes.data(),
            .bytes = stored.bytes.size()};
  return 1;
}

void parajoule_method_put(parajoule_method* method, const parajoule_entry* entry) {
  const auto* const data = static_cast<const std::byte*>(entry->data);
  method->given.entries()[entry->name] = {.element = base::Element(entry->element),
                                          .shape = {entry->shape, entry->shape + entry->dimensions},
                                          .bytes = {data, data + entry->bytes}};
}
