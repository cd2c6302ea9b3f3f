// The operations, kernels and updates for GPUs against the host's loops, on CPU tensors.

#include <algorithm>
#include <cmath>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <ATen/record_function.h>

#include "base/error.h"
#include "base/seed.h"
#include "parallel/kernels/batched.h"
#include "parallel/optimize/catalog.h"
#include "training/nn/device_operations.h"

namespace parajoule::nn {
namespace device_test {

using base::Element;
using base::Vector;
using Elements = std::vector<Element>;
using Given = std::map<std::string, base::Value>;

const Elements wide_types = {Element::float32, Element::float64};
const Elements float_types = {Element::float32, Element::float64, Element::float16,
                              Element::bfloat16};
const Elements all_types = {Element::float32,  Element::float64, Element::float16,
                            Element::bfloat16, Element::int64,   Element::byte};
constexpr std::size_t lengths[] = {0, 1, 37, 1024, 2601};
constexpr double no_number = std::numeric_limits<double>::quiet_NaN();
constexpr double endless = std::numeric_limits<double>::infinity();

Vector on_host(Vector x) { return {x.data(), x.count(), x.element()}; }

std::vector<double> numbers_in(Vector x) {
  std::vector<double> numbers(x.count());
  Vector(std::span(numbers)).cast(on_host(x));
  return numbers;
}

/// Seeded vectors with one table of operations. All of them are compared in the end.
struct Side {
  const base::Operations& operations;
  Element element;
  base::Stream random{7};
  std::deque<std::vector<double>> memory = {};
  std::vector<Vector> results = {};

  /// The vector has an element before and after it, which show writes beyond its ends.
  Vector zeros(std::size_t count, Element type) {
    const std::size_t margin = type == Element::byte ? 4 : 1, all = count + 2 * margin;
    results.emplace_back(memory.emplace_back(all).data(), all, type, base::Place::host, operations);
    return results.back()[{margin, margin + count}];
  }
  Vector zeros(std::size_t count) { return zeros(count, element); }

  Vector drawn(std::size_t count, Element type) {
    const bool whole = type == Element::int64 || type == Element::byte;
    std::vector<double> numbers(count);
    for (double& x : numbers) x = whole ? random.uniform(0, 255) : random.uniform(-1, 1);
    const Vector x = zeros(count, type);
    on_host(x).cast(Vector(std::span(numbers)));
    return x;
  }
  Vector drawn(std::size_t count) { return drawn(count, element); }

