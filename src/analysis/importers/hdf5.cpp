#include "analysis/importers/hdf5.h"

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "analysis/importers/hdf5_tree.h"
#include "base/error.h"

namespace parajoule::importers {
namespace {

using Json = nlohmann::json;

constexpr rlim_t most_seconds = 600;  // of processor time: damage can also send it round in circles

/// What the process of its own has to tell, in CBOR: the tree, or whose fault it was and why.
std::vector<std::uint8_t> told(const std::string& file, const std::string& library) {
  try {
    return Json::to_cbor({{"tree", hdf5_tree(file, library)}});
  } catch (const base::Error& error) {
    return Json::to_cbor({{"fault", int(error.fault)}, {"why", error.what()}});
  } catch (const std::exception& error) {
    return Json::to_cbor({{"fault", int(base::Fault::input)},
                          {"why", fmt::format("{}: cannot be read: {}", file, error.what())}});
  }
}

[[noreturn]] void read_and_tell(const std::string& file, const std::string& library, int to) {
  const rlimit no_core{0, 0}, time{most_seconds, most_seconds};
  setrlimit(RLIMIT_CORE, &no_core);
  setrlimit(RLIMIT_CPU, &time);
  const int nowhere = open("/dev/null", O_WRONLY);  // libc's words on a heap that is broken
  dup2(nowhere, STDERR_FILENO);
  const std::vector<std::uint8_t> bytes = told(file, library);
  for (std::size_t at = 0; at < bytes.size();) {
    const ssize_t written = write(to, bytes.data() + at, bytes.size() - at);
    if (written < 0 && errno != EINTR) _exit(EXIT_FAILURE);
    if (written > 0) at += std::size_t(written);
  }
  _exit(EXIT_SUCCESS);
}

std::vector<std::uint8_t> all_of(int from) {
  std::vector<std::uint8_t> bytes;
  std::vector<std::uint8_t> part(1 << 16);
  for (;;) {
    const ssize_t count = ::read(from, part.data(), part.size());
    if (count == 0 || (count < 0 && errno != EINTR)) return bytes;
    if (count > 0) bytes.insert(bytes.end(), part.begin(), part.begin() + count);
  }
}

base::Error cannot_start(const std::string& what) {
  return {base::Fault::environment,
          fmt::format("cannot {} to read HDF5: {}", what, std::strerror(errno))};
}

const Json* member(const Json& place, const char* kind, const std::string& name) {
  const auto all = place.find(kind);
  if (all == place.end() || !all->is_object()) return nullptr;
  const auto found = all->find(name);
  return found == all->end() ? nullptr : &*found;
}

}  // namespace

Hdf5Item::Hdf5Item(Json tree)
    : tree_(std::make_shared<const Json>(std::move(tree))), at_(tree_.get()) {}

std::vector<std::string> Hdf5Item::names() const {
  std::vector<std::string> names;
  if (const auto items = at_->find("items"); items != at_->end())
    for (const auto& [name, item] : items->items()) names.push_back(name);
  return names;
}

std::optional<Hdf5Item> Hdf5Item::item(const std::string& path) const {
  const std::size_t slash = path.find('/');
  const Json* found = member(*at_, "items", path.substr(0, slash));
  if (!found) return {};
  const Hdf5Item inner(tree_, *found);
  return slash == std::string::npos ? inner : inner.item(path.substr(slash + 1));
}

std::optional<std::string> Hdf5Item::text(const std::string& attribute) const {
  const Json* found = member(*at_, "attributes", attribute);
  if (!found || !found->is_string()) return {};
  return found->get<std::string>();
}

std::optional<double> Hdf5Item::number(const std::string& attribute) const {
  const Json* found = member(*at_, "attributes", attribute);
  if (!found || !found->is_number()) return {};
  return found->get<double>();
}

std::optional<std::vector<double>> Hdf5Item::row() const {
  const auto found = at_->find("row");
  if (found == at_->end() || !found->is_binary()) return {};
  const std::vector<std::uint8_t>& bytes = found->get_binary();
  std::vector<double> values(bytes.size() / sizeof(double));
  if (!values.empty()) std::memcpy(values.data(), bytes.data(), values.size() * sizeof(double));
  return values;
}

Hdf5Item open_hdf5(const std::string& file, const std::string& library) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) throw cannot_start("make a pipe");
  const pid_t child = fork();
  if (child == 0) read_and_tell(file, library, ends[1]);
  close(ends[1]);
  const auto bytes = child < 0 ? std::vector<std::uint8_t>() : all_of(ends[0]);
  close(ends[0]);
  if (child < 0) throw cannot_start("start a process");
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  Json answer = Json::from_cbor(bytes, true, false);
  if (status != 0 || !answer.is_object())
    throw base::Error(
        base::Fault::input,
        fmt::format("{}: is damaged: the HDF5 library {} while reading it", file,
                    WIFSIGNALED(status) && WTERMSIG(status) == SIGXCPU ? "took too long"
                    : WIFSIGNALED(status) ? fmt::format("crashed ({})", strsignal(WTERMSIG(status)))
                                          : "failed"));
  if (const auto tree = answer.find("tree"); tree != answer.end())
    return Hdf5Item(std::move(*tree));
  throw base::Error(base::Fault(answer.value("fault", int(base::Fault::input))),
                    answer.value("why", file + ": cannot be read"));
}

}  // namespace parajoule::importers
