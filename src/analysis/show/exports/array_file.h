#pragma once

// A draft of a file with long arrays of numbers, which are filled side by side in little memory.

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "runs/terminal/output_file.h"

namespace parajoule::exports {

/// All functions throw as `terminal::OutputFile` does.
class ArrayFile {
 public:
  struct Array {
    std::uint64_t size = 0;    ///< numbers
    std::uint64_t offset = 0;  ///< bytes; 0 if the file has no place for it
  };
  /// Writes all but the numbers into the named draft, and returns where those belong. It runs in a
  /// child process, and its `std::system_error` is a failure to write.
  using LayOut = std::function<std::vector<Array>(const std::string& draft)>;

  /// The draft lies beside the file, or else among temporary files.
  ArrayFile(const std::filesystem::path& file, const LayOut& lay_out);

  /// Ignores numbers beyond the array's size.
  void append(std::size_t array, double number);

  /// The file is not there without this call.
  void finish();

 private:
  void flush();

  std::filesystem::path name_;
  terminal::OutputFile output_;
  base::Descriptor draft_;
  std::vector<Array> unwritten_;
  std::vector<std::vector<double>> waiting_;
  std::size_t appended_ = 0;
};

}  // namespace parajoule::exports
