#include "apps/hosts/processes.h"

#include <csignal>

#include "apps/cli/sweep_ask.h"

namespace parajoule::hosts {

Processes::~Processes() {
  kill();
  for (Process& process : all_) process.child.wait();
}

void Processes::start(int number, const launch::Command& command) {
  all_.emplace_back(number, command);
}

void Processes::stop() {
  for (Process& process : all_) process.stopping = true;
}

void Processes::kill() {
  for (const Process& process : all_) process.child.kill_group();
}

void Processes::watch(std::vector<pollfd>& files) const {
  for (const Process& process : all_)
    for (const auto stream : {launch::Child::output, launch::Child::errors})
      if (process.open[stream]) files.push_back({process.child.pipe_of(stream), POLLIN, 0});
}

void Processes::Process::read(launch::Child::Stream stream, std::vector<Message>& news) {
  std::string& rest = partial_line[stream];
  while (open[stream]) {
    const auto text = child.read(stream);
    open[stream] = text.has_value();
    if (!text || text->empty()) break;
    rest += *text;
  }
  if (!open[stream] && !rest.empty() && !rest.ends_with('\n')) rest += '\n';
  const char* kind = stream == launch::Child::output ? says::output : says::error;
  for (std::size_t end = 0; (end = rest.find('\n')) != rest.npos; rest.erase(0, end + 1))
    news.push_back({kind, std::to_string(number), rest.substr(0, end)});
}

std::vector<Message> Processes::news() {
  std::vector<Message> news;
  for (auto process = all_.begin(); process != all_.end();) {
    const auto exit = process->child.ended();
    process->read(launch::Child::output, news);
    process->read(launch::Child::errors, news);
    if (process->stopping) process->child.tell(SIGUSR1);
    if (exit)
      news.push_back({says::exited, std::to_string(process->number), std::to_string(exit->code),
                      std::to_string(exit->signal.value_or(0))});
    process = exit ? all_.erase(process) : std::next(process);
  }
  return news;
}

launch::Command rank_command(const Message& start, const comm::Contact& first) {
  launch::Command command{
      .words = {cli::main_program()},
      .environment = {{"RANK", text_at(start, 1)},
                      {"WORLD_SIZE", text_at(start, 2)},
                      {"MASTER_ADDR", first.host},
                      {"PARAJOULE_PORT", std::to_string(port_of_runs(first.port))}}};
  for (std::size_t field = 3; field < start.size(); ++field) command.words.push_back(start[field]);
  return command;
}

}  // namespace parajoule::hosts
