// The file is read back by the HDF5 library itself, whose functions are named here once more.

#include "analysis/show/exports/perun.h"

#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/importers/formats.h"
#include "analysis/importers/keep.h"
#include "analysis/run/run.h"
#include "base/error.h"
#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::exports {
namespace perun_test {

using base::Seconds;
using testing::ElementsAre;
using testing::HasSubstr;

/// A file that is there already, read by the library of HDF5.
class Read {
 public:
  explicit Read(const std::filesystem::path& file) {
    library_ = ::dlopen("libhdf5_serial.so", RTLD_NOW);
    if (!library_) library_ = ::dlopen("libhdf5.so", RTLD_NOW);
    if (!library_) throw std::runtime_error(::dlerror());
    call<int()>("H5open")();
    file_ = call<Id(const char*, unsigned, Id)>("H5Fopen")(file.c_str(), 0, 0);
    if (file_ < 0) throw std::runtime_error("no HDF5 file");
  }
  ~Read() { call<int(Id)>("H5Fclose")(file_); }

  bool has(const std::string& path) const {
    const Id object = open(path);
    if (object >= 0) call<int(Id)>("H5Oclose")(object);
    return object >= 0;
  }

  double number(const std::string& path, const char* key) const {
    double value = 0;
    attribute(path, key, value_of("H5T_NATIVE_DOUBLE_g"), &value);
    return value;
  }

  std::string text(const std::string& path, const char* key) const {
    const Id type = call<Id(Id)>("H5Tcopy")(value_of("H5T_C_S1_g"));
    call<int(Id, std::size_t)>("H5Tset_size")(type, ~0UL);
    call<int(Id, int)>("H5Tset_cset")(type, 1);
    char* letters = nullptr;
    attribute(path, key, type, &letters);
    const std::string text = letters ? letters : "none";
    call<int(void*)>("H5free_memory")(letters);
    return text;
  }

  std::vector<double> row(const std::string& path) const {
    const Id data = call<Id(Id, const char*, Id)>("H5Dopen2")(file_, path.c_str(), 0);
    if (data < 0) throw std::runtime_error("no row " + path);
    const Id space = call<Id(Id)>("H5Dget_space")(data);
    std::vector<double> values(
        std::size_t(call<std::int64_t(Id)>("H5Sget_simple_extent_npoints")(space)));
    call<int(Id, Id, Id, Id, Id, void*)>("H5Dread")(data, value_of("H5T_NATIVE_DOUBLE_g"), 0, 0, 0,
                                                    values.data());
    call<int(Id)>("H5Sclose")(space);
    call<int(Id)>("H5Dclose")(data);
    return values;
  }

 private:
  using Id = std::int64_t;

  template <class Function>
  Function* call(const char* name) const {
    return reinterpret_cast<Function*>(::dlsym(library_, name));
  }
  Id value_of(const char* name) const { return *static_cast<Id*>(::dlsym(library_, name)); }
  Id open(const std::string& path) const {
    call<int(Id, void*, void*)>("H5Eset_auto2")(0, nullptr, nullptr);
    return call<Id(Id, const char*, Id)>("H5Oopen")(file_, path.c_str(), 0);
  }
  void attribute(const std::string& path, const char* key, Id type, void* to) const {
    const Id object = open(path);
    const Id attribute = call<Id(Id, const char*, Id)>("H5Aopen")(object, key, 0);
    if (attribute < 0) throw std::runtime_error(path + " has no " + key);
    call<int(Id, Id, void*)>("H5Aread")(attribute, type, to);
    call<int(Id)>("H5Aclose")(attribute);
    call<int(Id)>("H5Oclose")(object);
  }

  void* library_;
  Id file_;
};

/// A node with a package and a memory of its own.
void add_devices(store::Record& record) {
  store::Example example;
  example.memory.part_of.reset();
  record.add(example.node);
  record.add(example.package);
  record.add(example.memory);
}

/// Ten seconds of a package that draws 100 W, measured, and a memory of 4 W, modelled.
std::filesystem::path record_of(const store::TemporaryFolder& folder) {
  store::Record::Options options = store::options_in(folder);
  options.kind = store::Kind::measure;
  options.name = "a/b";
  store::Record record(options);
  add_devices(record);
  for (int at = 0; at <= 10; ++at)
    record.add(std::vector<store::Reading>{
        {.source = 0, .seconds = Seconds(at), .value = 5000 + 100.0 * at},
        {.source = 1, .seconds = Seconds(at), .value = 4.0}});
  record.add(std::vector<store::Reading>{{.source = 1, .seconds = Seconds(10.5), .gap = "failed"}});
  record.add(store::Phase{0, "solve \xff", Seconds(1), Seconds(3)});
  record.add(store::Phase{0, "solve \xff", Seconds(4), Seconds(5)});
  record.finish(store::State::done);
  return record.path();
}

class Perun : public testing::Test {
 protected:
  Perun() : record(record_of(folder)), file(folder.path() / "out.h5") {
    write_perun(record, file);
    run = "a_b/" + record.run().started_utc + "/nodes/0";
    run.insert(run.find('/'), "/nodes");
    node = run + "/nodes/0_n01";
  }