  void note(double number) { on_host(zeros(1, Element::float64)).fill(number); }
};

/// The tolerance is relative to the largest finite element.
void expect_close(Vector expected, Vector found) {
  const std::map<Element, double> tolerances = {{Element::float32, 1e-5}, {Element::float64, 1e-11},
                                                {Element::float16, 1e-3}, {Element::bfloat16, 8e-3},
                                                {Element::int64, 0},      {Element::byte, 0}};
  const std::vector<double> a = numbers_in(expected), b = numbers_in(found);
  ASSERT_EQ(a.size(), b.size());
  double largest = 0.1;  // A single result may be small by cancellation.
  for (const double x : a) largest = std::isfinite(x) ? std::max(largest, std::fabs(x)) : largest;
  for (std::size_t i = 0; i < a.size(); ++i) {
    if (a[i] == b[i] || (std::isnan(a[i]) && std::isnan(b[i]))) continue;
    ASSERT_NEAR(a[i], b[i], tolerances.at(expected.element()) * largest) << "element " << i;
  }
}

/// Runs `act` with the host's table, with the device's, and with one that has small pieces.
void compare(const Elements& elements, const std::function<void(Side&)>& act) {
  const std::unique_ptr<const base::Operations> small = make_device_operations(1024);
  for (const Element element : elements)
    for (const base::Operations* table : {&device_operations(), small.get()}) {
      Side host{base::host_operations(), element}, device{*table, element};
      act(host);
      act(device);
      ASSERT_EQ(host.results.size(), device.results.size());
      for (std::size_t i = 0; i < host.results.size(); ++i) {
        SCOPED_TRACE(::testing::Message() << base::name_of(element) << ", vector " << i);
        expect_close(host.results[i], device.results[i]);
      }
    }
}

void compare_lengths(const Elements& elements, const std::function<void(Side&, std::size_t)>& act) {
  for (const std::size_t n : lengths) {
    SCOPED_TRACE(n);
    compare(elements, [&](Side& side) { act(side, n); });
  }
}

void note_reductions(Side& side, Vector x) {
  for (const double number : {x.dot(side.drawn(x.count())), x.dot(x), x.sum(),
                              x.sum_of_magnitudes(), x.largest_magnitude(), double(x.finite())})
    side.note(number);
}

TEST(DeviceOperations, MoveFillAndAddAllTypes) {
  compare_lengths(all_types, [](Side& side, std::size_t n) {
    side.drawn(n).copy(on_host(side.drawn(n)));
    side.drawn(n).fill(-300);
    side.drawn(n).add(side.drawn(n), -3);
    for (const Element from : all_types) {
      const Vector x = side.drawn(n, from);
      if (from != Element::int64 && from != Element::byte) {
        on_host(x).multiply(on_host(x));  // Bytes have no sign.
        on_host(x).scale(200);
      }
      side.drawn(n).cast(x);
    }
    std::vector<std::int64_t> index(n);  // Many occur twice.
    for (std::int64_t& i : index) i = std::int64_t(side.random() % 700);
    side.drawn(n).gather(side.drawn(700), index);
    side.drawn(700).scatter(side.drawn(n), index);
  });
}

TEST(DeviceOperations, ComputeWithFloats) {
  compare_lengths(float_types, [](Side& side, std::size_t n) {
    for (const double factor : {0.0, 0.3, 0.75, -1e6, no_number}) {
      side.drawn(n).fill(factor);
      side.drawn(n).scale(factor);
      side.drawn(n).add(side.drawn(n), factor);
      side.drawn(n).lerp(side.drawn(n), factor);
    }
    side.drawn(n).fill(1e300);
    side.drawn(n).add(side.drawn(n), 1e300);
    side.drawn(n).multiply(side.drawn(n));
    const Vector same = side.drawn(n);
    same.copy(same);
    same.add(same);
    same.multiply(same);
    note_reductions(side, side.drawn(n));
  });
}

TEST(DeviceOperations, FindEveryNanAndInfinity) {
  compare(float_types, [](Side& side) {
    for (const double value : {no_number, endless, -endless, -9.0})
      for (const std::size_t i : {0U, 700U, 1030U}) {
        const Vector x = side.drawn(1031);
        on_host(x)[{i, i + 1}].fill(value);
        note_reductions(side, x);
      }
  });
}

TEST(DeviceOperations, RefuseWhatLibtorchWouldBroadcastOrConvert) {
  Side side{device_operations(), Element::float32};
  const Vector x = side.drawn(3), whole = side.drawn(3, Element::int64);
  const std::vector<std::int64_t> beyond = {0, 1, 3}, negative = {0, -1, 2};
  EXPECT_THROW(x.copy(side.drawn(1)), base::Error);
  EXPECT_THROW(x.add(side.drawn(1)), base::Error);
  EXPECT_THROW(x.copy(whole), base::Error);
  EXPECT_THROW(x.multiply(whole), base::Error);
  EXPECT_THROW(whole.scale(2), base::Error);
  EXPECT_THROW(whole.add(whole, 0.5), base::Error);
  EXPECT_THROW(x.gather(side.drawn(3), beyond), base::Error);
  EXPECT_THROW(x.scatter(side.drawn(3), negative), base::Error);
}

TEST(DeviceKernels, CastWithAFactor) {
  compare_lengths(float_types, [](Side& side, std::size_t n) {
    for (const Element narrow : {Element::float16, Element::bfloat16}) {
      const Vector x = side.drawn(n);
      on_host(x)[{0, n / 30}].fill(no_number);
      kernels::scaled_cast(side.drawn(n, narrow), x, 131072);
      kernels::scaled_cast(side.drawn(n), side.drawn(n, narrow), 0.3);
    }
  });
}

TEST(DeviceKernels, RoundFloat64To16BitsOnce) {
  compare_lengths({Element::float64}, [](Side& side, std::size_t n) {
    // Each is so close to a tie that float32 would make it one.
    for (const double value : {1 + 0x1p-11 + 0x1p-40, -1 - 0x3p-11 + 0x1p-40, 1 + 0x1p-8 + 0x1p-40})
      for (const Element type : {Element::float16, Element::bfloat16}) {
        const Vector x = side.zeros(n), narrow = side.zeros(n, type);
        x.fill(value);
        narrow.cast(x);
        side.zeros(n).cast(narrow);
        kernels::scaled_cast(narrow, x, 2);
        side.zeros(n).cast(narrow);
      }
  });
}

/// Three rows with other columns before and after them, as an all-gather leaves them.
kernels::Matrix gathered(Side& side, std::size_t columns, Element element) {
  return {side.drawn(3 * (columns + 8), element), 3, {4, 4 + columns}};
}

using Sizes = std::vector<std::size_t>;
using PartList = std::vector<kernels::Part>;

/// Adds a part after the last one.
void append(PartList& parts, std::size_t x, std::size_t first, std::size_t second) {
  const kernels::Part last = parts.empty() ? kernels::Part() : parts.back();
  parts.push_back({{last.x.end, last.x.end + x},
                   {last.first.end, last.first.end + first},
                   {last.second.end, last.second.end + second}});
}

const Sizes models[] = {{1}, {1024}, {37, 1, 512, 2601, 3, 513, 700, 64, 9001, 5}, Sizes(300, 3)};

void exchange_largest(Side& side, const Sizes& sizes, std::size_t ranks) {
  PartList parts;
  for (const std::size_t n : sizes) append(parts, n, n / 3 + 1, (n / 3 + 1) * kernels::index_bytes);
  const kernels::Matrix values(side.drawn(ranks * parts.back().first.end), ranks);
  const kernels::Matrix indices(side.drawn(ranks * parts.back().second.end, Element::byte), ranks);
  side.results.clear();  // The order of the selected elements is free.
  const std::size_t n = parts.back().x.end;
  const kernels::Batched& batched = kernels::batched(values.memory);
  for (std::size_t row = 0; row < 2; ++row)
    batched.take_largest(side.drawn(n), values.row(row), indices.row(row), side.drawn(row * n),
                         parts);
  for (std::size_t row = 2; row < ranks; ++row) on_host(indices.row(row)).copy(indices.row(0));
  on_host(values.memory)[{2 * values.columns.end, values.memory.count()}].fill(0.5);
  batched.add_at(side.drawn(n), values, indices, 0.3, parts);
}

void exchange_signs(Side& side, const Sizes& sizes, std::size_t ranks) {
  PartList parts;
  for (const std::size_t n : sizes)
    append(parts, n, kernels::sign_means(n), kernels::sign_bytes(n));
  const kernels::Matrix means(side.drawn(ranks * parts.back().first.end), ranks);
  const kernels::Matrix bits(side.drawn(ranks * parts.back().second.end, Element::byte), ranks);
  const std::size_t n = parts.back().x.end;
  for (std::size_t row = 0; row < 3; ++row) {
    const Vector x = side.drawn(n);
    on_host(x)[{n / 8, n / 2}].fill(double(row) - 1);  // Some blocks have only one sign, or zeros.
    kernels::batched(x).take_signs(x, means.row(row), bits.row(row), parts);
  }
  kernels::batched(means.memory).add_signs(side.drawn(n), means, bits, -0.3, parts);
}

TEST(DeviceKernels, TakeAndAddTheLargest) {
  for (const Sizes& sizes : models)
    compare(wide_types, [&](Side& side) { exchange_largest(side, sizes, 3); });
}

TEST(DeviceKernels, TakeAndAddSigns) {
  for (const Sizes& sizes : models)
    compare(wide_types, [&](Side& side) { exchange_signs(side, sizes, 4); });
}

TEST(DeviceKernels, MovePartsAndRowsAndMeasureChunks) {
  compare(wide_types, [](Side& side) {
    const PartList parts = {{{3, 40}, {50, 87}}, {{41, 42}, {0, 1}}, {{90, 100}, {7, 17}}};
    const kernels::Batched& batched = kernels::batched(side.drawn(1));
    batched.take(side.drawn(100), side.drawn(90), parts);
    batched.put(side.drawn(100), side.drawn(90), parts);
    batched.cast_rows(gathered(side, 5, side.element), {side.drawn(15, Element::bfloat16), 3});
    for (const std::size_t chunk : {1U, 25U, 37U, 200U})
      batched.chunk_norms(side.drawn(100), chunk, side.drawn(99 / chunk + 1));
  });
}

TEST(DeviceKernels, PackAndSumFourBits) {
  compare_lengths(float_types, [](Side& side, std::size_t n) {
    const auto bytes = gathered(side, kernels::four_bit_bytes(n), Element::byte);
    for (std::size_t row = 0; row < bytes.rows; ++row) {
      const Vector x = side.drawn(n);
      on_host(x)[{0, n / 2}].fill(0.5 * double(row));  // Some chunks have only zeros, or ties.
      if (row == 1 && n > 1000) on_host(x)[{700, 701}].fill(-endless);
      kernels::pack_four_bits(x, bytes.row(row), 1.5);
    }
    kernels::sum_four_bits(side.drawn(n), bytes, -0.3);
  });
}

/// The matrices have these rows, and 13 columns.
void factorise(Side& side, const Sizes& heights, std::size_t rank) {
  PartList parts;
  for (const std::size_t rows : heights) append(parts, 13 * rows, rank * rows, rank * 13);
  const auto [x, p, q] = parts.back();
  const kernels::Batched& batched = kernels::batched(side.drawn(1));
  const auto drawn = [&, last = parts.back()] {
    return kernels::LowRank{side.drawn(last.x.end), side.drawn(last.first.end),
                            side.drawn(last.second.end), rank, parts};
  };
  batched.project(drawn(), side.drawn(q.end));
  batched.project_transposed(drawn(), side.drawn(p.end));
  batched.subtract_product(drawn(), side.drawn(x.end));
}

TEST(DeviceKernels, MultiplyThinMatrices) {
  for (const std::size_t rank : {1U, 3U})
    compare(wide_types,
            [&](Side& side) { factorise(side, {37, 7, 37, 7, 37, 37, 900, 7, 13}, rank); });
}

TEST(DeviceKernels, OrthonormaliseOnlyIndependentRows) {
  compare(wide_types, [](Side& side) {
    const kernels::Matrix basis{side.drawn(222), 6}, from{side.drawn(222), 6};
    const double huge = side.element == Element::float64 ? 1e200 : 1e30;
    on_host(from.row(1)).fill(0);
    on_host(from.row(3)).copy(from.row(0));
    on_host(from.row(2)).scale(huge);
    on_host(from.row(4)).scale(1 / huge);
    const PartList parts = {{{0, 37}, {0, 6}, {0, 222}}};
    kernels::batched(from.memory)
        .project({side.drawn(37), side.drawn(6), basis.memory, 6, parts}, from.memory);
  });
}

/// Matrices and biases in turn.
layout::Layout layout_with(const std::vector<std::size_t>& sizes) {
  layout::Layout made;
  for (const std::size_t size : sizes) {
    const std::size_t begin = made.parameter_count();
    const auto kind = made.parameters.size() % 2 == 0 ? layout::Kind::matrix : layout::Kind::bias;
    made.parameters.push_back({"layer", {std::int64_t(size)}, {begin, begin + size}, kind});
  }
  return made;
}

/// The settings that take different paths. Epsilon is large enough to matter.
std::vector<Given> variants_of(const optimize::Entry& entry) {
  const std::string matrices = "matrices";
  std::vector<Given> extras = {Given{}}, all;
  for (const base::Option& option : entry.options) {
    if (option.name == "momentum") extras.push_back({{"momentum", 0.0}});
    if (option.name == "nesterov") extras.push_back({{"nesterov", true}});
    if (option.name == "adapt") extras.push_back({{"adapt", matrices}});
  }
  for (Given given : extras) {
    for (const base::Option& option : entry.options)
      if (option.name == "epsilon" || option.name == "trust")
        given[std::string(option.name)] = 0.05;
    given["weight_decay"] = 0.0;
    all.push_back(given);
    given["weight_decay"] = 0.2;
    all.push_back(given);
    given["decay"] = matrices;
    all.push_back(given);
  }
  return all;
}

/// The state has the table of `owner`.
std::unique_ptr<optimize::Optimizer> made_on(Side& owner, const optimize::Entry& entry,
                                             const Given& given, const layout::Layout& layout) {
  return entry.make({entry.name, entry.options, given}, layout,
                    [&](std::size_t count) { return owner.zeros(count); });
}

/// Steps on ranges, with a layer of zeros, one without gradients and a NaN. One step in between is
/// taken on the host, from an archive.
void train_on(Side& side, const optimize::Entry& entry, const Given& given) {
  const layout::Layout layout = layout_with({35, 5, 60, 0, 1, 9, 4201, 3, 77, 7});
  const std::size_t n = layout.parameter_count(), cut = entry.layerwise ? 100 : 71;
  Side state{side.operations, side.element}, host_state{base::host_operations(), side.element};
  const auto own = made_on(state, entry, given, layout),
             host = made_on(host_state, entry, given, layout);
  const Vector w = side.drawn(n), g = side.drawn(n), spoilt = side.drawn(n);
  on_host(w)[{35, 40}].fill(0);
  on_host(g)[{40, 100}].fill(0);
  on_host(spoilt)[{3, 4}].fill(no_number);
  own->step(w, g, {0, n}, 0.1);
  for (const base::Range range : {base::Range{cut, n}, {cut, cut}, {35, cut}, {cut, 110}, {0, n}})
    own->step(w, side.drawn(n), range, 0.05);
  base::Archive there, back;
  own->save(there);
  host->load(there);
  host->step(on_host(w), on_host(g), {0, n}, 0.1);
  host->save(back);
  own->load(back);
  side.zeros(n).copy(w);
  own->step(w, spoilt, {0, n}, 0.2);
  for (const Vector kept : state.results)
    if (kept.count() >= n) side.zeros(kept.count()).copy(kept);
}

TEST(DeviceUpdates, EqualThoseOfTheHostAndShareTheirArchives) {
  for (const optimize::Entry& entry : optimize::optimizers())
    for (const Given& given : variants_of(entry)) {
      ::testing::Message settings;
      for (const auto& [name, value] : given)
        settings << name << '=' << base::written(value) << ' ';
      SCOPED_TRACE(settings << entry.name);
      compare(wide_types, [&](Side& side) { train_on(side, entry, given); });
    }
}

/// How often `act` itself calls each operator of libtorch, except those that make views.
std::map<std::string, int> calls_of(const std::function<void()>& act) {
  static std::map<std::string, int> calls;
  static int depth = 0;
  calls.clear();
  const auto handle = at::addThreadLocalCallback(at::RecordFunctionCallback(
      [](const at::RecordFunction& call) -> std::unique_ptr<at::ObserverContext> {
        if (depth++ == 0) ++calls[call.name()];
        return nullptr;
      },
      [](const at::RecordFunction&, at::ObserverContext*) { --depth; }));
  act();
  at::removeCallback(handle);
  for (const char* name : {"aten::narrow", "aten::select", "aten::expand"}) calls.erase(name);
  return calls;
}

TEST(DeviceKernels, ReadNoNumberAndMakeNoMoreCallsForMoreParametersOrRanks) {
  const std::unique_ptr<const base::Operations> table = make_device_operations(512);
  const auto calls_with = [&](std::size_t parameters, std::size_t ranks) {
    Side side{*table, Element::float32};
    return calls_of([&] {
      exchange_largest(side, Sizes(parameters, 100), ranks);
      exchange_signs(side, Sizes(parameters, 100), ranks);
      factorise(side, Sizes(parameters, 9), 2);
    });
  };
  const auto many = calls_with(900, 32);
  EXPECT_TRUE(many.contains("aten::sort"));
  EXPECT_FALSE(many.contains("aten::item"));
  EXPECT_EQ(many, calls_with(161, 3));
}

TEST(DeviceUpdates, ReadNoNumberAndMakeNoMoreCallsForMoreLayers) {
  for (const optimize::Entry& entry : optimize::optimizers())
    for (const Given& given : variants_of(entry)) {
      const auto calls_with = [&](std::size_t layers) {
        Side side{device_operations(), Element::float32};
        const auto optimizer =
            made_on(side, entry, given, layout_with(std::vector<std::size_t>(layers, 3)));
        const Vector w = side.drawn(3 * layers), g = side.drawn(3 * layers);
        return calls_of([&] { optimizer->step(w, g, {0, w.count()}, 0.1); });
      };
      const auto many = calls_with(161);
      EXPECT_FALSE(many.empty()) << entry.name;
      EXPECT_FALSE(many.contains("aten::item")) << entry.name;
      EXPECT_EQ(many, calls_with(4)) << entry.name;
    }
}

}  // namespace device_test
}  // namespace parajoule::nn
