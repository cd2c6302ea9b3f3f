#pragma once

// Sequential simulations of the compressions, from their papers' formulas.

#include <algorithm>
#include <cmath>
#include <numeric>

#include "base/seed.h"
#include "every_method.h"

namespace parajoule::method_tests {

inline double dot_of(const Row& x, const Row& y) {
  return std::inner_product(x.begin(), x.end(), y.begin(), 0.0);
}

/// Each value becomes the nearest of 0, s/64 ... s, with the s of its chunk; a tie goes up.
inline Row in_four_bits(Row values) {
  for (std::size_t begin = 0; begin < values.size(); begin += 256) {
    const auto chunk = std::span(values).subspan(begin, std::min(256UL, values.size() - begin));
    double s = 0x1p-119;
    for (const double value : chunk)
      while (s <= std::fabs(value)) s *= 2;
    for (double& value : chunk) {
      const double size = std::fabs(value);
      double nearest = 0;
      for (const int part : {64, 32, 16, 8, 4, 2, 1})
        if (std::fabs(size - s / part) <= std::fabs(size - nearest)) nearest = s / part;
      value = std::copysign(nearest, value);
    }
  }
  return values;
}

/// All ranks of a `layered` problem. Residuals are terms of a sum here, and not of a mean.
class CompressedSum {
 public:
  CompressedSum(const Given& given, int ranks)
      : settings_("synchronous", methods::method("synchronous").options, given),
        e_(std::size_t(ranks), Row(37)),
        u_(e_) {}

  Row operator()(const std::vector<Row>& values, const Row& factors) {
    if (settings_.word("compression") == "four_bits") {
      std::vector<Row> sent = values;
      for (std::size_t r = 0; r < sent.size(); ++r)
        sent[r] = in_four_bits(weighted({sent[r]}, {factors[r] * double(sent.size())}));
      return mean(sent);
    }
    const double limit = settings_.number("clip_norm") / std::sqrt(double(e_.size()));
    for (std::size_t r = 0; r < e_.size(); ++r) {
      const double norm = factors[r] * std::sqrt(dot_of(values[r], values[r]));
      const double clipped = limit > 0 && norm > limit ? limit / norm : 1;
      u_[r] = weighted({u_[r], values[r]}, {settings_.number("momentum"), clipped * factors[r]});
      e_[r] = weighted({e_[r], u_[r]}, {1, 1});
    }
    sum_.assign(37, 0);
    const std::string& name = settings_.word("compression");
    for (Layer& layer : layers_) {
      if (name == "powersgd") power_step(layer);
      for (std::size_t r = 0; r < e_.size(); ++r) {
        if (name == "topk") send_largest(r, layer);
        if (name == "one_bit") send_signs(r, layer);
      }
    }
    ++steps_;
    return name == "none" ? weighted(values, factors) : sum_;
  }

 private:
  struct Layer {
    std::size_t begin, rows, columns;
    std::size_t end = begin + rows * columns;
    std::vector<Row> q = {};
  };

  void send(std::size_t rank, std::size_t index, double value) {
    sum_[index] += value;
    e_[rank][index] -= value;
  }

  void send_largest(std::size_t r, const Layer& layer) {
    const auto warmup = double(settings_.whole("warmup_steps"));
    const double done = steps_ < warmup ? steps_ / warmup : 1;
    const double density = std::pow(settings_.number("density"), done) * std::pow(0.25, 1 - done);
    std::vector<std::size_t> order(layer.end - layer.begin);
    std::iota(order.begin(), order.end(), layer.begin);
    std::ranges::stable_sort(order, {}, [&](std::size_t i) { return -std::fabs(e_[r][i]); });
    order.resize(std::size_t(std::ceil(density * double(order.size()))));
    for (const std::size_t i : order) {
      send(r, i, e_[r][i]);
      if (settings_.flag("masking")) u_[r][i] = 0;
    }
  }

  void send_signs(std::size_t r, const Layer& layer) {
    std::map<bool, std::vector<Row>> by_sign;
    for (std::size_t i = layer.begin; i < layer.end; ++i)
      by_sign[e_[r][i] > 0].push_back({e_[r][i]});
    for (std::size_t i = layer.begin; i < layer.end; ++i)
      send(r, i, mean(by_sign[e_[r][i] > 0])[0]);
  }

  /// PowerSGD is linear, so one rank may hold the whole residual.
  void power_step(Layer& layer) {
    const Row all = weighted(e_, Row(e_.size(), 1));
    const auto rank = std::size_t(settings_.whole("rank"));
    if (rank * (layer.rows + layer.columns) > layer.rows * layer.columns) {
      for (std::size_t i = layer.begin; i < layer.end; ++i) send(0, i, all[i]);
      return;
    }
    while (layer.q.size() < rank)
      for (double& value : layer.q.emplace_back(layer.columns)) value = random_.uniform(-1, 1);
    std::vector<Row> m, earlier;
    for (std::size_t i = layer.begin; i < layer.end; i += layer.columns)
      m.emplace_back(&all[i], &all[i] + layer.columns);
    for (Row& q : layer.q) {
      Row p;
      for (const Row& row : m) p.push_back(dot_of(row, q));
      for (const Row& other : earlier) p = weighted({p, other}, {1, -dot_of(p, other)});
      earlier.push_back(p = weighted({p}, {1 / std::sqrt(dot_of(p, p))}));
      q = weighted(m, p);
      for (std::size_t i = 0; i < p.size() * q.size(); ++i)
        send(0, layer.begin + i, p[i / q.size()] * q[i % q.size()]);
    }
  }

  base::Settings settings_;
  std::vector<Layer> layers_ = {{0, 4, 5}, {20, 1, 1}, {21, 2, 8}};
  std::vector<Row> e_, u_;
  Row sum_;
  int steps_ = 0;
  base::Stream random_ = base::stream(0, base::Purpose::strategy);
};

/// A random start leaves no ties, which rounding errors would decide.
inline Problem without_ties(int ranks) {
  Problem problem = layered(uneven(ranks, 37));
  base::Stream random{1};
  for (double& weight : problem.start.front()) weight = random.normal();
  return problem;
}

inline bool is_half(const Given& given) {
  return std::get<std::string>(given.at("compression")) == "half";
}

}  // namespace parajoule::method_tests
