#pragma once

// Files of text or tokens, joined into one sequence that is read in pieces and never held whole.

#include <cstdint>
#include <filesystem>
#include <span>
#include <vector>

namespace parajoule::data {

/// Where the little-endian integers of a file are.
struct TokenFile {
  std::filesystem::path path;
  std::uint64_t begin = 0;  ///< in bytes
  std::int64_t count = 0;
  std::size_t bytes = 1;  ///< of a token
  bool is_signed = false;
};

/// Each byte after a UTF-8 byte order mark is a token. Throws Error{input} if it is not text.
TokenFile text_file(const std::filesystem::path& path);

/// A .npy file of integers, or else nothing but unsigned ones of so many bytes. Throws Error{input}
/// if it looks like anything else.
TokenFile token_file(const std::filesystem::path& path, std::size_t bytes);

class TokenFiles {
 public:
  void append(TokenFile file);
  std::int64_t count() const { return ends_.empty() ? 0 : ends_.back(); }

  /// Reads the tokens from `first` on. Throws Error{input} if one is not in the vocabulary.
  void read(std::int64_t first, std::span<std::int64_t> into, std::int64_t vocabulary) const;

 private:
  std::vector<TokenFile> files_;
  std::vector<std::int64_t> ends_;  ///< tokens up to the end of each file
};

}  // namespace parajoule::data
