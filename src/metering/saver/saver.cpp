#include "metering/saver/saver.h"

#include <random>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/fnv.h"
#include "base/json.h"
#include "base/no_signals.h"
#include "metering/saver/mailbox.h"
#include "metering/saver/node.h"
#include "metering/saver/record.h"
#include "metering/saving/controller.h"
#include "metering/store/notes.h"

namespace parajoule::saver {
namespace {

using nlohmann::json;

std::filesystem::path meeting_folder(const Node& node) {
  if (node.job.name.empty())
    throw std::runtime_error(
        "the job has ranks on other nodes; start it with srun, mpirun or torchrun");
  return node.job.records / fmt::format(".saving-{:x}", base::fnv1a(node.job.name));
}

std::runtime_error not_met(const Node& node) {
  return std::runtime_error(
      fmt::format("the job's nodes did not find each other; all need the option, and must share "
                  "the folder '{}'",
                  node.job.records.string()));
}

/// A node that leaves closes its mailboxes, and then all others let go too.
json next_message(Node& node, Mailbox& box) {
  std::optional<json> message;
  const bool came = node.await([&] { return (message = box.receive()) || !box.is_open(); });
  if (message) return *std::move(message);
  // The job may be ending, which is no reason for a warning.
  node.job.guard.release();
  if (came) node.await([] { return false; });
  throw std::runtime_error(came ? "another node has let go" : "another node does not answer");
}

void follow(Node& node, const json& introduction, std::vector<Mailbox>& boxes) {
  std::optional<json> order;
  const bool met = node.await([&] {
    // The leader begins by removing all mailboxes, since some may be those of a killed job.
    if (boxes.empty() || !boxes[0].is_open()) {
      boxes = {Mailbox::make(meeting_folder(node))};
      boxes[0].send(introduction);
    }
    return (order = boxes[0].receive()).has_value();
  });
  if (!met) throw not_met(node);
  boxes[0].send(node.answer(*order));
  while (true) boxes[0].send(node.answer(next_message(node, boxes[0])));
}

/// Returns the introductions of all nodes.
std::vector<json> meet(Node& node, const json& own, std::vector<Mailbox>& boxes) {
  std::vector<json> all(1, own);
  if (own["ranks"].get<int>() >= node.all_ranks) return all;
  std::error_code in_use;
  std::filesystem::remove_all(meeting_folder(node), in_use);
  const bool met = node.await([&] {
    all.resize(1);
    boxes = Mailbox::all_in(meeting_folder(node));
    for (Mailbox& box : boxes)
      if (auto introduction = box.receive()) all.push_back(*std::move(introduction));
    int ranks = 0;
    for (const json& each : all) ranks += each.at("ranks").get<int>();
    return ranks == node.all_ranks && all.size() == boxes.size() + 1;
  });
  if (!met) throw not_met(node);
  return all;
}

std::vector<json> ask_all(Node& node, std::vector<Mailbox>& boxes,
                          const std::vector<json>& orders) {
  for (std::size_t i = 0; i < boxes.size(); ++i) boxes[i].send(orders[i + 1]);
  std::vector<json> answers(1, node.answer(orders[0]));
  for (Mailbox& box : boxes) answers.push_back(next_message(node, box));
  return answers;
}

std::vector<json> orders_for(const std::vector<json>& nodes, const std::vector<double>& depths) {
  std::vector<json> orders(nodes.size());
  auto depth = depths.begin();
  for (std::size_t i = 0; i < nodes.size(); ++i)
    while (orders[i]["depths"].size() < nodes[i]["deepest"].size())
      orders[i]["depths"].push_back(*depth++);
  return orders;
}

void lead(Node& node, const json& introduction, std::vector<Mailbox>& boxes) {
  const std::vector<json> nodes = meet(node, introduction, boxes);
  saving::Controller::Options options{node.job.percent / 100, {}};
  options.seed = std::random_device()();
  options.began = node.began;
  for (const json& each : nodes) {
    for (const json& depth : each.at("deepest")) options.deepest.push_back(depth.get<double>());
    options.pipeline |= each.at("pipeline").get<bool>();
  }
  saving::Controller controller(std::move(options));
  std::vector<double> depths;
  RoundWriter rounds(node.meter.keep);
  while (true) {
    // No node measures before all have set their limits.
    const bool switches = std::exchange(depths, controller.depths()) != controller.depths();
    if (switches) ask_all(node, boxes, orders_for(nodes, depths));
    const std::vector<json> orders(nodes.size(), json{{"switched", switches}});
    std::vector<saving::NodeWindow> window;
    for (const json& part : ask_all(node, boxes, orders)) window.push_back(node_window_in(part));
    if (const auto round = controller.add(std::move(window))) rounds.add(*round);
    if (!controller.unfinished().empty()) rounds.add_unfinished(controller.unfinished());
  }
}

}  // namespace

Saver::Saver() = default;
Saver::~Saver() { stop(); }

void Saver::start(Job job, Meter meter) {
  const std::lock_guard lock(mutex_);
  node_ = std::make_unique<Node>(std::move(job), std::move(meter));
  const base::NoSignals no_signals;
  thread_ = std::thread(&Saver::run, this, std::ref(*node_));
}

void Saver::run(Node& node) {
  std::vector<Mailbox> boxes;
  try {
    const json introduction = node.introduction();
    (node.leads() ? lead : follow)(node, introduction, boxes);
  } catch (const Node::Over&) {
    warning_.reset();
  } catch (const std::exception& error) {
    warning_ = store::saving_stopped_note(error.what());
    base::write_all(STDERR_FILENO, fmt::format("parajoule: {}\n", warning_->text));
  }
  node.end();
  if (node.job.owns_steps) node.files.remove();
  for (const Mailbox& box : boxes) box.close();
  for (const std::string& line : node.job.guard.release())
    if (warning_) base::write_all(STDERR_FILENO, fmt::format("parajoule: {}\n", line));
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

std::optional<store::Note> Saver::stop() {
  if (!thread_.joinable()) return {};
  node_->end();
  thread_.join();
  return warning_;
}

}  // namespace parajoule::saver
