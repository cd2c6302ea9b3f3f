#include "training/nn/archived.h"

#include <string>
#include <utility>
#include <vector>

#include "base/archive_views.h"
#include "base/error.h"
#include "training/nn/body.h"
#include "training/nn/replica.h"

namespace parajoule::nn {

namespace {

using Named = std::vector<std::pair<std::string, at::Tensor>>;

Named values_of(Net& net) {
  Named values = net.body().named_parameters().pairs();
  for (const auto& item : net.body().named_buffers()) values.emplace_back(item.key(), item.value());
  return values;
}

Named untrained_of(Net& net) {
  Named values = values_of(net);
  std::erase_if(values, [](const auto& value) { return value.second.requires_grad(); });
  return values;
}

bool lies_channels_last(const at::Tensor& tensor) {
  if (tensor.is_contiguous()) return false;
  base::ensure(tensor.is_contiguous(at::MemoryFormat::ChannelsLast), "values lie without gaps");
  return true;
}

/// The entry reads the tensor's present memory whenever it is read itself.
base::Archive::Entry lent_from_device(const at::Tensor& tensor) {
  const base::Vector values = memory_of(tensor);
  const auto source = [values](std::size_t offset, std::span<std::byte> to) {
    const std::size_t size = base::bytes_of(values.element());
    const base::Vector part = values[{offset / size, (offset + to.size()) / size}];
    values.operations().copy({to.data(), part.count(), part.element()}, part);
  };
  return {values.element(), tensor.sizes().vec(), {}, source};
}

base::Archive lend_all(const Named& values) {
  base::Archive archive = base::Archive::borrowing();
  for (const auto& [name, tensor] : values) {
    if (!tensor.is_cpu())
      archive.put(name, lent_from_device(tensor));
    else
      archive.lend(name, memory_of(tensor), tensor.sizes().vec());
    base::Archive::Entry& entry = archive.entries().at(name);
    if (lies_channels_last(tensor)) entry = base::from_channels_last(entry);
  }
  return archive;
}

void load_all(const Named& values, const base::Archive& archive) {
  const base::Archive wanted = lend_all(values);
  for (const auto& [name, tensor] : values)
    archive.at(name, wanted.at(name).element, wanted.at(name).shape);
  for (const auto& [name, tensor] : values) {
    const at::Tensor host = tensor.is_cpu() ? tensor : at::empty_like(tensor, at::kCPU);
    const std::span memory(static_cast<std::byte*>(host.data_ptr()), host.nbytes());
    if (lies_channels_last(tensor))
      base::to_channels_last(archive.at(name)).read(0, memory);
    else
      archive.at(name).read(0, memory);
    if (!tensor.is_cpu()) memory_of(tensor).copy(memory_of(host));
  }
}

}  // namespace

void save(Net& net, base::Archive& archive) {
  const base::Archive lent = lend(net);
  for (const auto& [name, entry] : lent.entries()) archive.put(name, entry.owning());
}

base::Archive lend(Net& net) { return lend_all(values_of(net)); }
base::Archive lend_buffers(Net& net) { return lend_all(net.body().named_buffers().pairs()); }
base::Archive lend_untrained(Net& net) { return lend_all(untrained_of(net)); }

void load(Net& net, const base::Archive& archive) { load_all(values_of(net), archive); }

void load_buffers(Net& net, const base::Archive& archive) {
  load_all(net.body().named_buffers().pairs(), archive);
}

base::Archive::Entry flat_weights(const base::Archive& archive, const layout::Layout& layout,
                                  Order order, base::Element element) {
  std::vector<base::Excerpt> excerpts;
  for (const layout::Parameter& parameter : layout.parameters) {
    const base::Archive::Entry& entry = archive.at(parameter.name, element, parameter.shape);
    excerpts.push_back({order == Order::channels_last ? base::to_channels_last(entry) : entry,
                        {0, parameter.range.size()},
                        parameter.range.begin});
  }
  return base::assembled(element, layout.parameter_count(), std::move(excerpts));
}

}  // namespace parajoule::nn
