// Whether the interval of the energy of several spans together holds the truth, on made-up programs
// and meters whose truth is known.

#include <algorithm>
#include <cmath>
#include <vector>

#include <gtest/gtest.h>

#include "base/seed.h"
#include "metering/energy/account.h"
#include "metering/testing/made_up_reading.h"

namespace parajoule::energy {
namespace regions_test {

using base::Joules;
using base::Seconds;

/// What a device draws, known at every moment, and the spans of a region.
struct Program {
  std::vector<double> at{0}, joules{0};
  std::vector<Span> spans = {};
  double truth = 0;  ///< joules in the region

  void draw(double seconds, double watts) {
    at.push_back(at.back() + seconds);
    joules.push_back(joules.back() + seconds * watts);
  }
  void enter(double seconds, double watts) {
    const double begin = at.back();
    draw(seconds, watts);
    spans.push_back({Seconds(begin), Seconds(at.back())});
    truth += seconds * watts;
  }
  Span hull() const { return {spans.front().begin, spans.back().end}; }
};

/// The energy until moments that mostly go forward, quicker than a search for each.
class Walk {
 public:
  explicit Walk(const Program& program) : program_(program) {}
  double until(double moment) {
    const std::vector<double>&at = program_.at, &joules = program_.joules;
    while (next_ > 1 && at[next_ - 1] > moment) --next_;
    while (next_ + 1 < at.size() && at[next_] < moment) ++next_;
    const double part = (moment - at[next_ - 1]) / (at[next_] - at[next_ - 1]);
    return joules[next_ - 1] + part * (joules[next_] - joules[next_ - 1]);
  }

