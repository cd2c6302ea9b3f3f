#include "training/nn/body.h"

#include <algorithm>
#include <new>
#include <utility>

#include <sys/mman.h>

namespace parajoule::nn {

at::Tensor lazy_zeros(at::IntArrayRef shape) {
  const std::size_t bytes = std::size_t(c10::multiply_integers(shape)) * sizeof(float);
  constexpr std::size_t worth_a_mapping = 1 << 16;
  if (bytes < worth_a_mapping) return torch::zeros(shape);
  void* const pages = ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (pages == MAP_FAILED) throw std::bad_alloc();
  return torch::from_blob(pages, shape, [bytes](void* begin) { ::munmap(begin, bytes); });
}

bool is_frozen(const torch::nn::Module& module) {
  const std::vector<at::Tensor> own = module.parameters(/*recurse=*/false);
  return !own.empty() && std::ranges::none_of(own, &at::Tensor::requires_grad);
}

std::vector<at::Tensor> Body::trained_parameters() const {
  std::vector<at::Tensor> trained = parameters();
  std::erase_if(trained, std::not_fn(&at::Tensor::requires_grad));
  return trained;
}

std::vector<at::Tensor> Body::frozen_parameters() const {
  std::vector<at::Tensor> frozen = parameters();
  std::erase_if(frozen, std::mem_fn(&at::Tensor::requires_grad));
  return frozen;
}

at::Tensor Body::forward(at::Tensor input) {
  for (const Block& block : blocks_) input = block.forward(std::move(input));
  return input;
}

void Body::add_block(Block::Forward forward, Block::Kind kind) {
  const Module* last = this;
  for (auto below = children(); !below.empty(); below = last->children()) last = below.back().get();
  blocks_.push_back({std::move(forward), kind, last});
}

void Body::extend_block(Block::Forward more) {
  Block::Forward& forward = blocks_.back().forward;
  forward = [first = std::move(forward), more = std::move(more)](at::Tensor x) {
    return more(first(std::move(x)));
  };
}

}  // namespace parajoule::nn
