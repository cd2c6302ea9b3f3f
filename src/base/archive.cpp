#include "base/archive.h"

#include <algorithm>
#include <cstring>
#include <numeric>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"

namespace parajoule::base {
namespace {

std::vector<std::int64_t> shape_of(Vector values, const std::vector<std::int64_t>& given) {
  if (given.empty()) return {std::int64_t(values.count())};
  const std::int64_t count =
      std::accumulate(given.begin(), given.end(), std::int64_t{1}, std::multiplies<>{});
  if (count != std::int64_t(values.count()))
    ensure(false, fmt::format("a shape of {} elements has as many as its vector, {}", count,
                              values.count()));
  return given;
}

std::size_t bytes_for(Element element, const std::vector<std::int64_t>& shape) {
  std::size_t bytes = bytes_of(element);
  for (const std::int64_t extent : shape) bytes *= std::size_t(extent);
  return bytes;
}

/// These bytes as what `values` can be copied to and from, wherever they are.
Vector on_host(std::vector<std::byte>& bytes, Vector values) {
  return {bytes.data(), values.count(), values.element(), Place::host, values.operations()};
}

std::string described(Element element, const std::vector<std::int64_t>& shape) {
  return fmt::format("{} [{}]", name_of(element), fmt::join(shape, ", "));
}

template <class T>
T only(std::string_view name, const Archive& archive) {
  T value;
  archive.get(name, Vector(std::span(&value, 1)));
  return value;
}

}  // namespace

std::size_t Archive::Entry::size() const {
  return source ? bytes_for(element, shape) : bytes.size();
}

void Archive::Entry::read(std::size_t offset, std::span<std::byte> to) const {
  ensure(offset <= size() && to.size() <= size() - offset, "what is read lies in its entry");
  if (to.empty()) return;
  if (source)
    source(offset, to);
  else
    std::memcpy(to.data(), bytes.data() + offset, to.size());
}

void Archive::Entry::for_each_chunk(const std::function<void(std::span<std::byte>)>& visit) const {
  std::vector<std::byte> chunk;
  for (std::size_t offset = 0; offset < size(); offset += chunk_bytes) {
    chunk.resize(std::min(chunk_bytes, size() - offset));
    read(offset, chunk);
    visit(chunk);
  }
}

Archive::Entry Archive::Entry::owning() const {
  Entry copy{element, shape, std::vector<std::byte>(size())};
  read(0, copy.bytes);
  return copy;
}

bool Archive::Entry::operator==(const Entry& other) const {
  return element == other.element && shape == other.shape && owning().bytes == other.owning().bytes;
}

Archive Archive::borrowing() {
  Archive archive;
  archive.borrows_ = true;
  return archive;
}

Archive Archive::owning() const {
  Archive copy;
  for (const auto& [name, entry] : entries_) copy.put(name, entry.owning());
  return copy;
}

void Archive::put(std::string_view name, Vector values, std::vector<std::int64_t> shape) {
  ensure(values.place() != Place::nowhere, "what is archived has elements");
  Entry entry{values.element(), shape_of(values, shape), std::vector<std::byte>(values.bytes())};
  if (!values.empty()) on_host(entry.bytes, values).copy(values);
  put(name, std::move(entry));
}

void Archive::lend(std::string_view name, Vector values, std::vector<std::int64_t> shape) {
  if (!borrows_ || values.place() != Place::host) return put(name, values, std::move(shape));
  const auto source = [values](std::size_t offset, std::span<std::byte> to) {
    std::memcpy(to.data(), static_cast<const std::byte*>(values.data()) + offset, to.size());
  };
  put(name, Entry{values.element(), shape_of(values, shape), {}, source});
}

void Archive::put(std::string_view name, Entry entry) {
  const bool fresh = entries_.emplace(std::string(name), std::move(entry)).second;
  if (!fresh) ensure(false, fmt::format("'{}' is stored once", name));
}

void Archive::put(std::string_view name, std::int64_t value) {
  put(name, Vector(std::span(&value, 1)));
}

void Archive::put(std::string_view name, double value) { put(name, Vector(std::span(&value, 1))); }

void Archive::put(std::string_view name, std::string_view text) {
  std::vector<std::byte> bytes(text.size());
  std::ranges::transform(text, bytes.begin(), [](char letter) { return std::byte(letter); });
  put(name, Vector(std::span(bytes)));
}

void Archive::put(std::string_view name, std::span<const std::int64_t> values) {
  std::vector<std::int64_t> own(values.begin(), values.end());
  put(name, Vector(std::span(own)));
}

void Archive::get(std::string_view name, Vector values,
                  const std::vector<std::int64_t>& shape) const {
  ensure(values.place() != Place::nowhere, "what is read from an archive has a place");
  const Entry& entry = at(name, values.element(), shape_of(values, shape));
  if (values.empty()) return;
  if (values.place() == Place::host) {
    entry.read(0, {static_cast<std::byte*>(values.data()), values.bytes()});
  } else {
    std::vector<std::byte> bytes = entry.owning().bytes;
    values.copy(on_host(bytes, values));
  }
}

std::int64_t Archive::whole(std::string_view name) const { return only<std::int64_t>(name, *this); }
double Archive::number(std::string_view name) const { return only<double>(name, *this); }

std::string Archive::text(std::string_view name) const {
  const Entry& entry = at(name);
  if (entry.element != Element::byte)
    throw Error(Fault::input, fmt::format("checkpoint: '{}' has {}, but text is expected", name,
                                          described(entry.element, entry.shape)));
  std::string text(entry.size(), ' ');
  entry.read(0, std::as_writable_bytes(std::span(text)));
  return text;
}

std::vector<std::int64_t> Archive::wholes(std::string_view name) const {
  std::vector<std::int64_t> values(at(name).size() / sizeof(std::int64_t));
  get(name, Vector(std::span(values)));
  return values;
}

Archive Archive::part(std::string_view prefix) const {
  const std::string begin = fmt::format("{}.", prefix);
  Archive part;
  for (auto entry = entries_.lower_bound(begin);
       entry != entries_.end() && entry->first.starts_with(begin); ++entry)
    part.entries_.emplace(entry->first.substr(begin.size()), entry->second);
  return part;
}

void Archive::nest(std::string_view prefix, const Archive& part) {
  for (const auto& [name, entry] : part.entries_) put(fmt::format("{}.{}", prefix, name), entry);
}

const Archive::Entry& Archive::at(std::string_view name) const {
  const auto found = entries_.find(name);
  if (found == entries_.end())
    throw Error(Fault::input,
                fmt::format("checkpoint: '{}' is missing; resume with the settings it was written "
                            "with",
                            name));
  return found->second;
}

const Archive::Entry& Archive::at(std::string_view name, Element element,
                                  const std::vector<std::int64_t>& shape) const {
  const Entry& entry = at(name);
  if (entry.element == element && entry.shape == shape && entry.size() == bytes_for(element, shape))
    return entry;
  throw Error(
      Fault::input,
      fmt::format("checkpoint: '{}' has {}, but {} is expected; resume with the settings it "
                  "was written with",
                  name, described(entry.element, entry.shape), described(element, shape)));
}

}  // namespace parajoule::base