 private:
  const Program& program_;
  std::size_t next_ = 1;
};

struct Kind {
  const char* name;
  Quantity quantity;
  double update, window, step;  ///< seconds, seconds, joules or watts
  double bias;
};

constexpr Kind kinds[] = {
    {"a counter as a processor's", Quantity::energy, 0.001, 0, 0x1p-14, 0.05},
    {"a counter renewed ten times a second", Quantity::energy, 0.1, 0, 0.001, 0.08},
    {"a power averaged over a quarter of the time", Quantity::power, 0.1, 0.025, 0.01, 0.057},
    {"a power averaged over a second", Quantity::power, 0.1, 1, 0.01, 0.08},
};

/// Meters of one kind differ in their bias, in when they renew their number, and in when they are
/// read: ten times a second, up to 10 ms late.
Series read(const Kind& kind, const Program& program, base::Stream& random) {
  Description description = described("x", kind.quantity);
  description.update_period = Seconds(kind.update);
  if (kind.window > 0) description.window = Seconds(kind.window);
  description.resolution = kind.step;
  description.bias_relative = kind.bias;
  Series series{description, {}};
  const double gain = 1 + kind.bias / 1.96 * random.normal();
  const double phase = random.uniform(0, kind.update);
  Walk now(program), before(program);
  const double first = random.uniform(0, 0.1);
  const int rounds = int(std::ceil((program.at.back() - 0.02 - first) / 0.1));
  for (int round = 0; round < rounds; ++round) {
    const double at = first + 0.1 * round + random.uniform(0, 0.01);
    const double renewed = std::floor((at - phase) / kind.update) * kind.update + phase;
    double value = now.until(std::max(0.0, renewed));
    if (kind.quantity == Quantity::power)
      value = (value - before.until(std::max(0.0, renewed - kind.window))) /
              std::max(1e-9, std::min(renewed, kind.window));
    series.rows.push_back({0, Seconds(at), std::floor(gain * value / kind.step) * kind.step});
  }
  return series;
}

struct Held {
  double of = 0, width = 0, width_of_whole = 0;
};

Held held(const Kind& kind, const Program& program, int meters, base::Stream& random) {
  Held held;
  for (int meter = 0; meter < meters; ++meter) {
    const Series series = read(kind, program, random);
    const SourceAccount region = account(series, program.spans);
    const double width = region.uncertainty.whole().value;
    held.of += std::abs(region.energy.value_or(Joules{}).value - program.truth) <= width;
    held.width += width;
    held.width_of_whole += account(series, program.hull()).uncertainty.whole().value;
  }
  return {held.of / meters, held.width / meters, held.width_of_whole / meters};
}

/// Steps of 10 ms, each of its own power, that follow each other as a program can make them.
Program loop(int steps, base::Stream& random) {
  Program program;
  program.draw(2, 60);
  for (int step = 0; step < steps; ++step) {
    program.enter(random.uniform(0.008, 0.012), random.uniform(180, 260));
    program.draw(random.uniform(1e-6, 3e-6), 100);
  }
  program.draw(2, 60);
  return program;
}

TEST(Region, OfFiftyThousandEntriesIsAsSureAsTheLoop) {
  constexpr int meters = 500;  // of each kind
  base::Stream random{31};
  const Program program = loop(50'000, random);
  double all = 0;
  for (const Kind& kind : kinds) {
    const Held held = regions_test::held(kind, program, meters, random);
    EXPECT_GE(held.of, 0.92) << kind.name;
    EXPECT_LE(held.width, 1.01 * held.width_of_whole) << kind.name;
    all += held.of / double(std::size(kinds));
  }
  RecordProperty("held_of_2000", int(std::lround(2000 * all)));
  EXPECT_GE(all, 0.93);
  EXPECT_LE(all, 0.97);
}

/// Without the bias, which hides what else there is.
Kind unbiased(Kind kind) {
  kind.bias = 0;
  return kind;
}

TEST(Region, HoldsTheTruthWhateverLiesBetweenItsEntries) {
  constexpr int programs = 10, meters = 20;
  struct Shape {
    const char* name;
    double within, between;  ///< seconds
    double watts, watts_between;
    int entries;
  };
  const Shape shapes[] = {
      {"epochs", 1.5, 1e-5, 240, 100, 8},
      {"epochs with an evaluation between", 1.5, 0.3, 300, 100, 8},
      {"seconds of the same power", 1, 0.2, 200, 200, 50},
      {"phases that take turns faster than a meter is read", 0.01, 0.005, 300, 100, 400},
      {"bursts that no meter sees apart", 0.01, 0.09, 300, 60, 100},
      {"moments", 4e-6, 0.01, 200, 200, 2000},
  };
  base::Stream random{32};
  for (const Shape& shape : shapes)
    for (const Kind& kind : kinds) {
      double all = 0;
      for (int i = 0; i < programs; ++i) {
        Program program;
        program.draw(2, 60);
        for (int entry = 0; entry < shape.entries; ++entry) {
          program.enter(shape.within * random.uniform(0.8, 1.2), shape.watts);
          program.draw(shape.between * random.uniform(0.5, 1.5), shape.watts_between);
        }
        program.draw(2, 60);
        all += held(unbiased(kind), program, meters, random).of / programs;
      }
      EXPECT_GE(all, 0.93) << shape.name << ", " << kind.name;
    }
}

TEST(Region, HoldsTheTruthOfAnyTwoPhases) {
  constexpr int programs = 400;
  base::Stream random{33};
  int held = 0;
  for (int i = 0; i < programs; ++i) {
    const double within = std::pow(10, random.uniform(-3, 0.5));
    const double between = std::pow(10, random.uniform(-3, 0.5));
    const double watts = random.uniform(20, 400), watts_between = random.uniform(20, 400);
    const int entries = int(std::clamp(10 / (within + between), 2.0, 200.0));
    Program program;
    program.draw(0.2, watts_between);
    for (int entry = 0; entry < entries; ++entry) {
      program.enter(within * random.uniform(0.5, 1.5), watts);
      program.draw(between * random.uniform(0.5, 1.5), watts_between);
    }
    program.draw(0.2, watts_between);
    held += int(regions_test::held(unbiased(kinds[0]), program, 1, random).of);
  }
  EXPECT_GE(held, 0.95 * programs);
}

TEST(Region, NestedInAnotherIsAsSureAsThat) {
  base::Stream random{34};
  const Program program = loop(1200, random);
  const Series series = read(kinds[0], program, random);
  const SourceAccount steps = account(series, program.spans);
  const SourceAccount training = account(series, program.hull());
  EXPECT_NEAR(steps.energy->value, training.energy->value, 1);
  EXPECT_LE(steps.uncertainty.resolution, 1.1 * training.uncertainty.resolution);
  EXPECT_NEAR(steps.covered.count(), training.covered.count(), 0.01);
}

TEST(Region, OfManyShortEntriesIsFarFromAllThatWasDrawn) {
  base::Stream random{35};
  Program program;
  for (int i = 0; i < 50'000; ++i) {
    program.enter(1e-6, 12);
    program.draw(2e-3, 12);
  }
  const SourceAccount region = account(read(kinds[0], program, random), program.spans);
  EXPECT_NEAR(region.energy->value, program.truth, 0.1 * program.truth);
  EXPECT_LE(region.uncertainty.whole().value, 5 * program.truth);
}

TEST(Region, ErrorsOfReadingsBetweenEntriesThatTouchCancel) {
  // A step of 1 J, read at each border: 100 W for 0.1 s, and 0.2 s beside it.
  Description coarse = described("x", Quantity::energy);
  coarse.resolution = 1;
  Series series{coarse, {}};
  std::vector<Span> apart, touching;
  for (int i = 0; i <= 40; ++i) series.rows.push_back({0, Seconds(0.1 * i), 10.0 * i});
  for (int i = 0; i < 10; ++i) {
    apart.push_back({Seconds(0.1 * (3 * i + 1)), Seconds(0.1 * (3 * i + 2))});
    touching.push_back({Seconds(0.1 * (i + 1)), Seconds(0.1 * (i + 2))});
  }
  // What is cut off at a step lies anywhere below it: a variance of 1/12 for each reading that
  // counts.
  EXPECT_NEAR(account(series, touching).uncertainty.resolution.value, 1.96 * std::sqrt(2 / 12.0),
              1e-3);
  EXPECT_NEAR(account(series, apart).uncertainty.resolution.value, 1.96 * std::sqrt(20 / 12.0),
              1e-3);
}

}  // namespace regions_test
}  // namespace parajoule::energy
