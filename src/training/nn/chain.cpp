#include "training/nn/chain.h"

#include <algorithm>
#include <utility>

#include "training/nn/body.h"
#include "training/nn/landing.h"
#include "training/nn/replica.h"

namespace parajoule::nn {

Chain::Chain(Net& net, const layout::Layout& layout)
    : net_(net),
      layout_(layout),
      parameters_(net.body().trained_parameters()),
      copies_(std::make_shared<BlockCopies>()) {
  std::size_t end = 0;
  for (const layout::Block& block : layout.blocks) {
    const std::size_t begin = end;
    while (end < parameters_.size() && layout.parameters[end].range.end <= block.range.end) ++end;
    links_.push_back({.parameters = {begin, end}});
  }
}

void Chain::bind(int block, base::Vector weights, base::Vector gradients) {
  const layout::Block& whole = layout_.blocks[std::size_t(block)];
  Link& link = links_[std::size_t(block)];
  link.landings.clear();
  base::Range range;
  for (std::size_t i = link.parameters.begin; i < link.parameters.end; ++i) {
    std::vector<std::int64_t> shape = layout_.parameters[i].shape;
    if (whole.linear()) shape.front() = std::int64_t(whole.rows_in(weights.count()));
    range = {range.end, range.end + std::size_t(c10::multiply_integers(shape))};
    parameters_[i].set_data(view(weights[range], shape, net_.order()));
    if (gradients.empty()) continue;
    link.landings.push_back(make_landing(
        parameters_[i], view(gradients[range], shape, net_.order()), layout_.parameters[i]));
  }
  if (weights.place() != base::Place::device) return;
  const at::Tensor all = view(weights, {std::int64_t(weights.count())});
  for (const auto& landing : link.landings) landing->share(copies_, all);
}

void Chain::bind_frozen(int block, base::Vector weights) {
  const base::Range whole = layout_.blocks[std::size_t(block)].frozen;
  base::Range range;
  for (const at::Tensor& parameter : net_.body().frozen_parameters()) {
    range = {range.end, range.end + std::size_t(parameter.numel())};
    if (range.begin < whole.begin || range.end > whole.end) continue;
    parameter.set_data(view(weights[{range.begin - whole.begin, range.end - whole.begin}],
                            parameter.sizes(), net_.order()));
  }
}

void Chain::begin_gradients(int block, double scale) {
  static const Landing::Ready nobody;
  for (const auto& landing : links_[std::size_t(block)].landings) landing->begin(nobody, scale);
}

void Chain::end_gradients(int block) {
  for (const auto& landing : links_[std::size_t(block)].landings) {
    landing->end();
    if (!landing->landed()) landing->give_up();
  }
}

void Chain::discard(int block, int microbatch) {
  links_[std::size_t(block)].graphs.erase(microbatch);
}

at::Tensor Chain::forward(int block, const at::Tensor& input, int microbatch) {
  const auto compute = [&](const at::Tensor& x) {
    Body& body = net_.body();
    at::Tensor y = body.is_chain() ? body.blocks()[std::size_t(block)].forward(x) : body.forward(x);
    copies_->flush();
    return y;
  };
  const layout::Block& whole = layout_.blocks[std::size_t(block)];
  if (!torch::GradMode::is_enabled() || !whole.has_backward()) return compute(input);
  Graph& graph = links_[std::size_t(block)].graphs[microbatch];
  graph.input = input.detach().requires_grad_(whole.has_input_gradient());
  graph.output = compute(graph.input);
  return graph.output.detach();
}

at::Tensor Chain::backward(int block, const at::Tensor& gradient, std::vector<std::string>& missing,
                           int microbatch) {
  Link& link = links_[std::size_t(block)];
  const auto [input, output] = link.graphs.at(microbatch);
  discard(block, microbatch);
  if (output.requires_grad()) output.backward(gradient.to(output.scalar_type()));
  copies_->flush();
  for (std::size_t i = 0; i < link.landings.size(); ++i) {
    if (link.landings[i]->landed()) continue;
    const std::string& name = layout_.parameters[link.parameters.begin + i].name;
    if (!std::ranges::contains(net_.body().unused(), name)) missing.push_back(name);
  }
  return input.grad();
}

}  // namespace parajoule::nn
