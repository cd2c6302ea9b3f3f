#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/cli/doctor.h"
#include "base/error.h"
#include "base/packaged.h"
#include "base/shell.h"
#include "base/text.h"
#include "metering/meter/machine.h"
#include "runs/launch/blas.h"
#include "runs/launch/launch.h"

namespace parajoule::cli {

using State = Finding::State;

namespace {

/// The line that says most of what went wrong: the first that is not empty.
std::string first_line(std::string_view text) {
  while (!text.empty()) {
    const std::string line = base::one_line(text.substr(0, text.find('\n')));
    text.remove_prefix(
        std::min(text.size(), text.find('\n') == text.npos ? text.size() : text.find('\n') + 1));
    // mpirun frames what it has to say by lines of dashes.
    if (line.find_first_not_of("- ") != line.npos) return line;
  }
  return "it printed no message";
}

std::string how_it_failed(const Answer& answer) {
  if (answer.how == Answer::How::not_found) return "it could not be started";
  if (answer.exit.signal)
    return fmt::format("it was killed by signal {}: {}", *answer.exit.signal,
                       first_line(answer.errors));
  return fmt::format("it exited with status {}: {}", answer.exit.code, first_line(answer.errors));
}

/// Of a program that got no answer out in time; nothing is known to be wrong then.
Finding too_late(std::string about, std::string_view program) {
  return {State::worth_knowing, std::move(about),
          fmt::format("{} took too long to answer: this machine is busy", program),
          "try again when less is running: parajoule doctor"};
}

void look_at_openmp(const Patient& patient, const launch::BackendFacts& backend,
                    Findings& findings) {
  const auto one = launch::runtime_to_preload(backend.openmp, patient.environment);
  if (!one) return;
  findings.push_back({State::worth_knowing, "OpenMP",
                      fmt::format("parajoule-train loads {} OpenMP runtimes, each with threads of "
                                  "its own, so that they slow each other down: {}",
                                  backend.openmp.size(), fmt::join(backend.openmp, ", ")),
                      fmt::format("export LD_PRELOAD={}", *one)});
}

void look_at_blas(const Patient& patient, const launch::BackendFacts& backend, Findings& findings) {
  if (backend.blas == "unknown") return;  // only OpenBLAS names its kernels
  const auto better =
      launch::better_kernel({.kernel = backend.kernel, .avx2 = patient.avx2}, patient.environment);
  findings.push_back(
      {better ? State::worth_knowing : State::ok, "BLAS",
       fmt::format("{} uses its kernels for {}{}", backend.blas, backend.kernel,
                   better
                       ? ", which are several times slower than this processor allows; `parajoule "
                         "train` switches to faster ones itself, other programs do not"
                       : ""),
       better ? fmt::format("export {}={}", better->variable, better->value) : ""});
}

void add_line(const char* about, const launch::BackendFacts::Line& line, Findings& findings) {
  if (line.text.empty()) return;
  const std::size_t cut = line.state == State::ok ? line.text.npos : line.text.rfind("; ");
  findings.push_back({line.state, about, line.text.substr(0, cut),
                      cut == line.text.npos ? "" : line.text.substr(cut + 2)});
}

/// Whether it is there.
bool look_at_train(const Patient& patient, Findings& findings) {
  if (std::error_code error; !std::filesystem::exists(patient.train_program, error)) {
    findings.push_back(
        {State::worth_knowing, "training",
         "parajoule-train is not installed: metering and PyTorch programs work without it",
         fmt::format("for `parajoule train`, {}", launch::trainer_remedy)});
    return false;
  }
  launch::Command command{.words = {patient.train_program, "--backend"}};
  command.words.insert(command.words.end(), patient.experiment.begin(), patient.experiment.end());
  const Answer answer = patient.ask(command);
  if (answer.how == Answer::How::late) {
    findings.push_back(too_late("training", "parajoule-train"));
    return true;
  }
  if (!answer.well()) {
    findings.push_back({State::wrong, "training",
                        fmt::format("{}: {}", patient.train_program, how_it_failed(answer)),
                        fmt::format("ldd {} | grep 'not found'", patient.train_program)});
    return true;
  }
  const launch::BackendFacts backend = launch::backend_facts_in(answer.output);
  findings.push_back({State::ok, "training", fmt::format("libtorch {}", backend.torch)});
  // The experiment's line repeats why the GPUs cannot be used if it asks for them.
  if (backend.gpus.state == State::ok ||
      backend.experiment.text.find(backend.gpus.text) == std::string::npos)
    add_line("GPUs", backend.gpus, findings);
  add_line("experiment", backend.experiment, findings);
  look_at_blas(patient, backend, findings);
  look_at_openmp(patient, backend, findings);
  return true;
}

/// Physical ones, as mpirun counts them.
int cores_of(const Patient& patient) {
  try {
    return meter::machine({.sys = patient.sys, .proc = patient.proc, .cores = patient.processors})
        .cores;
  } catch (const base::Error&) {  // which the look at the processor tells
    return 1;
  }
}

void look_at_mpi(const Patient& patient, bool trains, Findings& findings) {
  const Answer version = patient.ask({.words = {base::packaged_program("mpirun"), "--version"}});
  if (version.how == Answer::How::not_found) {
    findings.push_back(
        {trains ? State::worth_knowing : State::ok, "MPI",
         "mpirun is not installed: on several nodes, srun or torchrun must start the ranks",
         trains ? "load the cluster's module (module load openmpi), or: sudo "
                  "apt-get install openmpi-bin"
                : ""});
    return;
  }
  const launch::LaunchFacts two{.ranks = 2, .ranks_on_node = 2, .node_cores = cores_of(patient)};
  const launch::Command command = launch::mpirun_starter(two, {"true"}, patient.sys);
  const Answer start = patient.ask(command);
  if (version.how == Answer::How::late || start.how == Answer::How::late) {
    findings.push_back(too_late("MPI", "mpirun"));
    return;
  }
  const std::string name = first_line(version.well() ? version.output : version.errors);
  if (start.well()) {
    findings.push_back({State::ok, "MPI", fmt::format("{}; it can start two ranks", name)});
    return;
  }
  const Answer again = patient.ask(launch::with_mpirun_messages(command));
  const bool explained = again.how == Answer::How::ended && !again.well();
  findings.push_back({trains ? State::wrong : State::worth_knowing, "MPI",
                      fmt::format("{}; it cannot start two ranks: {}", name,
                                  how_it_failed(explained ? again : start)),
                      "for its full message: " + base::shell_command(command.words)});
}

/// A failure is only worth knowing, because the user's programs may run with another Python.
void look_at_python(const Patient& patient, Findings& findings) {
  constexpr const char* imports = R"(import sys
sys.path[:] = filter(None, sys.path)
try:
    import torch, parajoule.torch
except Exception as error:
    sys.exit("%s: %s" % (sys.executable, error))
print("%s loads parajoule.torch with PyTorch %s" % (sys.executable, torch.__version__)))";
  const Answer answer = patient.ask({.words = {"python3", "-Wignore", "-c", imports}});
  if (answer.how == Answer::How::late)
    findings.push_back(too_late("Python", "python3"));
  else if (answer.well())
    findings.push_back({State::ok, "Python", first_line(answer.output)});
  else
    findings.push_back({State::worth_knowing, "Python",
                        "python3 cannot load parajoule.torch; " + how_it_failed(answer),
                        "for Method and energy logs, activate an environment with PyTorch, and "
                        "install Parajoule there"});
}

}  // namespace

Findings program_findings(const Patient& patient) {
  Findings findings;
  look_at_python(patient, findings);
  const bool trains = look_at_train(patient, findings);
  look_at_mpi(patient, trains, findings);
  return findings;
}

}  // namespace parajoule::cli
