#include "analysis/importers/hdf5.h"

#include <csignal>
#include <cstring>
#include <exception>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/resource.h>
#include <unistd.h>

#include "analysis/importers/hdf5_tree.h"
#include "base/error.h"
#include "base/isolated.h"
#include "base/process.h"

namespace parajoule::importers {
namespace {

using Json = nlohmann::json;

constexpr rlim_t most_seconds = 600;  // of processor time: damage can also send it round in circles

/// Runs in the child process. Returns the tree in CBOR.
std::string packed_tree(const std::string& file, const std::string& library) {
  const rlimit no_core{0, 0}, time{most_seconds, most_seconds};
  setrlimit(RLIMIT_CORE, &no_core);
  setrlimit(RLIMIT_CPU, &time);
  base::redirect(STDERR_FILENO, "/dev/null", O_WRONLY);  // libc's words on a heap that is broken
  try {
    std::string bytes;
    Json::to_cbor(hdf5_tree(file, library), bytes);
    return bytes;
  } catch (const base::Error&) {
    throw;
  } catch (const std::exception& error) {
    throw base::Error(base::Fault::input,
                      fmt::format("{}: cannot be read: {}", file, error.what()));
  }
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
  std::string how = "failed";
  try {
    const std::string bytes =
        base::isolated([&](const auto&) { return packed_tree(file, library); });
    if (Json tree = Json::from_cbor(bytes, true, false); !tree.is_discarded())
      return Hdf5Item(std::move(tree));
  } catch (const base::Crash& crash) {
    if (crash.signal != 0)
      how = crash.signal == SIGXCPU ? "took too long"
                                    : fmt::format("crashed ({})", strsignal(crash.signal));
  }
  throw base::Error(base::Fault::input,
                    fmt::format("{}: is damaged: the HDF5 library {} while reading it", file, how));
}

}  // namespace parajoule::importers
