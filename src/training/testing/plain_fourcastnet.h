#pragma once

// FourCastNet written down from its formulas, one sample, sums term by term: what the tests compare
// the model with. Knows the model's options and the names of its weights, and nothing else of it.

#include <cmath>
#include <complex>
#include <cstdint>
#include <functional>
#include <map>
#include <numbers>
#include <string>
#include <utility>
#include <vector>

#include "training/nn/fourcastnet.h"
#include "training/nn/net.h"
#include "training/testing/taped.h"

namespace parajoule::nn {

class PlainFourCastNet {
 public:
  using Numbers = std::vector<Taped>;
  using Weights = std::map<std::string, Numbers>;  ///< elements row by row

  PlainFourCastNet(const FourCastNet& options, const Input& input, int fields,
                   const Weights& weights)
      : o_(options),
        input_(input),
        fields_(fields),
        h_(input.height / options.patch),
        w_(input.width / options.patch),
        weights_(weights) {}

  /// (C, H, W) -> (fields, H, W)
  Numbers forward(const Numbers& x) const {
    Numbers tokens = embedded(x);
    for (std::int64_t i = 0; i < o_.depth; ++i) tokens = block(tokens, at("blocks.", i));
    if (o_.final_norm == FourCastNet::FinalNorm::applied) tokens = normed(tokens, "norm");
    const std::int64_t p = o_.patch, out = fields_ * p * p;
    const Numbers patches = projected(tokens, "head", o_.width, out);
    Numbers result(std::size_t(fields_ * input_.height * input_.width));
    for (std::int64_t c = 0; c < fields_; ++c)
      for (std::int64_t y = 0; y < input_.height; ++y)
        for (std::int64_t x = 0; x < input_.width; ++x) {
          const std::int64_t token = y / p * w_ + x / p;
          const std::int64_t within = (y % p * p + x % p) * fields_ + c;
          result[std::size_t((c * input_.height + y) * input_.width + x)] =
              patches[std::size_t(token * out + within)];
        }
    return result;
  }

 private:
  struct Complex {
    Taped real, imaginary;
  };

  static std::string at(const std::string& name, std::int64_t i) {
    return name + std::to_string(i);
  }
  const Taped& weight(const std::string& name, std::int64_t i) const {
    return weights_.at(name).at(std::size_t(i));
  }

  Numbers embedded(const Numbers& x) const {
    const std::int64_t p = o_.patch;
    Numbers tokens;
    for (std::int64_t token = 0; token < h_ * w_; ++token)
      for (std::int64_t d = 0; d < o_.width; ++d) {
        Taped sum = weight("patch_embed.proj.bias", d);
        for (std::int64_t c = 0; c < input_.channels; ++c)
          for (std::int64_t i = 0; i < p; ++i)
            for (std::int64_t j = 0; j < p; ++j) {
              const std::int64_t row = token / w_ * p + i, column = token % w_ * p + j;
              const std::size_t pixel =
                  std::size_t((c * input_.height + row) * input_.width + column);
              const std::int64_t tap = ((d * input_.channels + c) * p + i) * p + j;
              sum = sum + weight("patch_embed.proj.weight", tap) * x[pixel];
            }
        tokens.push_back(sum + weight("pos_embed.weight", token * o_.width + d));
      }
    return tokens;
  }

  Numbers block(const Numbers& tokens, const std::string& name) const {
    const Numbers u = normed(tokens, name + ".norm1");
    Numbers x = filtered(u, name + ".filter.");
    for (std::size_t i = 0; i < x.size(); ++i) {
      if (o_.filter_skip) x[i] = x[i] + u[i];
      x[i] = x[i] + tokens[i];
    }
    const std::int64_t hidden = o_.width * o_.mlp_ratio;
    Numbers y = projected(normed(x, name + ".norm2"), name + ".mlp.fc1", o_.width, hidden);
    for (Taped& number : y) number = gelu(number);
    y = projected(y, name + ".mlp.fc2", hidden, o_.width);
    for (std::size_t i = 0; i < x.size(); ++i) y[i] = y[i] + x[i];
    return y;
  }

  Numbers normed(const Numbers& tokens, const std::string& name) const {
    const std::size_t depth = std::size_t(o_.width);
    Numbers result;
    for (std::size_t begin = 0; begin < tokens.size(); begin += depth) {
      Taped mean = 0, variance = 0;
      for (std::size_t d = 0; d < depth; ++d) mean = mean + tokens[begin + d];
      mean = mean / double(depth);
      for (std::size_t d = 0; d < depth; ++d) {
        const Taped off = tokens[begin + d] - mean;
        variance = variance + off * off / double(depth);
      }
      for (std::size_t d = 0; d < depth; ++d)
        result.push_back((tokens[begin + d] - mean) / root(variance + 1e-6) *
                             weight(name + ".weight", std::int64_t(d)) +
                         weight(name + ".bias", std::int64_t(d)));
    }
    return result;
  }

  Numbers projected(const Numbers& tokens, const std::string& name, std::int64_t in,
                    std::int64_t out) const {
    const bool biased = weights_.contains(name + ".bias");
    Numbers result;
    for (std::int64_t token = 0; token < h_ * w_; ++token)
      for (std::int64_t o = 0; o < out; ++o) {
        Taped sum = biased ? weight(name + ".bias", o) : Taped(0);
        for (std::int64_t i = 0; i < in; ++i)
          sum = sum + weight(name + ".weight", o * in + i) * tokens[std::size_t(token * in + i)];
        result.push_back(sum);
      }
    return result;
  }

