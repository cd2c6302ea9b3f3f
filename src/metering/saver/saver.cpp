#include "metering/saver/saver.h"

#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/no_signals.h"
#include "metering/saver/group.h"
#include "metering/store/notes.h"

namespace parajoule::saver {

Saver::Saver() = default;
Saver::~Saver() { stop(); }

void Saver::start(Job job, Meter meter) {
  const std::lock_guard lock(mutex_);
  node_ = std::make_unique<Node>(std::move(job), std::move(meter));
  const base::NoSignals no_signals;
  thread_ = std::thread(&Saver::run, this, std::ref(*node_));
}

void Saver::run(Node& node) {
  try {
    take_part(node);
  } catch (const Node::Over&) {
    warnings_.stopped.reset();
  } catch (const std::exception& error) {
    warnings_.stopped = store::saving_stopped_note(error.what());
  }
  const std::vector<std::string> left = node.job.guard.release();
  node.end();
  if (node.job.owns_steps) node.files.remove();
  warnings_.paused = node.suspensions().notes();
  if (!warnings_.stopped) return;
  base::write_all(STDERR_FILENO, fmt::format("parajoule: {}\n", warnings_.stopped->text));
  for (const std::string& line : left)
    base::write_all(STDERR_FILENO, fmt::format("parajoule: {}\n", line));
}

void Saver::add(std::span<const energy::Row> rows) {
  const std::lock_guard lock(mutex_);
  if (node_) node_->add(rows);
}

std::optional<std::int64_t> Saver::bytes_read(const std::filesystem::path& file) const {
  const std::lock_guard lock(mutex_);
  if (!node_ || node_->has_ended()) return {};
  return node_->files.bytes_read(file);
}

Saver::Warnings Saver::stop() {
  if (!thread_.joinable()) return {};
  node_->end();
  thread_.join();
  return warnings_;
}

}  // namespace parajoule::saver
