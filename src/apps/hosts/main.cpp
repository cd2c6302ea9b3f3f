// parajoule-hosts: a study on a list of hosts. `parajoule sweep` checks its arguments and becomes
// this program:
//
//   parajoule-hosts await|ssh|dry-run STUDY HOST...    on the first host
//   parajoule-hosts join FIRST NAME                    on the others

#include <algorithm>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <utility>

#include <fmt/format.h>

#include "apps/cli/sweep_run.h"
#include "apps/cli/sweep_study.h"
#include "apps/hosts/agent.h"
#include "apps/hosts/host_set.h"
#include "apps/trainer/contact.h"
#include "base/plain_file.h"
#include "runs/launch/cause.h"
#include "runs/launch/exit_status.h"
#include "runs/study/hosts.h"

namespace parajoule::hosts {
namespace {

// One run of a study on its hosts: start the ranks, wait for all of them, and find out how it went.

struct Rank {
  /// The ways to end, from the likeliest first cause of a failure to the least likely.
  enum State { lost, crashed, failed, failed_by_peer, killed, stopped, done, running };

  std::size_t host = 0;
  State state = running;
  int status = launch::rank_died;
  std::string last_words = {};
};

class HostedRun {
 public:
  HostedRun(const study::Study& study, const study::Run& run, HostSet& hosts)
      : study_(study), run_(run), hosts_(hosts), output_(run) {
    for (std::int64_t rank = 0; rank < cli::ranks_of(run); ++rank)
      ranks_.push_back({.host = study::host_of_rank(rank, hosts.names().size())});
  }

  cli::Ran to_the_end() {
    const auto since = Clock::now();
    output_.show(placement() + '\n');
    for (std::size_t host = 0; host < hosts_used(); ++host) start_on(host);
    while (std::ranges::contains(ranks_, Rank::running, &Rank::state)) {
      for (const Message& news : hosts_.news()) take(news);
      note_lost_hosts();
      end_ranks();
    }
    cli::Ran ran = verdict();
    ran.asked = hosts_.asked();
    ran.took = Clock::now() - since;
    if (ran.status == launch::done && !study_.keep_checkpoints) tell_all({says::tidy});
    return ran;
  }

 private:
  std::size_t hosts_used() const { return std::min(ranks_.size(), hosts_.names().size()); }
  std::string placement() const {
    return study::placement_text(cli::ranks_of(run_), hosts_.names());
  }
  const std::string& host_name(const Rank& rank) const { return hosts_.names()[rank.host]; }

  void tell_all(const Message& message) {
    for (std::size_t host = 0; host < hosts_used(); ++host) hosts_.send(host, message);
  }

  void start_on(std::size_t host) {
    std::filesystem::path experiment = run_.folder / "experiment.toml";
    if (host != 0) {
      const std::string text = base::piped_text(experiment);
      // Each host writes a copy with its own name, in case they do share the folder.
      experiment.replace_filename(fmt::format("experiment.{}.toml", host));
      hosts_.send(host, {says::prepare, experiment.string(), text});
    }
    std::vector<std::string> words = cli::train_command(study_, run_).words;
    words.back() = experiment;
    for (std::size_t rank = 0; rank < ranks_.size(); ++rank) {
      if (ranks_[rank].host != host) continue;
      Message start = {says::start, std::to_string(rank), std::to_string(ranks_.size())};
      start.insert(start.end(), words.begin() + 1, words.end());
      hosts_.send(host, start);
    }
  }

  void take(const Message& news) {
    const auto number = std::size_t(number_at(news, 1));
    base::ensure(number < ranks_.size(), "a host reports on the ranks of the run");
    Rank& rank = ranks_[number];
    if (news[0] != says::exited) {
      const std::string line = text_at(news, 2);
      if (news[0] == says::error) rank.last_words = line;
      output_.show(number == 0 ? line + '\n' : fmt::format("[{}] {}\n", host_name(rank), line));
    } else if (const int signal = number_at(news, 3); signal != 0) {
      rank.state = killed_ ? Rank::killed : Rank::crashed;
      rank.last_words =
          fmt::format("rank {} on {} was killed by signal {}", number, host_name(rank), signal);
    } else {
      rank.status = number_at(news, 2);
      rank.state = state_after(rank.status);
    }
  }

  static Rank::State state_after(int status) {
    if (status == launch::done) return Rank::done;
    if (status == launch::stopped) return Rank::stopped;
    return status == launch::rank_died ? Rank::failed_by_peer : Rank::failed;
  }

  void note_lost_hosts() {
    for (Rank& rank : ranks_) {
      if (rank.state != Rank::running || hosts_.present(rank.host)) continue;
      rank.state = Rank::lost;
      rank.last_words = fmt::format("host {} was lost: its sweep has ended, or it does not answer",
                                    host_name(rank));
      output_.show(rank.last_words + '\n');
    }
  }

  bool can_go_on() const {
    if (ranks_[0].state != Rank::running || hosts_.insisted()) return false;
    // After the others have finished or stopped, rank 0 may write for long.
    return cli::is_elastic(run_) || std::ranges::all_of(ranks_, [](const Rank& rank) {
             return rank.state >= Rank::stopped;
           });
  }

