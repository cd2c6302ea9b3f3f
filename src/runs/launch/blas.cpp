#include "runs/launch/blas.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <sstream>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "runs/terminal/fields.h"

namespace parajoule::launch {
namespace {

// OpenBLAS's x86-64 kernels that use nothing newer than SSE4.
constexpr std::array<std::string_view, 13> sse_kernels = {
    "Prescott", "Core2",   "Penryn",       "Dunnington", "Nehalem", "Atom",   "Nano",
    "Athlon",   "Opteron", "Opteron_SSE3", "Barcelona",  "Bobcat",  "Generic"};

constexpr std::array backend_lines = {std::pair{"gpus", &BackendFacts::gpus},
                                      std::pair{"experiment", &BackendFacts::experiment}};

}  // namespace

std::string written(const BackendFacts& facts) {
  terminal::Fields fields;
  fields.put("libtorch", facts.torch);
  fields.put("blas", facts.blas);
  fields.put("kernel", facts.kernel);
  fields.put("openmp", fmt::format("{}", fmt::join(facts.openmp, "\n")));
  if (facts.cuda) fields.put("cuda", std::string("yes"));
  for (const auto& [name, member] : backend_lines)
    if (const auto& [state, text] = facts.*member; !text.empty())
      fields.put(name, fmt::format("{} {}", int(state), text));
  return fields.written();
}

BackendFacts backend_facts_in(std::string_view text) {
  const terminal::Fields fields = terminal::Fields::parse(text);
  BackendFacts facts{.torch = fields.text("libtorch").value_or("unknown"),
                     .blas = fields.text("blas").value_or("unknown"),
                     .kernel = fields.text("kernel").value_or("unknown")};
  facts.cuda = fields.text("cuda").has_value();
  std::istringstream openmp(fields.text("openmp").value_or(""));
  for (std::string file; std::getline(openmp, file);) facts.openmp.push_back(file);
  for (const auto& [name, member] : backend_lines)
    if (const std::string line = fields.text(name).value_or(""); line.size() > 2)
      facts.*member = {BackendFacts::Line::State(line[0] - '0'), line.substr(2)};
  return facts;
}

std::vector<std::string> openmp_runtimes_in(std::string_view maps) {
  std::vector<std::string> files;
  std::istringstream lines{std::string(maps)};
  for (std::string line; std::getline(lines, line);) {
    const std::size_t path = line.find('/');
    if (path == line.npos) continue;
    const std::string file = line.substr(path);
    const std::string_view name = std::string_view(file).substr(file.rfind('/') + 1);
    // Open MPI has a libompitrace.
    const bool runtime = name.starts_with("libgomp") || name.starts_with("libiomp5") ||
                         name.starts_with("libomp.") || name.starts_with("libomp5");
    if (runtime && std::ranges::count(files, file) == 0) files.push_back(file);
  }
  return files;
}

std::optional<std::string> runtime_to_preload(const std::vector<std::string>& openmp,
                                              const Environment& environment) {
  if (openmp.size() < 2) return {};
  const std::string preloaded = environment("LD_PRELOAD").value_or("");
  for (const char* name : {"libgomp", "libiomp5", "libomp"})
    if (preloaded.find(name) != preloaded.npos) return {};
  const auto knows_all = std::ranges::find_if(
      openmp, [](const std::string& file) { return file.find("/libgomp") == file.npos; });
  return knows_all == openmp.end() ? openmp.front() : *knows_all;
}

bool has_avx2() {
#ifdef __x86_64__
  return __builtin_cpu_supports("avx2") != 0;
#else
  return false;
#endif
}

std::optional<BetterKernel> better_kernel(const Blas& blas, const Environment& environment) {
  constexpr std::string_view variable = "OPENBLAS_CORETYPE";
  if (!blas.avx2 || environment(variable)) return {};
  const bool slow = std::ranges::any_of(sse_kernels, [&](std::string_view kernel) {
    return std::ranges::equal(kernel, blas.kernel,
                              [](char a, char b) { return std::tolower(a) == std::tolower(b); });
  });
  if (!slow) return {};
  return BetterKernel{
      .variable = std::string(variable),
      .value = "Haswell",
      .reason = fmt::format(
          "{}=Haswell set, because OpenBLAS chose its slower {} kernels on a processor with AVX2",
          variable, blas.kernel)};
}

}  // namespace parajoule::launch
