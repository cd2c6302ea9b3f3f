#pragma once

// What a program wants trained, and whether it can be.

#include <string>
#include <vector>

#include "base/quantity.h"
#include "python/parajoule_method.h"
#include "python/worker.h"
#include "strategy/catalog.h"

namespace parajoule::python {

struct Setup {
  /// Throws Error{usage} that names an unknown method or a wrong option.
  explicit Setup(const parajoule_setup& given);
  bool has_services() const { return method.has_services && method.has_services(settings); }

  const strategy::Method& method;
  base::Settings settings;
  World::Place place;
  std::string shared;  ///< empty: the program's own transport is wanted
  base::Seconds timeout;
  bool on_device;
  bool knows_epochs;
  Worker::Model model;
};

/// Throws Error{usage} with the reason if the method does not run in a program with a loop and a
/// transport of its own. It looks at all ranks, so all of them throw the same.
void check(const Setup& setup);

}  // namespace parajoule::python
