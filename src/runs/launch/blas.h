#pragma once

// What a training computes with: which kernel OpenBLAS has chosen, and whether this processor
// deserves a better one; and the runtimes of OpenMP, of which one is enough.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runs/launch/surroundings.h"

namespace parajoule::launch {

struct Blas {
  std::string kernel;  ///< as OpenBLAS calls it
  bool avx2 = false;   ///< this processor has it
};

bool has_avx2();

struct BetterKernel {
  std::string variable;
  std::string value;
  std::string reason;  ///< one line for a person
};

/// What parajoule-train computes with, as it tells `parajoule doctor`.
struct BackendFacts {
  std::string torch;                     ///< version of libtorch
  std::string blas;                      ///< `OpenBLAS 0.3.21`, or `unknown`
  std::string kernel;                    ///< processor whose kernels run, or `unknown`
  std::vector<std::string> openmp = {};  ///< files of the OpenMP runtimes that are loaded

  struct Line {
    enum class State { ok = 1, worth_knowing, wrong };
    State state = State::ok;
    std::string text;  ///< A remedy follows the last semicolon. Empty: there is nothing to say.
  };
  Line gpus = {}, experiment = {};
  bool cuda = false;  ///< whether this build can use GPUs on a machine that has some
};

/// As `parajoule-train --backend` prints them, and back; what is missing is `unknown`.
std::string written(const BackendFacts& facts);
BackendFacts backend_facts_in(std::string_view text);

/// The runtimes of GCC, LLVM and Intel in `/proc/self/maps`, each file once. Each starts threads of
/// its own, as many as there are cores: two of them get in each other's way.
std::vector<std::string> openmp_runtimes_in(std::string_view maps);

/// The one to preload, so that all parts of a program use it; none if there are no two, or one is
/// preloaded. Those of LLVM and Intel know the functions of GCC's too, and not the other way round.
std::optional<std::string> runtime_to_preload(const std::vector<std::string>& openmp,
                                              const Environment& environment);

/// OpenBLAS 0.3.21 takes an SSE kernel, several times slower, on processors it does not know. Then,
/// and unless the person has chosen a kernel, the best one that AVX2 alone allows.
std::optional<BetterKernel> better_kernel(const Blas& blas, const Environment& environment);

}  // namespace parajoule::launch