  /// Whether frequency (row, column) of the half spectrum passes.
  bool passes(std::int64_t row, std::int64_t column) const {
    const std::int64_t total = h_ / 2 + 1;
    const auto kept = std::int64_t(double(total) * o_.fraction);
    if (o_.modes == FourCastNet::ModesKept::published)
      return row >= total - kept && row < total + kept && column < kept;
    const std::int64_t wavenumber = row <= h_ / 2 ? row : h_ - row;
    return wavenumber < kept && column < std::int64_t(double(w_ / 2 + 1) * o_.fraction);
  }

  /// The filter without its skip.
  Numbers filtered(const Numbers& u, const std::string& name) const {
    const std::int64_t half = w_ / 2 + 1, depth = o_.width;
    std::vector<Complex> spectrum(std::size_t(h_ * half * depth));
    for (std::int64_t r = 0; r < h_; ++r)
      for (std::int64_t k = 0; k < half; ++k) {
        if (!passes(r, k)) continue;
        std::vector<Complex> mode;
        for (std::int64_t d = 0; d < depth; ++d) mode.push_back(frequency(u, r, k, d));
        mode = layer(mode, name, '1', o_.hidden_factor, 1);
        for (Complex& z : mode) z = {relu(z.real), relu(z.imaginary)};
        mode = layer(mode, name, '2', 1, o_.hidden_factor);
        for (std::int64_t d = 0; d < depth; ++d) {
          const Complex& z = mode[std::size_t(d)];
          spectrum[std::size_t((r * half + k) * depth + d)] = {shrunk(z.real, o_.sparsity),
                                                               shrunk(z.imaginary, o_.sparsity)};
        }
      }
    return back(spectrum);
  }

  Complex frequency(const Numbers& u, std::int64_t r, std::int64_t k, std::int64_t d) const {
    Complex sum;
    for (std::int64_t y = 0; y < h_; ++y)
      for (std::int64_t x = 0; x < w_; ++x) {
        const std::complex<double> wave = std::polar(1.0, -angle(r * y, h_) - angle(k * x, w_));
        const Taped& value = u[std::size_t((y * w_ + x) * o_.width + d)];
        sum.real = sum.real + value * wave.real();
        sum.imaginary = sum.imaginary + value * wave.imag();
      }
    const double scale = 1 / std::sqrt(double(h_ * w_));
    return {sum.real * scale, sum.imaginary * scale};
  }

  static double angle(std::int64_t turns, std::int64_t of) {
    return 2 * std::numbers::pi * double(turns) / double(of);
  }

  /// A complex linear layer, one matrix a block of channels.
  std::vector<Complex> layer(const std::vector<Complex>& z, const std::string& name, char number,
                             std::int64_t wider_out, std::int64_t wider_in) const {
    const std::int64_t block = o_.width / o_.blocks, in = block * wider_in, out = block * wider_out;
    const std::string w = name + "w" + number, b = name + "b" + number;
    std::vector<Complex> result;
    for (std::int64_t n = 0; n < o_.blocks; ++n)
      for (std::int64_t o = 0; o < out; ++o) {
        Complex sum = {weight(b, n * out + o), weight(b, (o_.blocks + n) * out + o)};
        for (std::int64_t i = 0; i < in; ++i) {
          const Taped& real = weight(w, (n * in + i) * out + o);
          const Taped& imaginary = weight(w, ((o_.blocks + n) * in + i) * out + o);
          const Complex& from = z[std::size_t(n * in + i)];
          sum.real = sum.real + from.real * real - from.imaginary * imaginary;
          sum.imaginary = sum.imaginary + from.imaginary * real + from.real * imaginary;
        }
        result.push_back(sum);
      }
    return result;
  }

  /// Inverse of the half spectrum: along latitude in complex numbers, then along longitude, where
  /// wavenumbers k and -k are each other's conjugates and those that are their own are real.
  Numbers back(const std::vector<Complex>& spectrum) const {
    const std::int64_t half = w_ / 2 + 1;
    const double scale = 1 / std::sqrt(double(h_ * w_));
    Numbers result(std::size_t(h_ * w_ * o_.width), Taped(0));
    for (std::int64_t y = 0; y < h_; ++y)
      for (std::int64_t k = 0; k < half; ++k)
        for (std::int64_t d = 0; d < o_.width; ++d) {
          Complex line;
          for (std::int64_t r = 0; r < h_; ++r) {
            const std::complex<double> wave = std::polar(1.0, angle(r * y, h_));
            const Complex& z = spectrum[std::size_t((r * half + k) * o_.width + d)];
            line.real = line.real + z.real * wave.real() - z.imaginary * wave.imag();
            line.imaginary = line.imaginary + z.real * wave.imag() + z.imaginary * wave.real();
          }
          const bool own = k == 0 || 2 * k == w_;
          for (std::int64_t x = 0; x < w_; ++x) {
            const std::complex<double> wave = std::polar(own ? scale : 2 * scale, angle(k * x, w_));
            Taped& to = result[std::size_t((y * w_ + x) * o_.width + d)];
            to = to + line.real * wave.real();
            if (!own) to = to - line.imaginary * wave.imag();
          }
        }
    return result;
  }

  FourCastNet o_;
  Input input_;
  std::int64_t fields_, h_, w_;
  const Weights& weights_;
};

}  // namespace parajoule::nn
