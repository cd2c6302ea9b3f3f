// Any file may be given as text or as tokens: it is refused, or all tokens that it claims are
// there.

#include <cstdint>
#include <string>

#include <sys/mman.h>

#include "base/descriptor.h"
#include "base/error.h"
#include "training/data/text.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* bytes, std::size_t count) {
  using namespace parajoule;
  const base::Descriptor memory(memfd_create("fuzz", 0));
  base::ensure(base::write_all(memory, {reinterpret_cast<const char*>(bytes), count}),
               "there is a file in memory");
  const std::string path = "/proc/self/fd/" + std::to_string(memory);
  for (const bool text : {true, false}) {
    data::TokenFile file;
    try {
      file = text ? data::text_file(path, "text") : data::token_file(path, 2);
    } catch (const base::Error& error) {
      if (error.fault != base::Fault::input) throw;
      continue;
    }
    const auto all = file.read(0, file.count);
    base::ensure(all.empty() || file.read(file.count - 1, 1)[0] == all.back(),
                 "a token does not depend on where reading begins");
  }
  return 0;
}
