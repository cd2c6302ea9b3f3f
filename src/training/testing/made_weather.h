#pragma once

// Files of weather that the tests make for themselves.

#include <filesystem>
#include <functional>
#include <string>
#include <variant>
#include <vector>

#include <netcdf.h>

namespace parajoule::weather::made {

using Numbers = std::vector<double>;

/// Numbers become what the library calls `type`.
struct Attribute {
  std::string name;
  std::variant<std::string, Numbers> value;
  int type = NC_DOUBLE;
};

/// A NetCDF file, complete when this goes.
class Netcdf {
 public:
  /// `kind`: 0 for the first format of all, NC_64BIT_DATA, NC_NETCDF4 ...
  explicit Netcdf(const std::filesystem::path& path, int kind = 0);
  ~Netcdf();
  Netcdf(const Netcdf&) = delete;
  Netcdf& operator=(const Netcdf&) = delete;

  void dimension(const std::string& name, std::size_t extent);
  /// A dimension with its coordinate.
  void axis(const std::string& name, const Numbers& values, const std::string& unit = "");
  /// The same of a dimension that may still grow.
  void records(const std::string& name, const Numbers& values, const std::string& unit);

  struct Variable {
    std::string name;
    std::vector<std::string> axes;
    int type = NC_FLOAT;
    std::vector<Attribute> attributes = {};
  };
  /// Without `values` it is declared and never written.
  void variable(const Variable& variable, const Numbers& values);

 private:
  void coordinate(const std::string& name, const Numbers& values, const std::string& unit);
  int id_ = 0;
};

/// A year in the layout of FourCastNet.
struct Year {
  std::size_t steps = 1460;
  std::size_t channels = 1;
  std::size_t rows = 3;
  std::size_t columns = 4;
  bool chunked = false;
  std::size_t unwritten = 0;  ///< so many last steps; with `chunked`
  std::function<float(std::size_t step, std::size_t channel, std::size_t cell)> value;
};
void write(const std::filesystem::path& path, const Year& year);

}  // namespace parajoule::weather::made
