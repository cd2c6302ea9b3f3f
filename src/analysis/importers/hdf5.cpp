#include "analysis/importers/hdf5.h"

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstring>
#include <exception>
#include <type_traits>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <sys/resource.h>
#include <unistd.h>

#include "analysis/importers/hdf5_library.h"
#include "base/error.h"
#include "base/isolated.h"
#include "base/process.h"

namespace parajoule::importers {

namespace {

// Of H5public.h, H5Gpublic.h, H5Tpublic.h, H5Ipublic.h, the same since version 1.10.
using Json = nlohmann::json;
using Id = std::int64_t;
constexpr Id standard = 0;  // H5P_DEFAULT
constexpr int by_name = 0, upwards = 0;
constexpr int whole_numbers = 0, fractions = 1, letters = 3;  // H5T_INTEGER, H5T_FLOAT, H5T_STRING
constexpr int group_kind = 2, row_kind = 5;                   // H5I_GROUP, H5I_DATASET
constexpr std::int64_t most_numbers = 100'000'000;
constexpr std::size_t most_letters = 1 << 20;
constexpr int deepest = 32;
constexpr int most_items = 1'000'000;  // links of a damaged file may lead back to themselves
constexpr unsigned long long most_attributes = 1000;

struct GroupFacts {  // H5G_info_t
  int storage;
  unsigned long long links;
  std::int64_t order;
  bool mounted;
};

struct Functions {
  Id (*open_file)(const char*, unsigned, Id);
  int (*close_file)(Id);
  int (*facts)(Id, GroupFacts*);
  std::int64_t (*link_name)(Id, const char*, int, int, unsigned long long, char*, std::size_t, Id);
  Id (*open)(Id, const char*, Id);
  int (*close)(Id);
  int (*kind)(Id);
  std::int64_t (*attribute_name)(Id, const char*, int, int, unsigned long long, char*, std::size_t,
                                 Id);
  Id (*open_attribute)(Id, const char*, Id);
  Id (*attribute_type)(Id);
  Id (*attribute_space)(Id);
  int (*read_attribute)(Id, Id, void*);
  int (*close_attribute)(Id);
  int (*type_class)(Id);
  int (*varies)(Id);
  std::size_t (*type_size)(Id);
  int (*close_type)(Id);
  Id (*row_space)(Id);
  Id (*row_type)(Id);
  int (*read_row)(Id, Id, Id, Id, Id, void*);
  std::int64_t (*count)(Id);
  int (*close_space)(Id);
  int (*free_memory)(void*);
  Id* number_type;
};

Functions found(const base::SharedLibrary& library) {
  Functions functions{};
  const auto find = [&](auto*& to, const char* name) {
    to = library.symbol<std::remove_pointer_t<std::remove_reference_t<decltype(to)>>>(name);
    if (!to)
      throw base::Error(base::Fault::environment, fmt::format("the HDF5 library has no {}", name));
  };
  find(functions.open_file, "H5Fopen");
  find(functions.close_file, "H5Fclose");
  find(functions.facts, "H5Gget_info");
  find(functions.link_name, "H5Lget_name_by_idx");
  find(functions.open, "H5Oopen");
  find(functions.close, "H5Oclose");
  find(functions.kind, "H5Iget_type");
  find(functions.attribute_name, "H5Aget_name_by_idx");
  find(functions.open_attribute, "H5Aopen");
  find(functions.attribute_type, "H5Aget_type");
  find(functions.attribute_space, "H5Aget_space");
  find(functions.read_attribute, "H5Aread");
  find(functions.close_attribute, "H5Aclose");
  find(functions.type_class, "H5Tget_class");
  find(functions.varies, "H5Tis_variable_str");
  find(functions.type_size, "H5Tget_size");
  find(functions.close_type, "H5Tclose");
  find(functions.row_space, "H5Dget_space");
  find(functions.row_type, "H5Dget_type");
  find(functions.read_row, "H5Dread");
  find(functions.count, "H5Sget_simple_extent_npoints");
  find(functions.close_space, "H5Sclose");
  find(functions.free_memory, "H5free_memory");
  find(functions.number_type, "H5T_NATIVE_DOUBLE_g");
  return functions;
}

/// An identifier of the library that is closed when it goes.
class Held {
 public:
  Held(Id id, int (*close)(Id)) : id_(id), close_(close) {}
  ~Held() {
    if (id_ >= 0) close_(id_);
  }
  Held(const Held&) = delete;
  Held& operator=(const Held&) = delete;
  Id id() const { return id_; }
  explicit operator bool() const { return id_ >= 0; }

