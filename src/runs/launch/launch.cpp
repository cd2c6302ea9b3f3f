#include "runs/launch/launch.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <set>
#include <span>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/packaged.h"
#include "base/parse.h"
#include "metering/meter/kernel_file.h"
#include "metering/meter/machine.h"
#include "runs/launch/mpirun_output.h"
#include "runs/launch/spawn.h"
#include "runs/terminal/fields.h"

namespace parajoule::launch {
namespace {

constexpr std::string_view mpirun = "mpirun";
// Open MPI 5 has renamed these variables. Each name counts with both versions.
constexpr std::array binding_variables{"OMPI_MCA_hwloc_base_binding_policy",
                                       "PRTE_MCA_hwloc_default_binding_policy", "PRTE_MCA_bindto"};
constexpr std::array hostfile_variables{"OMPI_MCA_orte_default_hostfile",
                                        "PRTE_MCA_prte_default_hostfile"};
constexpr const char* quiet_variable = "OMPI_MCA_orte_execute_quiet";
constexpr int tell_again_milliseconds = 250;
constexpr std::chrono::seconds time_to_leave{5};

/// The ranks under way.
class Running {
 public:
  Running(const Command& command, const Seat& seat)
      : signals_(seat.signals),
        live_(seat.live),
        listening_(seat.listening),
        over_(seat.over),
        child_(command),
        under_mpirun_(is_mpirun(command)) {}

  Ended to_the_end() {
    while (!child_.ended()) {
      wait_for_something();
      for (int signal; (signal = signals_.next()) != 0;) take(signal);
      relay();
      if (!live_.has_reader()) stop("cannot write to standard output: ");
      // Told too early a rank would die of it.
      if (stopping_ && !killed_ && listening_()) child_.tell(SIGUSR1);
      end_stragglers();
    }
    relay();
    mpirun_errors_.release_frame();
    live_.finish();
    return {*child_.ended(), killed_, stopping_, mpirun_explained_ || mpirun_errors_.has_message()};
  }

 private:
  void wait_for_something() {
    std::array<pollfd, 3> files{};
    files[0] = {signals_.file(), POLLIN, 0};
    for (auto stream : {Child::output, Child::errors}) {
      files[1 + stream] = {open_[stream] ? child_.pipe_of(stream) : -1, POLLIN, 0};
    }
    poll(files.data(), files.size(), stopping_ || over_ ? tell_again_milliseconds : -1);
  }

  void end_stragglers() {
    const auto now = std::chrono::steady_clock::now();
    if (!over_ || !over_()) last_under_way_ = now;
    if (now - last_under_way_ < time_to_leave) return;
    last_under_way_ = now;
    child_.tell(SIGTERM);
  }

  void take(int signal) {
    if (signal == SIGCHLD) return;
    if (signal == SIGINT && stopping_) kill_ranks();
    stop("");
  }

  /// mpirun kills its ranks when it is told to end; whoever insists once more leaves it no time.
  void kill_ranks() {
    if (killed_ || !under_mpirun_) {
      child_.kill_group();
    } else {
      child_.tell(SIGTERM);
    }
    killed_ = true;
  }

  void stop(std::string_view why) {
    if (stopping_) return;
    stopping_ = true;
    tell_person(fmt::format("{}stopping after the current step; interrupt again to kill", why));
  }

  void relay() {
    relay(Child::output);
    relay(Child::errors);
  }

  void relay(Child::Stream stream) {
    while (open_[stream]) {
      const auto text = child_.read(stream);
      if (!text) open_[stream] = false;
      if (!text || text->empty()) return;
      lines_[stream].add(*text, [&](std::string_view line) { hand_on(stream, line); });
    }
  }

  void hand_on(Child::Stream stream, std::string_view line) {
    if (stream == Child::errors)
      return under_mpirun_ ? mpirun_errors_.add(line) : tell_person(line);
    if (under_mpirun_ && is_frame(line)) mpirun_explained_ = true;
    if (const auto standing = terminal::parse_standing(line)) return live_.show(*standing);
    live_.print(std::string(line) + "\n");
  }

  void tell_person(std::string_view line) { live_.warn(std::string(line) + "\n"); }

