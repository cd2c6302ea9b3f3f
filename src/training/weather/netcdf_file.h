#pragma once

// A NetCDF file as values of C++. Not for several threads, as the library is not.

#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace parajoule::weather {

/// Variables and dimensions have the numbers of the file. Each function throws Error{input}, which
/// names the file, where the library finds it damaged.
class NetcdfFile {
 public:
  explicit NetcdfFile(std::filesystem::path path);
  ~NetcdfFile() { close(); }
  NetcdfFile(const NetcdfFile&) = delete;
  NetcdfFile& operator=(const NetcdfFile&) = delete;

  const std::filesystem::path& path() const { return path_; }
  void close();  ///< until it is read again
  [[noreturn]] void refuse(std::string_view why) const;

  int variables() const;
  std::optional<int> variable(const std::string& name) const;
  std::string name(int variable) const;
  std::vector<int> dimensions(int variable) const;
  std::string dimension_name(int dimension) const;
  std::size_t extent(int dimension) const;

  /// Of an attribute; empty if there is none of that kind.
  std::string text(int variable, const char* attribute) const;
  std::vector<double> numbers(int variable, const char* attribute) const;

  bool is_number(int variable) const;
  bool is_float32(int variable) const;
  /// What the library fills a variable with before it is written: of one without a mark of its own.
  std::vector<double> unwritten(int variable) const;
  double values_of_type(int variable) const;  ///< 2 to the power of its bits

  /// All values of a variable with one dimension, unpacked.
  std::vector<double> coordinate(int variable) const;
  void read(int variable, const std::vector<std::size_t>& begin,
            const std::vector<std::size_t>& count, std::span<double> out) const;

 private:
  int id() const;
  void need(int status) const;
  int type(int variable) const;

  std::filesystem::path path_;
  mutable std::optional<int> id_;  // opened when first needed
};

}  // namespace parajoule::weather
