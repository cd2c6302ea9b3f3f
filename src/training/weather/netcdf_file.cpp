#include "training/weather/netcdf_file.h"

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <cmath>

#include <fmt/format.h>
#include <netcdf.h>

#include "base/error.h"
#include "base/text.h"

namespace parajoule::weather {

namespace {

/// What a coordinate or an attribute of a sound file never has.
constexpr std::size_t most_coordinates = 10'000'000;
constexpr std::size_t most_letters = 1 << 20;

bool is_of_text(int type) { return type == NC_CHAR || type == NC_STRING; }

}  // namespace

NetcdfFile::NetcdfFile(std::filesystem::path path) : path_(std::move(path)) { id(); }

int NetcdfFile::id() const {
  if (!id_) {
    int opened = 0;
    need(nc_open(path_.c_str(), NC_NOWRITE, &opened));
    id_ = opened;
  }
  return *id_;
}

void NetcdfFile::close() {
  if (id_) nc_close(*id_);
  id_.reset();
}

void NetcdfFile::refuse(std::string_view why) const {
  throw base::Error(base::Fault::input, fmt::format("{}: {}", path_.string(), why));
}

void NetcdfFile::need(int status) const {
  // Above 0 is what the system says; it calls an argument invalid that the library took from the
  // file.
  if (status > 0 && status != EINVAL)
    refuse(fmt::format("cannot be read: {}", nc_strerror(status)));
  if (status != NC_NOERR)
    refuse(fmt::format("is not a valid NetCDF file: {}", base::escaped(nc_strerror(status))));
}

int NetcdfFile::variables() const {
  int count = 0;
  need(nc_inq_nvars(id(), &count));
  return count;
}

std::optional<int> NetcdfFile::variable(const std::string& name) const {
  int found = 0;
  const int status = nc_inq_varid(id(), name.c_str(), &found);
  if (status == NC_ENOTVAR) return std::nullopt;
  need(status);
  return found;
}

std::string NetcdfFile::name(int variable) const {
  char name[NC_MAX_NAME + 1] = "";
  need(nc_inq_varname(id(), variable, name));
  return name;
}

std::vector<int> NetcdfFile::dimensions(int variable) const {
  int count = 0;
  need(nc_inq_varndims(id(), variable, &count));
  std::vector<int> dimensions(static_cast<std::size_t>(count));
  if (count > 0) need(nc_inq_vardimid(id(), variable, dimensions.data()));
  return dimensions;
}

std::string NetcdfFile::dimension_name(int dimension) const {
  char name[NC_MAX_NAME + 1] = "";
  need(nc_inq_dimname(id(), dimension, name));
  return name;
}

std::size_t NetcdfFile::extent(int dimension) const {
  std::size_t extent = 0;
  need(nc_inq_dimlen(id(), dimension, &extent));
  return extent;
}

std::string NetcdfFile::text(int variable, const char* attribute) const {
  int type = 0;
  std::size_t count = 0;
  if (nc_inq_att(id(), variable, attribute, &type, &count) != NC_NOERR || count == 0) return {};
  if (type == NC_STRING && count == 1) {
    char* letters = nullptr;
    need(nc_get_att_string(id(), variable, attribute, &letters));
    const std::string text = letters ? letters : "";
    nc_free_string(1, &letters);
    return text;
  }
  if (type != NC_CHAR || count > most_letters) return {};
  std::string text(count, '\0');
  need(nc_get_att_text(id(), variable, attribute, text.data()));
  return text.substr(0, text.find('\0'));
}

std::vector<double> NetcdfFile::numbers(int variable, const char* attribute) const {
  int type = 0;
  std::size_t count = 0;
  const bool there = nc_inq_att(id(), variable, attribute, &type, &count) == NC_NOERR;
  if (!there || is_of_text(type) || count == 0 || count > most_letters) return {};
  std::vector<double> values(count);
  need(nc_get_att_double(id(), variable, attribute, values.data()));
  return values;
}

int NetcdfFile::type(int variable) const {
  int type = 0;
  need(nc_inq_vartype(id(), variable, &type));
  return type;
}

bool NetcdfFile::is_number(int variable) const {
  const int kind = type(variable);
  return kind >= NC_BYTE && kind <= NC_UINT64 && kind != NC_CHAR;
}

bool NetcdfFile::is_float32(int variable) const { return type(variable) == NC_FLOAT; }

std::vector<double> NetcdfFile::unwritten(int variable) const {
  switch (type(variable)) {
    case NC_SHORT:
      return {NC_FILL_SHORT};
    case NC_USHORT:
      return {NC_FILL_USHORT};
    case NC_INT:
      return {NC_FILL_INT};
    case NC_UINT:
      return {NC_FILL_UINT};
    case NC_FLOAT:
      return {double(NC_FILL_FLOAT)};
    case NC_DOUBLE:
      return {NC_FILL_DOUBLE};
    default:
      return {};  // of bytes each value may be meant
  }
}

double NetcdfFile::values_of_type(int variable) const {
  std::size_t bytes = 0;
  need(nc_inq_type(id(), type(variable), nullptr, &bytes));
  return std::exp2(8 * double(bytes));
}

std::vector<double> NetcdfFile::coordinate(int variable) const {
  const std::vector<int> of = dimensions(variable);
  const std::size_t count = of.size() == 1 ? extent(of[0]) : 0;
  if (count == 0 || count > most_coordinates || !is_number(variable))
    refuse(fmt::format("its coordinate '{}' has no values", base::shown(name(variable))));
  std::vector<double> values(count);
  need(nc_get_var_double(id(), variable, values.data()));
  const std::vector<double> scale = numbers(variable, "scale_factor");
  const std::vector<double> offset = numbers(variable, "add_offset");
  for (double& value : values)
    value = value * (scale.empty() ? 1 : scale[0]) + (offset.empty() ? 0 : offset[0]);
  return values;
}

void NetcdfFile::read(int variable, const std::vector<std::size_t>& begin,
                      const std::vector<std::size_t>& count, std::span<double> out) const {
  std::size_t all = 1;
  for (const std::size_t extent : count) all *= extent;
  base::ensure(all == out.size(), "there is room for what is read");
  need(nc_get_vara_double(id(), variable, begin.data(), count.data(), out.data()));
}

}  // namespace parajoule::weather
