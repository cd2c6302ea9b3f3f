// 1-bit SGD: F. Seide, H. Fu, J. Droppo, G. Li, D. Yu, "1-Bit Stochastic Gradient Descent and its
// Application to Data-Parallel Distributed Training of Speech DNNs", Interspeech 2014.
//
//   e <- e + g
//   q <- for each element of e, the mean of those with its sign in its block
//   e <- e - q     g <- the mean of q over the ranks
//
// A rank sends the signs and two means for each block. The paper's blocks are the columns of a
// matrix; here they are 512 elements of a parameter, because a convolution's columns are short. The
// paper reduces in stripes and quantises the sum again; here the ranks all-gather.
#include <vector>

#include "parallel/kernels/batched.h"
#include "parallel/kernels/device_pieces.h"
#include "parallel/methods/compression/error_feedback.h"

namespace parajoule::methods {
namespace {

class OneBit final : public ErrorFeedback {
 public:
  OneBit(comm::Communicator& group, const base::Settings&) : ErrorFeedback(group) {}

 private:
  void prepare(Worker& worker) override;
  void exchange(const layout::Layout&, base::Vector values, double weight) override;

  std::vector<kernels::Part> parts_;
  base::Vector means_, bits_;  ///< of all ranks
};

void OneBit::exchange(const layout::Layout&, base::Vector values, double weight) {
  residual_->add(values, weight);
  const auto rank = std::size_t(group_.rank());
  const kernels::Matrix means(means_, ranks_), bits(bits_, ranks_);
  kernels::batched(values).take_signs(*residual_, means.row(rank), bits.row(rank), parts_);
  all_gather(means_, bits_);
  values.fill(0);
  kernels::batched(values).add_signs(values, means, bits, 1 / double(ranks_), parts_);
}

std::vector<kernels::Part> sign_parts(const layout::Layout& layout) {
  std::vector<kernels::Part> parts;
  kernels::Part last;
  for (const layout::Parameter& parameter : layout.parameters) {
    const std::size_t count = parameter.range.size();
    last = {parameter.range,
            {last.first.end, last.first.end + kernels::sign_means(count)},
            {last.second.end, last.second.end + kernels::sign_bytes(count)}};
    if (count > 0) parts.push_back(last);
  }
  return parts;
}

void OneBit::prepare(Worker& worker) {
  parts_ = sign_parts(worker.layout());
  means_ = new_values(ranks_ * parts_.back().first.end);
  bits_ = group_.allocate(base::Element::byte, ranks_ * parts_.back().second.end);
}

CompressionMemory one_bit_memory(const base::Settings&, const Exchanged& all) {
  const kernels::Part last = sign_parts(all.model).back();
  const double message = all.wide() * double(last.first.end) + double(last.second.end);
  return {all.peers() * message, kernels::sign_temporaries(all.count(), all.wide(), all.peers())};
}

}  // namespace

Compression one_bit_entry() {
  return {.name = "one_bit",
          .summary = "only the sign of each value, with error feedback",
          .paper = "Seide et al., Interspeech 2014",
          .make = new_compressor<OneBit>,
          .memory = one_bit_memory,
          .has_residual = true};
}

}  // namespace parajoule::methods
