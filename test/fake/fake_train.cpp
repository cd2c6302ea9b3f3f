// Stands in for parajoule-train in the tests of the launcher: what it does stands in FAKE, and no
// torch and no MPI is needed to do it.

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <string>
#include <string_view>
#include <thread>

#include <signal.h>
#include <unistd.h>

#include "fake_run.h"
#include "runs/launch/launch.h"
#include "runs/launch/notes.h"
#include "runs/launch/run_folder.h"
#include "runs/terminal/standing.h"

namespace {

using namespace parajoule;
using namespace std::chrono_literals;

volatile sig_atomic_t asked_to_stop = 0;

std::string variable(const char* name, const char* otherwise) {
  const char* value = std::getenv(name);
  return value ? value : otherwise;
}

int number(const char* name, const char* otherwise) { return std::stoi(variable(name, otherwise)); }

void listen() {
  struct sigaction action{};
  action.sa_handler = [](int) { asked_to_stop = 1; };
  sigaction(SIGUSR1, &action, nullptr);
}

int check(const std::string& act, std::map<std::string, std::string> settings) {
  if (act == "refuse") {
    std::cerr << "parajoule: x.toml:1: epochs = 0: must be at least 1\n";
    return 2;
  }
  if (act == "stop in check") kill(getppid(), SIGUSR1);
  const std::string checkpoints = settings["checkpoints"];
  const auto folder = launch::choose_run_folder(checkpoints.empty() ? "checkpoints" : checkpoints,
                                                {.name = "fake", .settings = act + "\n"},
                                                launch::Begin::resume_if_possible);
  launch::LaunchFacts facts{
      .ranks = number("FAKE_RANKS", "1"),
      .threads = 3,
      .ranks_on_node = number("FAKE_ON_NODE", variable("FAKE_RANKS", "1").c_str()),
      .node_cores = number("FAKE_CORES", "2"),
      .folder = folder.path};
  facts.environment = {{"OPENBLAS_NUM_THREADS", "3"}};
  facts.remarks = {variable("FAKE_REMARK", "")};
  std::cout << launch::written(facts);
  return 0;
}

/// Waits until it is told to stop, or for ever.
int stop(launch::OwnNote& note) {
  while (!asked_to_stop) std::this_thread::sleep_for(20ms);
  note.stopped("after step 12");
  return 0;
}

int sleep_for_ever() {
  while (true) std::this_thread::sleep_for(1s);
}

void speak(int rank) {
  if (rank != 0) return;
  std::cout << terminal::message({.epoch = 1, .epochs = 2, .step = 3, .steps = 4, .loss = 0.5})
            << '\n'
            << "a word for a person" << std::endl;
  std::cerr << "a warning" << std::endl;
}

/// The rank named by FAKE_RANK does `act`; the others wait for their end.
int act_on_one(const std::string& act, int rank, launch::OwnNote& note) {
  const int chosen = number("FAKE_RANK", "1");
  if (act == "fail" && rank == chosen) {
    note.failed(base::Fault::input, "pictures/a.jpg is cut short");
    return 2;
  }
  if (act == "die" && rank == chosen) raise(SIGKILL);
  if (act == "noticed" && rank == chosen) raise(SIGKILL);
  if (act != "noticed") return sleep_for_ever();
  std::this_thread::sleep_for(500ms);
  note.failed(base::Fault::peer, "rank " + std::to_string(chosen) + " is gone");
  return 4;
}

void repeat(int count, char** words) {
  for (int i = 1; i < count; ++i) std::cout << '<' << words[i] << ">\n";
  std::cout << "threads " << variable("OPENBLAS_NUM_THREADS", "none") << '\n'
            << "spins " << variable("GOMP_SPINCOUNT", "as it likes") << '\n';
}

int play(const std::string& act, int rank, const std::string& folder, int count, char** words) {
  if (act == "late") {
    std::ofstream(folder + "/late" + std::to_string(rank)) << "started";
    std::this_thread::sleep_for(1500ms);
  }
  listen();
  launch::OwnNote note(launch::notes_in(folder), rank);
  if (act.starts_with("speak")) speak(rank);
  if (act == "stop" || act == "late" || act == "speak and stop") return stop(note);
  if (act == "deaf") return sleep_for_ever();
  if (act == "repeat") repeat(count, words);
  if (act == "record") {
    const auto settings = cli::fake_settings(count, words);
    if (!cli::fake_run(settings, number("FAKE_MILLISECONDS", "0"),
                       [] { return asked_to_stop != 0; }))
      return note.stopped("after step 12"), 0;
  }
  if (act == "fail" || act == "die" || act == "noticed") return act_on_one(act, rank, note);
  note.ended();
  return 0;
}

}  // namespace

int main(int count, char** words) {
  const std::string act = variable("FAKE", "end");
  std::string folder;
  for (int i = 1; i < count; ++i) {
    const std::string_view word = words[i];
    if (word == "--check") return check(act, cli::fake_settings(count, words));
    if (word.starts_with("--point=")) {
      std::cout << cli::fake_examination(count, words);
      return 0;
    }
    if (word.starts_with("--run=")) folder = word.substr(6);
  }
  if (folder.empty()) {
    std::cout << "started directly\n";
    if (act == "repeat") repeat(count, words);
    return 0;
  }
  return play(act, number("OMPI_COMM_WORLD_RANK", variable("RANK", "0").c_str()), folder, count,
              words);
}