  /// Ranks are asked to stop, then killed; a host that does not confirm even that is given up.
  void end_ranks() {
    if (can_go_on()) last_healthy_ = Clock::now();
    const auto waited = Clock::now() - last_healthy_;
    if ((hosts_.asked() || !can_go_on()) && !std::exchange(stopping_, true)) {
      if (hosts_.asked())
        output_.show("stopping after the current step; interrupt again to kill\n");
      tell_all({says::stop});
    }
    if ((hosts_.insisted() || waited > grace_period) && !std::exchange(killed_, true)) {
      killed_at_ = Clock::now();
      tell_all({says::kill});
    }
    constexpr std::chrono::seconds to_confirm{10};
    if (!killed_ || Clock::now() - killed_at_ < to_confirm) return;
    for (const Rank& rank : ranks_)
      if (rank.state == Rank::running) hosts_.drop(rank.host);
  }

  cli::Ran verdict() const {
    if (ranks_[0].state == Rank::done) return {};
    // An elastic run outlives all ranks but rank 0.
    const Rank& cause =
        cli::is_elastic(run_) ? ranks_[0] : *std::ranges::min_element(ranks_, {}, &Rank::state);
    if (cause.state <= Rank::crashed) return {.status = cause.status, .why = cause.last_words};
    if (cause.host != 0)
      return {.status = cause.status,
              .why = fmt::format("on {}: {}", host_name(cause), cause.last_words)};
    // Rank 0 also speaks for other ranks, and names them by number.
    return {.status = cause.status, .why = fmt::format("{} ({})", cause.last_words, placement())};
  }

  const study::Study& study_;
  const study::Run& run_;
  HostSet& hosts_;
  cli::RunOutput output_;
  std::vector<Rank> ranks_;
  Clock::time_point last_healthy_ = Clock::now();
  Clock::time_point killed_at_;
  bool stopping_ = false;
  bool killed_ = false;
};

/// The run must have its folder, which gets the output of all ranks. Throws like `HostSet::gather`.
cli::Ran run_on_hosts(const study::Study& study, const study::Run& run, HostSet& hosts) {
  hosts.gather();
  if (hosts.asked()) return {.status = launch::stopped, .asked = true};
  return HostedRun(study, run, hosts).to_the_end();
}

// The two roles of the program.

/// The first host by its name, with or without a port.
comm::Contact contact_at(const std::string& first) {
  if (first.starts_with('[') || std::ranges::count(first, ':') == 1)
    return trainer::contact_to_join(first, base::environment);
  return trainer::contact_of({}, [&](std::string_view name) -> std::optional<std::string> {
    if (name == "MASTER_ADDR") return first;
    if (name == "MASTER_PORT") return std::to_string(default_port);
    if (name == "TORCHELASTIC_USE_AGENT_STORE") return {};
    return base::environment(name);
  });
}

/// The launcher's variables describe the hosts. The ranks of the runs must not inherit them.
void forget_launcher() {
  for (const char* name :
       {"RANK", "WORLD_SIZE", "TORCHELASTIC_RUN_ID", "TORCHELASTIC_USE_AGENT_STORE",
        "LOCAL_WORLD_SIZE", "SLURM_STEP_ID", "OMPI_COMM_WORLD_RANK", "PMI_RANK"})
    unsetenv(name);
}

std::string ending_text(int status) {
  if (status == launch::done) return "the study is done; the first host has the results";
  if (status == launch::stopped)
    return "the study was stopped; start the same commands again to continue";
  return "the study has ended with failed runs; the first host shows why";
}

int lead(const std::vector<std::string>& words, comm::Contact contact, Start start) {
  study::Study study = study::read_study(words[1]);
  study.slurm.reset();
  study.hosts.assign(words.begin() + 2, words.end());
  if (start != Start::launcher && contact.listen.empty())
    contact.host = reachable_address(contact.host, study.hosts.back());
  launch::Signals signals;
  HostSet hosts(study.hosts, start, contact, signals);
  try {
    // A launcher tells only the hosts' numbers, and runs count for the machines that they ran on.
    if (start == Start::launcher) {
      hosts.gather();
      study.hosts = hosts.host_names();
    }
    const cli::SweepRequest request{.file = words[1], .dry_run = words[0] == "dry-run"};
    const auto train = [&](const study::Run& run) { return run_on_hosts(study, run, hosts); };
    const int status =
        hosts.asked() ? int(launch::stopped) : cli::sweep_study(study, request, {signals, train});
    hosts.dismiss(status, request.dry_run ? "the first host shows the runs" : ending_text(status));
    return status;
  } catch (const base::Error& error) {
    hosts.dismiss(launch::status_of(error.fault),
                  fmt::format("the first host has ended the study: {}", error.what()));
    throw;
  }
}

int act(const std::vector<std::string>& words) {
  if (words.size() < 3)
    throw base::Error(base::Fault::usage, "start this program with `parajoule sweep`");
  const bool joins = words[0] == "join";
  const launch::Place place = launch::place_in(base::environment).value_or(launch::Place{});
  const bool launched = place.ranks > 1;
  const comm::Contact contact =
      launched ? trainer::contact_of(place, base::environment) : contact_at(words[joins ? 1 : 2]);
  forget_launcher();
  if (joins) return join_study(contact, words[2]);
  if (launched) return lead(words, contact, Start::launcher);
  return lead(words, contact, words[0] == "ssh" ? Start::ssh : Start::by_hand);
}

}  // namespace

}  // namespace parajoule::hosts

int main(int count, char** arguments) {
  try {
    return parajoule::hosts::act({arguments + 1, arguments + count});
  } catch (...) {
    return parajoule::launch::tell_failure(std::current_exception());
  }
}