  Signals& signals_;
  terminal::Live& live_;
  std::function<bool()> listening_;
  std::function<bool()> over_;
  std::chrono::steady_clock::time_point last_under_way_ = std::chrono::steady_clock::now();
  Child child_;
  std::array<Lines, 2> lines_;
  std::array<bool, 2> open_{true, true};
  bool under_mpirun_;
  bool stopping_ = false;
  bool killed_ = false;
  bool mpirun_explained_ = false;  ///< on standard output
  MpirunErrors mpirun_errors_{[this](std::string_view line) { tell_person(line); }};
};

/// Returns the value of the first of these variables that has one.
std::optional<std::string> first_value(std::span<const char* const> names) {
  for (const char* name : names)
    if (auto value = base::environment(name); value && !value->empty()) return value;
  return {};
}

/// Open MPI ignores the case of a policy.
std::optional<std::string> binding_policy() {
  const auto policy = first_value(binding_variables);
  return policy ? std::optional(base::lower_case(*policy)) : std::nullopt;
}

/// Whether one of `ranks` with `share` cores each would have cores of two packages. Open MPI 5
/// refuses to bind such a rank, and then starts none.
bool spans_packages(int ranks, int share, const std::filesystem::path& sys) {
  std::map<std::uint64_t, int> package_cores;
  for (const std::vector<int>& core : meter::grouped_by_core(meter::own_cores(), sys)) {
    const auto file =
        fmt::format("devices/system/cpu/cpu{}/topology/physical_package_id", core.front());
    ++package_cores[meter::number_in(sys / file).value_or(0)];
  }
  int fitting = 0;
  for (const auto& [package, cores] : package_cores) fitting += cores / share;
  return package_cores.size() > 1 && fitting < ranks;
}

/// Each rank gets its even share of the cores, for its threads, its loader and its transfers; with
/// more ranks than cores, or with servers that have none, the system shares them out. PE counts
/// cores, not their threads. Open MPI may see fewer cores than the kernel tells: then ranks share
/// them. Whoever has told Open MPI how to bind has told us.
std::vector<std::string> binding(const LaunchFacts& facts, const std::filesystem::path& sys) {
  const auto policy = binding_policy();
  // --oversubscribe would make Open MPI 5 fill the first host's cores here, whatever its slots.
  if (policy && policy != "none") return {"--bind-to", *policy};
  const int share = facts.node_cores / facts.ranks_on_node;
  if (policy || share < 1 || facts.shared_cores || spans_packages(facts.ranks_on_node, share, sys))
    return {"--oversubscribe", "--bind-to", "none"};
  return {"--oversubscribe", "--map-by", fmt::format("slot:PE={}", share), "--bind-to",
          "core:overload-allowed"};
}

/// Whether the user, PBS, LSF or Grid Engine has told Open MPI where the ranks go.
bool open_mpi_places_ranks() {
  if (first_value(hostfile_variables) || binding_policy().value_or("none") != "none") return true;
  std::set<std::string> hosts;
  for (const char* name : {"PBS_NODEFILE", "LSB_DJOB_HOSTFILE", "PE_HOSTFILE"}) {
    std::ifstream file(base::environment(name).value_or(""));
    for (std::string host, rest; file >> host; std::getline(file, rest)) hosts.insert(host);
  }
  return hosts.size() > 1;
}

/// What only one version of Open MPI knows is set here. An unknown variable is ignored, whereas an
/// unknown option starts no rank.
std::map<std::string, std::string> mpirun_variables(const LaunchFacts& facts) {
  // Open MPI 4 waits a second between TERM and KILL, too short for a rank to say that another one
  // died. Open MPI 5 always waits a quarter of a second.
  std::map<std::string, std::string> variables{{"OMPI_MCA_odls_base_sigkill_timeout", "3"},
                                               {"OMPI_MCA_rmaps_base_oversubscribe", "1"},
                                               {quiet_variable, "1"}};
  // Open MPI 5 does not tell the ranks of --enable-recovery.
  if (facts.elastic) variables["OMPI_MCA_orte_enable_recovery"] = "1";
  if (const auto hostfile = first_value(hostfile_variables))
    for (const char* name : hostfile_variables)
      variables[name] = base::environment(name).value_or(*hostfile);
  // mpirun does not start without an ssh. The system's comes first, as it knows the cluster.
  if (const std::string conda = base::conda_folder(); !conda.empty())
    variables["PATH"] = base::environment("PATH").value_or("/bin:/usr/bin") + ":" + conda + "/bin";
  if (geteuid() == 0)
    variables.insert({{"OMPI_ALLOW_RUN_AS_ROOT", "1"}, {"OMPI_ALLOW_RUN_AS_ROOT_CONFIRM", "1"}});
  return variables;
}

constexpr std::string_view variable = "environment.";

}  // namespace

std::string written(const LaunchFacts& facts) {
  terminal::Fields fields;
  fields.put("ranks", long(facts.ranks));
  fields.put("threads", long(facts.threads));
  fields.put("ranks_on_node", long(facts.ranks_on_node));
  fields.put("node_cores", long(facts.node_cores));
  if (facts.shared_cores) fields.put("shared_cores", 1L);
  if (facts.elastic) fields.put("elastic", 1L);
  fields.put("folder", facts.folder.native());
  fields.put("remarks", fmt::format("{}", fmt::join(facts.remarks, "\n")));
  for (const auto& [name, value] : facts.environment)
    fields.put(std::string(variable) + name, value);
  return fields.written();
}

LaunchFacts facts_in(std::string_view text) {
  const terminal::Fields fields = terminal::Fields::parse(text);
  const auto ranks = fields.whole("ranks");
  const auto folder = fields.text("folder");
  if (!ranks || !folder) {
    throw base::Error(base::Fault::bug, "parajoule-train --check did not describe the run");
  }
  LaunchFacts facts{.ranks = int(*ranks),
                    .threads = int(fields.whole("threads").value_or(1)),
                    .ranks_on_node = int(fields.whole("ranks_on_node").value_or(*ranks)),
                    .node_cores = int(fields.whole("node_cores").value_or(1)),
                    .folder = *folder,
                    .shared_cores = fields.whole("shared_cores").has_value(),
                    .elastic = fields.whole("elastic").has_value()};
  std::istringstream remarks(fields.text("remarks").value_or(""));
  for (std::string line; std::getline(remarks, line);) facts.remarks.push_back(line);
  for (const std::string& name : fields.names()) {
    if (name.starts_with(variable)) {
      facts.environment[name.substr(variable.size())] = *fields.text(name);
    }
  }
  return facts;
}

bool has_mpirun() {
  const std::string program = base::packaged_program(std::string(mpirun));
  return program != mpirun || is_installed(program);
}

bool needs_mpirun(const LaunchFacts& facts) {
  return facts.ranks_on_node < facts.ranks || (open_mpi_places_ranks() && has_mpirun());
}

Command starter(const LaunchFacts& facts, const std::vector<std::string>& program) {
  if (needs_mpirun(facts)) return mpirun_starter(facts, program);
  Command command{.words = {}, .environment = facts.environment};
  if (facts.ranks > 1) {
    command.words = {libexec_program("parajoule-spawn"), std::to_string(facts.ranks)};
    if (facts.ranks <= facts.node_cores && !facts.shared_cores && !first_value(binding_variables))
      command.words.push_back("--bind");
    if (facts.elastic) command.words.push_back("--elastic");
  }
  std::ranges::copy(program, std::back_inserter(command.words));
  return command;
}

Command mpirun_starter(const LaunchFacts& facts, const std::vector<std::string>& program,
                       const std::filesystem::path& sys) {
  Command command{.words = {}, .environment = facts.environment};
  if (facts.ranks > 1) {
    command.words = {base::packaged_program(std::string(mpirun)), "-n",
                     std::to_string(facts.ranks)};
    if (facts.elastic) command.words.push_back("--enable-recovery");
    std::ranges::copy(binding(facts, sys), std::back_inserter(command.words));
    command.environment.merge(mpirun_variables(facts));
  }
  std::ranges::copy(program, std::back_inserter(command.words));
  return command;
}

Ended run_ranks(const Command& command, const Seat& seat) {
  try {
    return Running(command, seat).to_the_end();
  } catch (const NotStarted& error) {
    if (!is_mpirun(command) || error.code != ENOENT) throw;
    throw base::Error(
        error.fault,
        fmt::format(
            "{}; start the ranks of several nodes with srun, or apt-get install openmpi-bin",
            error.what()));
  }
}

Command with_mpirun_messages(Command command) {
  command.environment[quiet_variable] = "0";
  return command;
}

std::string own_words(const Command& command) {
  Command again = with_mpirun_messages(command);
  const auto program = std::ranges::find_if(
      again.words, [](const std::string& word) { return word.ends_with("/parajoule-train"); });
  again.words.erase(program, again.words.end());
  again.words.push_back("true");
  Child child(again);
  const Exit exit = child.wait();
  std::string words;
  while (const auto text = child.read(Child::errors)) {
    if (text->empty()) break;
    words += *text;
  }
  if (words.empty()) words = fmt::format("mpirun ended with status {}\n", exit.code);
  return words;
}

}  // namespace parajoule::launch
