#include "runs/launch/mpirun_output.h"

#include <array>
#include <iostream>

#include <poll.h>

namespace parajoule::launch {

void Lines::add(std::string_view text, const LineSink& sink) {
  rest_ += text;
  std::size_t begin = 0;
  for (std::size_t end; (end = rest_.find('\n', begin)) != rest_.npos; begin = end + 1) {
    sink(std::string_view(rest_).substr(begin, end - begin));
  }
  rest_.erase(0, begin);
}

void Lines::finish(const LineSink& sink) {
  if (!rest_.empty()) sink(std::exchange(rest_, {}));
}

bool is_mpirun(const Command& command) { return command.words[0].ends_with("mpirun"); }

void MpirunErrors::add(std::string_view line) {
  if (in_dropped_message_) {
    in_dropped_message_ = !is_frame(line);
  } else if (!held_frame_.empty() && line.ends_with("processes exited with non-zero status,")) {
    held_frame_.clear();
    in_dropped_message_ = true;
  } else {
    release_frame();
    if (!is_frame(line)) return sink_(line);
    held_frame_ = line;
  }
}

void MpirunErrors::release_frame() {
  if (held_frame_.empty()) return;
  sink_(held_frame_);
  held_frame_.clear();
  has_message_ = true;
}

Result run_starter(const Command& command) {
  if (!is_mpirun(command)) return run(command);
  Child child(command);
  std::string output;
  Lines error_lines;
  MpirunErrors errors([](std::string_view line) { std::cerr << std::string(line) + "\n"; });
  const LineSink add_error = [&](std::string_view line) { errors.add(line); };
  std::array pipes{pollfd{child.pipe_of(Child::output), POLLIN, 0},
                   pollfd{child.pipe_of(Child::errors), POLLIN, 0}};
  const auto read_pipes = [&] {
    for (const Child::Stream stream : {Child::output, Child::errors}) {
      std::optional<std::string> text;
      while ((text = child.read(stream)) && !text->empty()) {
        if (stream == Child::output) output += *text;
        if (stream == Child::errors) error_lines.add(*text, add_error);
      }
      if (!text) pipes[stream].fd = -1;
    }
  };
  // An ssh that keeps its connection for later may hold the pipes open after mpirun has ended.
  constexpr int wait_milliseconds = 250;
  while ((pipes[Child::output].fd >= 0 || pipes[Child::errors].fd >= 0) && !child.ended()) {
    poll(pipes.data(), pipes.size(), wait_milliseconds);
    read_pipes();
  }
  const Exit exit = child.wait();
  read_pipes();
  error_lines.finish(add_error);
  errors.release_frame();
  return {.exit = exit, .output = std::move(output)};
}

}  // namespace parajoule::launch
