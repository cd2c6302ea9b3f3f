#pragma once

// Messages between two nodes, through files in a folder that both see.

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::saver {

/// The whole lines that a regular file has gained beyond `offset`, which moves on.
std::string new_lines(const std::filesystem::path& file, std::size_t& offset);

/// One end of a conversation, in which only the latest message counts. Messages are numbered lines,
/// and a full file begins anew. Files are opened for each access, because that is when NFS makes
/// them consistent.
class Mailbox {
 public:
  /// Makes a follower's mailbox, which is not open if that fails.
  static Mailbox make(const std::filesystem::path& folder);
  /// The leader's ends of all that are there.
  static std::vector<Mailbox> all_in(const std::filesystem::path& folder);

  /// The message must be one line.
  void send(std::string_view message);
  /// The latest message, if it is new.
  std::optional<std::string> receive();

  bool is_open() const;
  void close() const;

 private:
  std::filesystem::path in_, out_;
  std::size_t sent_ = 0, received_ = 0;  ///< the numbers of the latest messages
  std::size_t bytes_ = 0;                ///< in `out_`
};

}  // namespace parajoule::saver