 private:
  Id id_;
  int (*close_)(Id);
};

/// A name, asked for twice: how long it is, and then itself.
template <class Ask>
std::optional<std::string> name_of(const Ask& ask) {
  const std::int64_t size = ask(nullptr, 0);
  if (size <= 0 || std::size_t(size) > most_letters) return {};
  std::string text(std::size_t(size) + 1, '\0');
  ask(text.data(), text.size());
  text.resize(std::min(text.find('\0'), text.size()));
  return text;
}

class Walk {
 public:
  explicit Walk(const Functions& functions) : call(functions) {}

  Json item(Id id, int depth) {
    if (++items_ > most_items || depth > deepest)
      throw base::Error(base::Fault::input, "its links form a loop");
    Json found = {{"attributes", attributes(id)}};
    const int kind = call.kind(id);
    if (kind == group_kind) found["items"] = group(id, depth);
    if (kind == row_kind)
      if (auto bytes = row(id)) found["row"] = Json::binary(std::move(*bytes));
    return found;
  }

 private:
  Json group(Id id, int depth) {
    Json items = Json::object();
    GroupFacts facts{};
    if (call.facts(id, &facts) < 0) return items;
    for (unsigned long long i = 0; i < std::min(facts.links, 1ULL * most_items); ++i) {
      const auto name = name_of([&](char* to, std::size_t size) {
        return call.link_name(id, ".", by_name, upwards, i, to, size, standard);
      });
      if (!name) break;
      const Held held(call.open(id, name->c_str(), standard), call.close);
      if (held) items[*name] = item(held.id(), depth + 1);
    }
    return items;
  }

  Json attributes(Id id) {
    Json all = Json::object();
    for (unsigned long long i = 0; i < most_attributes; ++i) {
      const auto name = name_of([&](char* to, std::size_t size) {
        return call.attribute_name(id, ".", by_name, upwards, i, to, size, standard);
      });
      if (!name) break;
      const Held held(call.open_attribute(id, name->c_str(), standard), call.close_attribute);
      if (!held) continue;
      const Held type(call.attribute_type(held.id()), call.close_type);
      const Held space(call.attribute_space(held.id()), call.close_space);
      if (!type || !space || call.count(space.id()) != 1) continue;
      const int kind = call.type_class(type.id());
      if (kind == letters) {
        if (auto found = text(held.id(), type.id())) all[*name] = std::move(*found);
      } else if (kind == whole_numbers || kind == fractions) {
        double number = 0;
        if (call.read_attribute(held.id(), *call.number_type, &number) >= 0) all[*name] = number;
      }
    }
    return all;
  }

  std::optional<std::string> text(Id attribute, Id type) {
    if (call.varies(type) > 0) {
      char* read = nullptr;
      if (call.read_attribute(attribute, type, &read) < 0 || !read) return {};
      std::string text = read;
      call.free_memory(read);
      return text;
    }
    const std::size_t size = call.type_size(type);
    if (size == 0 || size > most_letters) return {};
    std::string text(size, '\0');
    if (call.read_attribute(attribute, type, text.data()) < 0) return {};
    text.resize(std::min(text.find('\0'), size));
    return text;
  }

  std::optional<std::vector<std::uint8_t>> row(Id id) {
    const Held space(call.row_space(id), call.close_space);
    const Held type(call.row_type(id), call.close_type);
    if (!space || !type) return {};
    const int kind = call.type_class(type.id());
    const std::int64_t count = call.count(space.id());
    if ((kind != whole_numbers && kind != fractions) || count < 0 || count > most_numbers)
      return {};
    std::vector<std::uint8_t> bytes(std::size_t(count) * sizeof(double));
    if (count > 0 && call.read_row(id, *call.number_type, 0, 0, standard, bytes.data()) < 0)
      return {};
    return bytes;
  }

  const Functions& call;
  int items_ = 0;
};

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

Json hdf5_tree(const std::string& file, const std::string& library) {
  const base::SharedLibrary loaded = hdf5_library(library);
  const Functions call = found(loaded);
  const Held opened(call.open_file(file.c_str(), 0, standard), call.close_file);
  if (!opened)
    throw base::Error(base::Fault::input,
                      fmt::format("{}: HDF5 cannot read it; it may be cut short", file));
  const Held root(call.open(opened.id(), "/", standard), call.close);
  if (!root)
    throw base::Error(base::Fault::input, fmt::format("{}: the HDF5 file has no content", file));
  try {
    return Walk(call).item(root.id(), 0);
  } catch (const base::Error& error) {
    throw base::Error(base::Fault::input, fmt::format("{}: {}", file, error.what()));
  }
}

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
