#include "training/weather/isolated.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <iostream>
#include <span>

#include <fmt/format.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::weather {

namespace {

using base::Fault;

/// What the child says: one of these, the length of what follows, and a text.
enum class Kind : std::uint8_t { reading, result, error };
struct Message {
  Kind kind = Kind::reading;
  Fault fault = Fault::bug;
  std::uint32_t length = 0;
};

bool write_all(int to, const void* bytes, std::size_t count) {
  const char* at = static_cast<const char*>(bytes);
  while (count > 0) {
    const ssize_t written = write(to, at, count);
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return false;
    at += written;
    count -= std::size_t(written);
  }
  return true;
}

bool read_all(int from, void* bytes, std::size_t count) {
  char* at = static_cast<char*>(bytes);
  while (count > 0) {
    const ssize_t got = read(from, at, count);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return false;
    at += got;
    count -= std::size_t(got);
  }
  return true;
}

void say(int to, Kind kind, const std::string& text, Fault fault = Fault::bug) {
  const Message message{.kind = kind, .fault = fault, .length = std::uint32_t(text.size())};
  // If nobody listens any more, nobody wants the rest.
  if (!write_all(to, &message, sizeof message) || !write_all(to, text.data(), text.size()))
    _exit(EXIT_FAILURE);
}

[[noreturn]] void be_child(int to, const std::function<std::string(const Reading&)>& work) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  try {
    std::filesystem::path last;
    const std::string result = work([&](const std::filesystem::path& file) {
      if (file != last) say(to, Kind::reading, file.string());
      last = file;
    });
    say(to, Kind::result, result);
  } catch (const base::Error& error) {
    say(to, Kind::error, error.what(), error.fault);
  } catch (const std::bad_alloc&) {
    say(to, Kind::error, "out of memory", Fault::environment);
  } catch (const std::exception& error) {
    say(to, Kind::error, error.what());
  }
  std::cout.flush();
  _exit(EXIT_SUCCESS);  // what the parent holds is not ours to end
}

base::Error death(const std::string& file, int status) {
  const std::string by = WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "an early end";
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL)
    return {
        Fault::environment,
        fmt::format("{}: the process was killed while reading it; there may be too little memory",
                    file)};
  return {Fault::input,
          fmt::format("{}: is damaged: the library for its format crashed while reading it ({})",
                      file, by)};
}

}  // namespace

std::string isolated(const std::function<std::string(const Reading&)>& work) {
  std::array<int, 2> ends{};
  std::cout.flush();
  const pid_t child = pipe(ends.data()) == 0 ? fork() : -1;
  if (child < 0)
    throw base::Error(
        Fault::environment,
        fmt::format("cannot start a process for reading files: {}", std::strerror(errno)));
  if (child == 0) {
    close(ends[0]);
    be_child(ends[1], work);
  }
  close(ends[1]);
  std::string file = "the files";
  std::string text;
  Message message;
  bool ended = false;
  while (!ended && read_all(ends[0], &message, sizeof message)) {
    text.resize(message.length);
    if (!read_all(ends[0], text.data(), text.size())) break;
    ended = message.kind != Kind::reading;
    if (!ended) file = text;
  }
  close(ends[0]);
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  if (!ended) throw death(file, status);
  if (message.kind == Kind::error) throw base::Error(message.fault, text);
  return text;
}

}  // namespace parajoule::weather
