// The functions of parajoule_method.h.
#include <exception>
#include <span>
#include <string>

#include <unistd.h>

#include "parallel/capi/parajoule_method.h"
#include "parallel/capi/running.h"

namespace base = parajoule::base;
namespace methods = parajoule::methods;
using parajoule::capi::Running;
using parajoule::capi::Setup;

struct parajoule_method : Running {
  using Running::Running;
  pid_t process = getpid();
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

methods::Progress progress_of(const parajoule_progress& given) {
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

void* piece_of(std::span<std::byte> piece, uint64_t* bytes) {
  *bytes = piece.size();
  return piece.data();
}

}  // namespace

const char* parajoule_method_name(int32_t number) {
  // Names are literals of the catalog, so they end with a zero.
  for (const methods::Entry& method : methods::methods())
    if (!method.splits() && number-- == 0) return method.name.data();
  return nullptr;
}

const char* parajoule_method_refusal(const parajoule_setup* setup) {
  return failure_of([&] { check(Setup(*setup)); });
}

const char* parajoule_method_options(const parajoule_setup* setup) {
  thread_local std::string options;
  const char* const failure = failure_of([&] { options = Setup(*setup).options(); });
  return failure ? failure : options.c_str();
}

const char* parajoule_method_note(const parajoule_setup* setup) {
  thread_local std::string note;
  const char* const failure = failure_of([&] {
    const Setup made(*setup);
    note =
        made.members == methods::InGroup::shards ? note_on_shards(made.method, made.settings) : "";
  });
  return failure ? failure : note.c_str();
}

void parajoule_method_traits(const parajoule_setup* setup, parajoule_traits* traits) {
  failure_of([&] { *traits = Setup(*setup).traits(); });
}

parajoule_method* parajoule_method_new(const parajoule_setup* setup) {
  parajoule_method* made = nullptr;
  failure_of([&] { made = new parajoule_method(Setup(*setup)); });
  return made;
}

parajoule_method* parajoule_method_server(parajoule_method* method) {
  parajoule_method* made = nullptr;
  const Setup& setup = method->setup;
  failure_of(
      [&] { made = new parajoule_method(setup.of_server(setup.traits().server), method->shared); });
  return made;
}

void parajoule_method_fail(parajoule_method* method, const char* why) { method->fail(why); }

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

int parajoule_method_shares(const parajoule_method* method) { return method->shares_memory; }

void* parajoule_method_outgoing(parajoule_method* method, int32_t peer, uint64_t* bytes) {
  return piece_of(method->shared->relay().outgoing(peer), bytes);
}

void* parajoule_method_incoming(parajoule_method* method, int32_t peer, uint64_t* bytes) {
  std::span<std::byte> room;
  auto& relay = method->shared->relay();
  if (const char* why = failure_of([&] { room = relay.incoming(peer); })) relay.lost(peer, why);
  return piece_of(room, bytes);
}

void parajoule_method_lost(parajoule_method* method, int32_t peer, const char* why) {
  method->shared->relay().lost(peer, why);
}

void parajoule_method_close(parajoule_method* method) {
  if (method->shared) method->shared->relay().close();
}

int parajoule_method_apart(const parajoule_method* method) {
  return method->driver && method->driver->method().apart();
}

int parajoule_method_local(const parajoule_method* method) {
  return method->driver && method->driver->method().next_step_is_local();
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
