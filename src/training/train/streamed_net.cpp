#include "training/train/streamed_net.h"

#include <algorithm>

#include "training/nn/archived.h"
#include "training/nn/replica.h"

namespace parajoule::train {

StreamedNet::StreamedNet(nn::Net& net, const base::Archive& values, base::Element element,
                         comm::Communicator& memory)
    : net_(net),
      layout_(nn::layout_of(net)),
      chain_(net, layout_),
      weights_(nn::flat_weights(values, layout_, net.order(), element)) {
  nn::bind_buffers(net, memory.allocate(element, layout_.buffer_count()));
  nn::load_buffers(net, values);
  std::size_t largest = 0;
  for (const layout::Block& block : layout_.blocks)
    if (!block.tied) largest = std::max(largest, block.range.size());
  const base::Vector common = memory.allocate(element, largest);
  for (const layout::Block& block : layout_.blocks) {
    const std::size_t index = blocks_.size(), count = block.range.size();
    blocks_.push_back(block.tied ? memory.allocate(element, count) : common[{0, count}]);
    chain_.bind(int(index), blocks_.back(), {});
    if (block.tied) read(index);
  }
}

void StreamedNet::read(std::size_t block) {
  weights_.read(layout_.blocks[block].range.begin * base::bytes_of(weights_.element),
                {static_cast<std::byte*>(blocks_[block].data()), blocks_[block].bytes()});
}

at::Tensor StreamedNet::forward(const at::Tensor& inputs) {
  at::Tensor x = net_.prepared(inputs);
  for (std::size_t block = 0; block < blocks_.size(); ++block) {
    if (!layout_.blocks[block].tied) read(block);
    x = chain_.forward(int(block), x);
  }
  return x;
}

}  // namespace parajoule::train
