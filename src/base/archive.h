#pragma once

// What a part stores in a checkpoint: named arrays and numbers. It knows no file; `train/` writes
// it to one.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/vector.h"

namespace parajoule::base {

class Archive {
 public:
  /// A source fills `to` with an entry's bytes from `offset` on. It is asked for whole elements.
  using Source = std::function<void(std::size_t offset, std::span<std::byte> to)>;

  /// An entry has its own bytes, or a source for bytes that lie in a file or in borrowed memory.
  struct Entry {
    Element element;
    std::vector<std::int64_t> shape;
    std::vector<std::byte> bytes;
    Source source = {};

    std::size_t size() const;  ///< in bytes
    void read(std::size_t offset, std::span<std::byte> to) const;
    /// Calls `visit` with all bytes in order, at most `chunk_bytes` at a time.
    void for_each_chunk(const std::function<void(std::span<std::byte>)>& visit) const;
    /// A copy that has its own bytes.
    Entry owning() const;
    bool operator==(const Entry& other) const;
  };
  static constexpr std::size_t chunk_bytes = std::size_t{1} << 18;

  /// An archive that does not copy what it is lent. It shows later changes of those values.
  static Archive borrowing();
  /// A copy whose entries have their own bytes.
  Archive owning() const;

  /// Stores a copy. A name stored twice is a bug. An empty shape means one dimension.
  void put(std::string_view name, Vector values, std::vector<std::int64_t> shape = {});
  void put(std::string_view name, std::int64_t value);
  void put(std::string_view name, double value);
  void put(std::string_view name, std::string_view text);
  void put(std::string_view name, std::span<const std::int64_t> values);
  void put(std::string_view name, Entry entry);
  /// Like `put`, for values that live as long as the object that saves them.
  void lend(std::string_view name, Vector values, std::vector<std::int64_t> shape = {});

  /// Copies into `values`. Throws Error{input} that names what is missing or differs: the name, the
  /// element type, the shape. Nothing is copied then.
  void get(std::string_view name, Vector values, const std::vector<std::int64_t>& shape = {}) const;
  /// Both throw as `get` does.
  const Entry& at(std::string_view name) const;
  const Entry& at(std::string_view name, Element element,
                  const std::vector<std::int64_t>& shape) const;
  std::int64_t whole(std::string_view name) const;
  double number(std::string_view name) const;
  std::string text(std::string_view name) const;
  /// However many there are.
  std::vector<std::int64_t> wholes(std::string_view name) const;
  bool holds(std::string_view name) const { return entries_.contains(name); }

  /// The entries whose names begin with `prefix` + ".", without it; `nest` puts them back.
  Archive part(std::string_view prefix) const;
  void nest(std::string_view prefix, const Archive& part);

  const std::map<std::string, Entry, std::less<>>& entries() const { return entries_; }
  std::map<std::string, Entry, std::less<>>& entries() { return entries_; }

 private:
  std::map<std::string, Entry, std::less<>> entries_;
  bool borrows_ = false;
};

}  // namespace parajoule::base