  store::TemporaryFolder folder;
  store::Reader record;
  std::filesystem::path file;
  std::string run, node;
};

TEST_F(Perun, HasTheGroupsAndKindsThatItsReaderLooksFor) {
  const Read read(file);
  const std::string sensor = node + "/nodes/cpu/nodes/package-0_energy";
  const std::pair<std::string, double> kinds[] = {{"a_b", 1},
                                                  {run.substr(0, run.rfind("/nodes")), 2},
                                                  {run, 3},
                                                  {node, 4},
                                                  {node + "/nodes/cpu", 5},
                                                  {sensor, 6}};
  for (const auto& [path, kind] : kinds) {
    EXPECT_EQ(read.number(path, "type"), kind) << path;
    EXPECT_TRUE(read.has(path + "/metrics")) << path;
    EXPECT_TRUE(read.has(path + "/nodes")) << path;
  }
  EXPECT_EQ(read.text(sensor, "device_type"), "cpu");
  EXPECT_EQ(read.text(node + "/nodes/ram", "device_type"), "ram");
  EXPECT_THAT(read.text(run, "command"), HasSubstr("parajoule train"));
}

/// `perun export` of 0.9.1 and 1.0.0 ends with a KeyError without these: io/io.py compares the
/// times of runs, io/text_report.py shows those of the application, io/bench.py reads metrics and
/// units.
TEST_F(Perun, HasWhatPerunExportLooksFor) {
  const Read read(file);
  const std::string runs = run.substr(0, run.rfind("/nodes"));
  const std::string start = record.run().started_utc.substr(0, 23);  // without the Z
  EXPECT_EQ(read.text(runs, "execution_dt"), start);
  for (const char* key : {"creation_dt", "last_execution_dt"})
    EXPECT_EQ(read.text("a_b", key), start);
  EXPECT_EQ(read.text(runs, "post-processing.price_unit"), "€");
  EXPECT_EQ(read.text(runs, "benchmarking.metrics"), "runtime,energy,power");
  EXPECT_EQ(read.text(runs, "benchmarking.units.joule"), "k");
  EXPECT_NEAR(read.number(runs + "/metrics/ENERGY", "mean"), 1000, 1e-9);
  EXPECT_FALSE(read.has("a_b/metrics/ENERGY"));  // perun would ask for CO2 and MONEY beside it
}

TEST_F(Perun, HasEnergiesInJoulesAndMeasuredOnesAloneInSums) {
  const Read read(file);
  for (const std::string& path : {run, node, node + "/nodes/cpu/nodes/package-0_energy"}) {
    const std::string energy = path + "/metrics/ENERGY";
    EXPECT_NEAR(read.number(energy, "value"), 1000, 1e-9) << path;
    EXPECT_EQ(read.text(energy, "unit"), "J");
    EXPECT_EQ(read.text(energy, "type"), "energy");
    EXPECT_EQ(read.text(energy, "dtype"), "float64");
    EXPECT_EQ(read.text(energy, "agg_type"), "sum");
    EXPECT_EQ(read.number(energy, "mag"), 1);
  }
  const std::string memory = node + "/nodes/ram/nodes/memory_power";
  EXPECT_EQ(read.text(memory, "label"), "modelled");
  EXPECT_NEAR(read.number(memory + "/metrics/ENERGY", "value"), 42, 1e-9);  // for 10.5 s
}

TEST_F(Perun, HasTheReadingsAsTheyAreWithoutTheGaps) {
  const Read read(file);
  const std::string raw = node + "/nodes/cpu/nodes/package-0_energy/raw_data/";
  EXPECT_THAT(read.row(raw + "timesteps"), ElementsAre(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10));
  EXPECT_EQ(read.row(raw + "values").front(), 5000);
  EXPECT_EQ(read.text(raw + "values", "unit"), "J");
  EXPECT_EQ(read.row(node + "/nodes/ram/nodes/memory_power/raw_data/values").size(), 11u);
}

TEST_F(Perun, HasRegionsWithTheTimesOfEachProcess) {
  const Read read(file);
  const std::string region = run + "/regions/solve \xef\xbf\xbd";
  EXPECT_THAT(read.row(region + "/raw_data/0"), ElementsAre(1, 3, 4, 5));
  EXPECT_EQ(read.number(region + "/N_RUNS", "sum"), 2);
  EXPECT_EQ(read.number(region + "/metrics/RUNTIME", "mean"), 1.5);
  EXPECT_EQ(read.number(region + "/metrics/RUNTIME", "std"), 0.5);
}

/// perun writes 0 for a read that failed; here a counter shows 0, and a device draws nothing.
TEST(PerunAndBack, KeepsZeros) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  add_devices(record);
  for (int at = 0; at <= 2; ++at)
    record.add(std::vector<store::Reading>{
        {.source = 0, .seconds = Seconds(at), .value = 100.0 * at},
        {.source = 1, .seconds = Seconds(at), .value = at == 1 ? 0 : 4.0}});
  record.finish(store::State::done);
  const std::filesystem::path file = folder.path() / "out.h5";
  write_perun(store::Reader(record.path()), file);
  const auto read = importers::read(file, 0);
  std::vector<double> back;
  for (const store::Reading& reading : read.file.runs.at(0).readings)
    back.push_back(reading.value.value_or(-1));
  EXPECT_THAT(back, ElementsAre(0, 100, 200, 4, 0, 4));
}

