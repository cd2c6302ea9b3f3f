#include "base/isolated.h"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <iostream>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/process.h"

namespace parajoule::base {
namespace {

/// The child sends this before each text: the files that it reads, then its result or its error.
struct Header {
  enum Kind { reading, result, error } kind;
  Fault fault;
  std::size_t length;
};

void say(int to, Header::Kind kind, std::string_view text, Fault fault = Fault::bug) {
  const Header header{.kind = kind, .fault = fault, .length = text.size()};
  // If nobody listens any more, nobody wants the rest.
  if (!write_all(to, {reinterpret_cast<const char*>(&header), sizeof header}) ||
      !write_all(to, text))
    _exit(EXIT_FAILURE);
}

[[noreturn]] void be_child(int to, const std::function<std::string(const NowReading&)>& work) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  try {
    std::filesystem::path last;
    say(to, Header::result, work([&](const std::filesystem::path& file) {
          if (file != last) say(to, Header::reading, file.native());
          last = file;
        }));
  } catch (const Error& error) {
    say(to, Header::error, error.what(), error.fault);
  } catch (const std::bad_alloc&) {
    say(to, Header::error, "out of memory", Fault::environment);
  } catch (const std::exception& error) {
    say(to, Header::error, error.what());
  }
  std::cout.flush();
  _exit(EXIT_SUCCESS);  // the parent's destructors must not run here
}

Error crash_error(const std::string& file, int signal) {
  if (signal == SIGKILL)
    return {Fault::environment,
            file + ": the process was killed while reading it; there may be too little memory"};
  return {Fault::input,
          fmt::format("{}: is damaged: the library for its format crashed while reading it ({})",
                      file, signal ? strsignal(signal) : "an early end")};
}

}  // namespace

Crash::Crash(const std::string& file, int signal)
    : Error(crash_error(file, signal)), signal(signal) {}

std::string isolated(const std::function<std::string(const NowReading&)>& work) {
  int ends[2];
  std::cout.flush();
  const pid_t child = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
  if (child < 0)
    throw Error(Fault::environment,
                fmt::format("cannot start a process for reading files: {}", std::strerror(errno)));
  close(ends[child == 0 ? 0 : 1]);
  if (child == 0) be_child(ends[1], work);
  std::string said = read_all(ends[0]), file = "the files";
  close(ends[0]);
  const int status = wait_for(child);
  Header header{};
  for (std::size_t at = 0; said.size() - at >= sizeof header; at += header.length) {
    std::memcpy(&header, said.data() + at, sizeof header);
    at += sizeof header;
    if (header.length > said.size() - at) break;
    if (header.kind == Header::result) return std::move(said.erase(0, at));
    if (header.kind == Header::error) throw Error(header.fault, said.substr(at));
    file = said.substr(at, header.length);
  }
  throw Crash(file, WIFSIGNALED(status) ? WTERMSIG(status) : 0);
}

}  // namespace parajoule::base
