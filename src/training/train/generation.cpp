#include "training/train/generation.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <numeric>
#include <sstream>

#include <fmt/format.h>

#include "base/error.h"
#include "base/seed.h"
#include "parallel/comm/solo.h"
#include "training/nn/archived.h"
#include "training/nn/catalog.h"
#include "training/nn/gpt2.h"
#include "training/nn/precision.h"
#include "training/nn/replica.h"
#include "training/train/learnt.h"
#include "training/train/weights.h"

namespace parajoule::train {
namespace {

[[noreturn]] void refuse_prompt(const std::string& why) {
  throw base::Error(base::Fault::usage, "--prompt: " + why);
}

std::vector<std::int64_t> token_numbers(std::string prompt) {
  constexpr std::string_view of_lists = "[,]";
  std::ranges::replace_if(
      prompt, [&](char c) { return of_lists.find(c) != of_lists.npos; }, ' ');
  std::vector<std::int64_t> tokens;
  std::istringstream words(prompt);
  for (std::string word; words >> word;) {
    const char* const end = word.data() + word.size();
    const auto read = std::from_chars(word.data(), end, tokens.emplace_back());
    if (read.ec != std::errc{} || read.ptr != end) return {};
  }
  return tokens;
}

std::vector<std::int64_t> prompt_tokens(const std::string& prompt, const LearntText& learnt) {
  std::vector<std::int64_t> tokens;
  if (learnt.bytes)
    for (const char byte : prompt.empty() ? "\n" : prompt) tokens.push_back(std::uint8_t(byte));
  else
    tokens = token_numbers(prompt);
  if (tokens.empty())
    refuse_prompt("this model was trained on tokens, so give their numbers: --prompt \"464 3290\"");
  for (const std::int64_t token : tokens)
    if (token < 0 || token >= learnt.vocabulary)
      refuse_prompt(
          fmt::format("token {} is outside the vocabulary of {}", token, learnt.vocabulary));
  return tokens;
}

/// The largest logit plus Gumbel noise is distributed as the softmax.
std::int64_t drawn_token(std::vector<double> logits, double temperature, base::Stream& stream) {
  if (temperature > 0)
    for (double& logit : logits) logit -= temperature * std::log(-std::log(stream.uniform()));
  return std::ranges::max_element(logits) - logits.begin();
}

}  // namespace

void need_decoder(const experiment::Experiment& experiment) {
  if (nn::model(experiment.model.name).usual.output == nn::Output::tokens) return;
  throw base::Error(base::Fault::usage,
                    fmt::format("model = {}: does not generate text; that needs a trained gpt2",
                                experiment.model.name));
}

Generated generate(const Inference& inference, const Sampling& sampling,
                   const std::function<void(std::span<const double>)>& drawn_from) {
  const experiment::Choice& model = inference.experiment.model;
  const Weights weights = read_weights(inference.weights);
  refuse_changes(inference, difference(weights.learnt, learnt_by(model)));
  const LearntText learnt = learnt_text(weights.learnt);
  Generated made{learnt.bytes, prompt_tokens(sampling.prompt, learnt)};
  comm::Solo memory;
  nn::Net net = nn::model(model.name).make(model.settings, {}, int(learnt.vocabulary));
  const base::Element element = nn::element_of(nn::precision(inference.experiment.precision));
  nn::bind_to_values(net, {memory.allocate(element, nn::layout_of(net).parameter_count()), {}, {}});
  nn::load(net, weights.values);
  net.evaluate();
  base::Stream stream{sampling.seed};
  for (std::int64_t i = 0; i < sampling.tokens; ++i) {
    std::vector<double> logits = nn::next_logits(net, made.tokens);
    need_number(inference, std::reduce(logits.begin(), logits.end()));
    drawn_from(logits);
    if (learnt.bytes && logits.size() > 256) logits.resize(256);
    made.tokens.push_back(drawn_token(std::move(logits), sampling.temperature, stream));
  }
  return made;
}

}  // namespace parajoule::train