/// Four nodes of 6.3 kW by a meter in steps of 10 kJ, renewed every 10 s; a GPU with a counter and
/// a power, whose memory is a part of it.
void add_sensors(store::Record& record) {
  const auto source = [](int number, const char* device, const char* kind, bool counts) {
    return store::Source{{.device = device,
                          .device_kind = kind,
                          .quantity = counts ? store::Quantity::energy : store::Quantity::power,
                          .unit = counts ? "joules" : "watts",
                          .label = store::Label::measured,
                          .covers = device},
                         number,
                         0};
  };
  store::Source nodes = source(0, "nodes", "platform", true);
  nodes.resolution = 1e4;
  nodes.update_period = Seconds(10);
  store::Source part = source(3, "GPU 0 memory", "memory", true);
  part.part_of = "GPU 0";
  record.add(store::Example().node);
  for (const store::Source& each :
       {nodes, source(1, "GPU 0", "gpu", true), source(2, "GPU 0", "gpu", false), part})
    record.add(each);
  for (int at = 0; at <= 600; at += 60)
    record.add(std::vector<store::Reading>{
        {.source = 0, .seconds = Seconds(at), .value = 1e7 + 25200.0 * at},
        {.source = 1, .seconds = Seconds(at), .value = 300.0 * at},
        {.source = 2, .seconds = Seconds(at), .value = 300},
        {.source = 3, .seconds = Seconds(at), .value = 20.0 * at}});
}

TEST(PerunAndBack, KeepsTheEnergyAndHowExactItIs) {
  const store::TemporaryFolder folder, others;
  store::Record record(store::options_in(folder));
  add_sensors(record);
  record.finish(store::State::done);
  const std::filesystem::path file = folder.path() / "out.h5";
  write_perun(store::Reader(record.path()), file);
  importers::Keeper keeper({.folder = others.path(), .version = "1"});
  const auto kept = keeper.keep(importers::read(file, 0), file.string());
  const auto total = [](const std::filesystem::path& of) {
    return *run::load_run(store::Reader(of)).whole.totals.measured;
  };
  const auto before = total(record.path()), back = total(kept.records.at(0));
  EXPECT_NEAR(before.energy().value, 600 * 25500.0, 1);
  EXPECT_NEAR(back.energy().value, before.energy().value, 1e-3);
  EXPECT_NEAR(back.uncertainty().resolution / before.uncertainty().resolution, 1, 1e-9);
  EXPECT_NEAR(back.uncertainty().bias / before.uncertainty().bias, 1, 1e-9);
}

TEST(PerunOfALongRun, HasEveryReading) {
  const store::TemporaryFolder folder;
  store::Record record(store::options_in(folder));
  add_devices(record);
  std::vector<store::Reading> rows;
  std::vector<double> joules;
  for (int at = 0; at < 70'000; ++at) {  // These are more than are buffered.
    rows.push_back({0, Seconds(at / 16.0), joules.emplace_back(10.0 * at)});
    rows.push_back({1, Seconds(at / 16.0), 4.0});
  }
  record.add(rows);
  record.finish(store::State::done);
  write_perun(store::Reader(record.path()), folder.path() / "out.h5");
  const std::string node = "mlp/nodes/" + record.started_utc() + "/nodes/0/nodes/0_n01";
  const Read read(folder.path() / "out.h5");
  EXPECT_EQ(read.row(node + "/nodes/cpu/nodes/package-0_energy/raw_data/values"), joules);
  EXPECT_EQ(folder.names().size(), 2);
}

TEST_F(Perun, SaysWhyItCannotBeWritten) {
  EXPECT_THROW(write_perun(record, folder.path() / "no/such/folder/out.h5"), base::Error);
  try {
    write_perun(record, file, "/no/such/libhdf5.so");
    ADD_FAILURE();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::environment);
    EXPECT_THAT(error.what(), HasSubstr("install it (apt: libhdf5-dev)"));
  }
}

}  // namespace perun_test
}  // namespace parajoule::exports
