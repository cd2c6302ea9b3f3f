// A host file is refused, or it gives distinct names that ssh can take.

#include <string>

#include <sys/mman.h>

#include "base/descriptor.h"
#include "base/error.h"
#include "runs/study/hosts.h"

extern "C" int LLVMFuzzerTestOneInput(const char* letters, std::size_t count) {
  using namespace parajoule;
  const base::Descriptor memory(memfd_create("fuzz", 0));
  base::ensure(base::write_all(memory, {letters, count}), "there is a file in memory");
  try {
    const auto hosts = study::given_hosts({"/proc/self/fd/" + std::to_string(memory)}).names;
    base::ensure(!hosts.empty() && study::objection_to_hosts(hosts).empty(), "the hosts are valid");
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::usage && error.fault != base::Fault::input) throw;
  }
  return 0;
}
