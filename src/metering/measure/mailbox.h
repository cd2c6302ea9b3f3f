#pragma once

// Messages between two nodes, through files in a folder that both see.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace parajoule::measure {

/// The whole lines that a regular file has gained beyond `offset`, which moves on.
std::string new_lines(const std::filesystem::path& file, std::size_t& offset);

/// One end of a conversation, in which the ends take turns. Files only grow, and are opened for
/// each access, because that is when NFS makes them consistent.
class Mailbox {
 public:
  /// Makes a follower's mailbox, which is not open if that fails.
  static Mailbox make(const std::filesystem::path& folder);
  /// The leader's ends of all that are there.
  static std::vector<Mailbox> all_in(const std::filesystem::path& folder);

  void send(const nlohmann::json& message) const;
  /// The latest message, if it is new.
  std::optional<nlohmann::json> receive();

  bool is_open() const;
  void close() const;

 private:
  std::filesystem::path in_, out_;
  std::size_t read_ = 0;
};

}  // namespace parajoule::measure
