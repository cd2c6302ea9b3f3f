#include "training/testing/made_weather.h"

#include <array>
#include <stdexcept>

#include <hdf5.h>

namespace parajoule::weather::made {

namespace {

void need(int status) {
  if (status != NC_NOERR) throw std::runtime_error(nc_strerror(status));
}

void add(int file, int variable, const Attribute& attribute) {
  const char* const name = attribute.name.c_str();
  if (const auto* text = std::get_if<std::string>(&attribute.value))
    return need(nc_put_att_text(file, variable, name, text->size(), text->data()));
  const auto& numbers = std::get<Numbers>(attribute.value);
  need(nc_put_att_double(file, variable, name, attribute.type, numbers.size(), numbers.data()));
}

}  // namespace

Netcdf::Netcdf(const std::filesystem::path& path, int kind) {
  need(nc_create(path.c_str(), NC_CLOBBER | kind, &id_));
  need(nc_enddef(id_));
}

Netcdf::~Netcdf() { nc_close(id_); }

void Netcdf::dimension(const std::string& name, std::size_t extent) {
  int dimension = 0;
  need(nc_redef(id_));
  need(nc_def_dim(id_, name.c_str(), extent, &dimension));
  need(nc_enddef(id_));
}

void Netcdf::axis(const std::string& name, const Numbers& values, const std::string& unit) {
  dimension(name, values.size());
  coordinate(name, values, unit);
}

void Netcdf::records(const std::string& name, const Numbers& values, const std::string& unit) {
  dimension(name, NC_UNLIMITED);
  coordinate(name, values, unit);
}

void Netcdf::coordinate(const std::string& name, const Numbers& values, const std::string& unit) {
  Variable coordinate{.name = name, .axes = {name}, .type = NC_DOUBLE};
  if (!unit.empty()) coordinate.attributes = {{"units", unit}};
  variable(coordinate, values);
}

void Netcdf::variable(const Variable& variable, const Numbers& values) {
  std::vector<int> dimensions;
  for (const std::string& axis : variable.axes)
    need(nc_inq_dimid(id_, axis.c_str(), &dimensions.emplace_back()));
  int made = 0;
  need(nc_redef(id_));
  need(nc_def_var(id_, variable.name.c_str(), variable.type, int(dimensions.size()),
                  dimensions.data(), &made));
  for (const Attribute& attribute : variable.attributes) add(id_, made, attribute);
  need(nc_enddef(id_));
  if (values.empty()) return;
  // Writing is what makes records; so their number is told here.
  std::vector<std::size_t> count;
  std::size_t others = 1;
  for (const int dimension : dimensions) {
    need(nc_inq_dimlen(id_, dimension, &count.emplace_back()));
    if (count.size() > 1) others *= count.back();
  }
  if (!count.empty()) count[0] = values.size() / others;
  const std::vector<std::size_t> begin(count.size());
  need(nc_put_vara_double(id_, made, begin.data(), count.data(), values.data()));
}

void write(const std::filesystem::path& path, const Year& year) {
  const std::array<hsize_t, 4> extents = {year.steps, year.channels, year.rows, year.columns};
  const std::size_t cells = year.rows * year.columns;
  std::vector<float> values;
  for (std::size_t step = 0; step < year.steps; ++step)
    for (std::size_t channel = 0; channel < year.channels; ++channel)
      for (std::size_t cell = 0; cell < cells; ++cell)
        values.push_back(year.value(step, channel, cell));
  const hid_t file = H5Fcreate(path.c_str(), H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT);
  const hid_t space = H5Screate_simple(4, extents.data(), nullptr);
  const hid_t properties = H5Pcreate(H5P_DATASET_CREATE);
  const std::array<hsize_t, 4> chunk = {1, year.channels, year.rows, year.columns};
  if (year.chunked) H5Pset_chunk(properties, 4, chunk.data());
  const hid_t fields =
      H5Dcreate2(file, "fields", H5T_IEEE_F32LE, space, H5P_DEFAULT, properties, H5P_DEFAULT);
  const std::array<hsize_t, 4> begin = {};
  const std::array<hsize_t, 4> part = {year.steps - year.unwritten, year.channels, year.rows,
                                       year.columns};
  H5Sselect_hyperslab(space, H5S_SELECT_SET, begin.data(), nullptr, part.data(), nullptr);
  const bool written =
      H5Dwrite(fields, H5T_NATIVE_FLOAT, space, space, H5P_DEFAULT, values.data()) >= 0;
  H5Dclose(fields);
  H5Pclose(properties);
  H5Sclose(space);
  if (H5Fclose(file) < 0 || !written) throw std::runtime_error("cannot write " + path.string());
}

}  // namespace parajoule::weather::made
