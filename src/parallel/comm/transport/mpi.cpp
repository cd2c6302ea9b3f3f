#include "parallel/comm/transport/mpi.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <exception>
#include <memory>
#include <numeric>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include <fmt/format.h>
#include <mpi.h>
#include <unistd.h>

#include "base/error.h"
#include "parallel/comm/group.h"
#include "parallel/comm/rendezvous/settle.h"
#include "parallel/comm/switchboard.h"
#include "parallel/comm/transport/transport.h"

namespace parajoule::comm {
namespace {

// Notes and values between nodes by MPI messages. Part of `comm_mpi`.

/// All calls come from one thread. Only what does not wait is called, since a call of Open MPI that
/// waits burns its core.
class MpiTransport final : public Transport {
 public:
  /// `others` are the ranks of other nodes. A communicator of its own keeps its messages apart.
  MpiTransport(MPI_Comm world, std::vector<int> others);
  /// Leaves MPI as it is unless closed.
  ~MpiTransport() override;

  void post(int to, const Note& note) override;
  void collect(std::vector<Note>& into) override;
  std::unique_ptr<Load> send(int to, std::uint64_t number,
                             std::span<const std::byte> values) override;
  std::unique_ptr<Load> receive(int from, std::uint64_t number,
                                std::span<std::byte> values) override;
  bool carrying() const override { return loads_ > 0; }
  void fail(const Failure& failure) noexcept override;
  std::optional<Failure> failure() const override { return failure_; }

  /// Waits until what was posted has gone, and takes no more.
  void close();

 private:
  class Parts;
  struct News {  ///< a failure, of fixed size
    std::int32_t rank = 0;
    std::array<char, 508> what = {};
  };
  struct Outgoing {
    Note note;
    MPI_Request request = MPI_REQUEST_NULL;
  };

  bool all_sent();
  int tag_of(std::uint64_t number) const;

  MPI_Comm messages_ = MPI_COMM_NULL;
  int largest_tag_ = 0;
  std::vector<int> others_;
  Note incoming_;
  MPI_Request receiving_ = MPI_REQUEST_NULL;
  News news_;
  News own_news_;
  MPI_Request hearing_ = MPI_REQUEST_NULL;
  std::optional<Failure> failure_;
  int loads_ = 0;                  ///< values under way
  std::deque<Outgoing> outgoing_;  ///< a deque, since what is being sent stays where it is
};

enum Tag { tag_of_notes, tag_of_failures, first_tag_of_values };

/// A count is an int in MPI 3: longer values go in pieces.
constexpr std::size_t longest_piece = std::size_t(1) << 30;

/// Every call of MPI passes through here: throws Error{environment} that names the call and what
/// MPI says about it.
void mpi(int code, const char* call) {
  if (code == MPI_SUCCESS) return;
  std::array<char, MPI_MAX_ERROR_STRING> text = {};
  int length = 0;
  MPI_Error_string(code, text.data(), &length);
  throw base::Error(
      base::Fault::environment,
      fmt::format("{}: {}", call, std::string_view(text.data(), std::size_t(length))));
}

/// Values under way, in pieces.
class MpiTransport::Parts final : public Transport::Load {
 public:
  /// `begin` starts the transfer of one piece: offset, length.
  template <class Begin>
  Parts(int& loads, std::size_t bytes, Begin begin) : loads_(loads) {
    ++loads_;
    for (std::size_t offset = 0; offset < bytes; offset += longest_piece)
      requests_.push_back(begin(offset, int(std::min(longest_piece, bytes - offset))));
  }
  ~Parts() override { --loads_; }
  bool done() override {
    int all = 0;
    mpi(MPI_Testall(int(requests_.size()), requests_.data(), &all, MPI_STATUSES_IGNORE),
        "MPI_Testall");
    return all != 0;
  }

 private:
  int& loads_;
  std::vector<MPI_Request> requests_;
};

MpiTransport::MpiTransport(MPI_Comm world, std::vector<int> others) : others_(std::move(others)) {
  mpi(MPI_Comm_dup(world, &messages_), "MPI_Comm_dup");
  mpi(MPI_Comm_set_errhandler(messages_, MPI_ERRORS_RETURN), "MPI_Comm_set_errhandler");
  int* largest = nullptr;
  int known = 0;
  mpi(MPI_Comm_get_attr(messages_, MPI_TAG_UB, static_cast<void*>(&largest), &known),
      "MPI_Comm_get_attr");
  largest_tag_ = known != 0 ? *largest : 32767;
  mpi(MPI_Irecv(&incoming_, sizeof(Note), MPI_BYTE, MPI_ANY_SOURCE, tag_of_notes, messages_,
                &receiving_),
      "MPI_Irecv");
  mpi(MPI_Irecv(&news_, sizeof(News), MPI_BYTE, MPI_ANY_SOURCE, tag_of_failures, messages_,
                &hearing_),
      "MPI_Irecv");
}

MpiTransport::~MpiTransport() = default;

void MpiTransport::post(int to, const Note& note) {
  outgoing_.push_back({.note = note});
  Outgoing& last = outgoing_.back();
  mpi(MPI_Isend(&last.note, sizeof(Note), MPI_BYTE, to, tag_of_notes, messages_, &last.request),
      "MPI_Isend");
}

void MpiTransport::collect(std::vector<Note>& into) {
  all_sent();
  for (;;) {
    int come = 0;
    mpi(MPI_Test(&receiving_, &come, MPI_STATUS_IGNORE), "MPI_Test");
    if (come == 0) break;
    into.push_back(incoming_);
    mpi(MPI_Irecv(&incoming_, sizeof(Note), MPI_BYTE, MPI_ANY_SOURCE, tag_of_notes, messages_,
                  &receiving_),
        "MPI_Irecv");
  }
  if (failure_) return;
  int heard = 0;
  mpi(MPI_Test(&hearing_, &heard, MPI_STATUS_IGNORE), "MPI_Test");
  if (heard != 0) failure_ = Failure{news_.rank, std::string(news_.what.data())};
}

std::unique_ptr<Transport::Load> MpiTransport::send(int to, std::uint64_t number,
                                                    std::span<const std::byte> values) {
  return std::make_unique<Parts>(loads_, values.size(), [&](std::size_t offset, int length) {
    MPI_Request request = MPI_REQUEST_NULL;
    mpi(MPI_Isend(values.data() + offset, length, MPI_BYTE, to, tag_of(number), messages_,
                  &request),
        "MPI_Isend");
    return request;
  });
}

std::unique_ptr<Transport::Load> MpiTransport::receive(int from, std::uint64_t number,
                                                       std::span<std::byte> values) {
  return std::make_unique<Parts>(loads_, values.size(), [&](std::size_t offset, int length) {
    MPI_Request request = MPI_REQUEST_NULL;
    mpi(MPI_Irecv(values.data() + offset, length, MPI_BYTE, from, tag_of(number), messages_,
                  &request),
        "MPI_Irecv");
    return request;
  });
}

int MpiTransport::tag_of(std::uint64_t number) const {
  const auto tags = std::uint64_t(largest_tag_ - first_tag_of_values);
  return int(first_tag_of_values + number % tags);
}

bool MpiTransport::all_sent() {
  while (!outgoing_.empty()) {
    int gone = 0;
    mpi(MPI_Test(&outgoing_.front().request, &gone, MPI_STATUS_IGNORE), "MPI_Test");
    if (gone == 0) return false;
    outgoing_.pop_front();
  }
  return true;
}

void MpiTransport::fail(const Failure& failure) noexcept {
  // This rank is leaving: what goes wrong now is told by nobody, and the news is worth a moment.
  using Clock = std::chrono::steady_clock;
  const auto until = Clock::now() + std::chrono::milliseconds(200);
  own_news_.rank = failure.rank;
  std::copy_n(failure.what.data(), std::min(failure.what.size(), own_news_.what.size() - 1),
              own_news_.what.data());
  std::vector<MPI_Request> requests(others_.size(), MPI_REQUEST_NULL);
  for (std::size_t other = 0; other < others_.size(); ++other) {
    MPI_Isend(&own_news_, sizeof(News), MPI_BYTE, others_[other], tag_of_failures, messages_,
              &requests[other]);
  }
  int all = 0;
  while (all == 0 && Clock::now() < until) {
    if (MPI_Testall(int(requests.size()), requests.data(), &all, MPI_STATUSES_IGNORE) !=
        MPI_SUCCESS)
      return;
    std::this_thread::sleep_for(std::chrono::microseconds(100));
  }
}

void MpiTransport::close() {
  while (!all_sent()) std::this_thread::sleep_for(std::chrono::microseconds(100));
  for (MPI_Request* request : {&receiving_, &hearing_}) {
    if (*request == MPI_REQUEST_NULL) continue;
    mpi(MPI_Cancel(request), "MPI_Cancel");
    mpi(MPI_Wait(request, MPI_STATUS_IGNORE), "MPI_Wait");
  }
  mpi(MPI_Comm_free(&messages_), "MPI_Comm_free");
}

void initialize() {
  int before = 0;
  mpi(MPI_Initialized(&before), "MPI_Initialized");
  base::ensure(before == 0, "a process has one MPI world");
  int provided = 0;
  mpi(MPI_Init_thread(nullptr, nullptr, MPI_THREAD_SERIALIZED, &provided), "MPI_Init_thread");
  mpi(MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN), "MPI_Comm_set_errhandler");
  if (provided < MPI_THREAD_SERIALIZED)
    throw base::Error(base::Fault::environment,
                      "this MPI does not allow calls from several threads of a process");
}

/// srun without a way to MPI starts each rank as a world of its own, and each would train alone.
void refuse_singletons() {
  int size = 0;
  mpi(MPI_Comm_size(MPI_COMM_WORLD, &size), "MPI_Comm_size");
  const char* tasks = std::getenv("SLURM_STEP_NUM_TASKS");
  const bool by_srun = std::getenv("SLURM_PROCID") && !std::getenv("OMPI_COMM_WORLD_SIZE");
  if (size > 1 || !by_srun || !tasks || std::atoi(tasks) < 2) return;
  throw base::Error(base::Fault::environment,
                    fmt::format("srun started {} processes without connecting them: each has an "
                                "MPI world of its own; use srun --mpi=pmix, or mpirun",
                                tasks));
}

std::vector<std::string> texts_of_all(const std::string& own) {
  using Text = std::array<char, Introduction::longest_text + 1>;
  int size = 0;
  mpi(MPI_Comm_size(MPI_COMM_WORLD, &size), "MPI_Comm_size");
  Text padded = {};
  own.copy(padded.data(), Introduction::longest_text);
  std::vector<Text> all(static_cast<std::size_t>(size));
  mpi(MPI_Allgather(&padded, sizeof(Text), MPI_BYTE, all.data(), sizeof(Text), MPI_BYTE,
                    MPI_COMM_WORLD),
      "MPI_Allgather");
  std::vector<std::string> texts;
  for (const Text& text : all) texts.emplace_back(text.data());
  return texts;
}

Seat take_seat(const Options& options) {
  int rank = 0;
  mpi(MPI_Comm_rank(MPI_COMM_WORLD, &rank), "MPI_Comm_rank");
  const auto make_wire = [](const std::vector<int>& others) {
    return std::make_unique<MpiTransport>(MPI_COMM_WORLD, others);
  };
  return settle({rank, texts_of_all, make_wire}, options);
}

}  // namespace

struct Mpi::Parts {
  explicit Parts(const Options& options) : board(take_seat(options)), world(board) {}
  Switchboard board;
  Group world;
  bool closed = false;
};

Mpi::Mpi(Options options) {
  check(options);
  initialize();
  refuse_singletons();
  parts_ = std::make_unique<Parts>(options);
}

Mpi::~Mpi() {
  if (!parts_->closed) fail("ended before all ranks had finished");
}

Communicator& Mpi::world() { return parts_->world; }

void Mpi::run(const std::function<void(Communicator&)>& body) {
  try {
    body(world());
    close();
  } catch (const std::exception& error) {
    fail(error.what());
    throw;
  }
}

void Mpi::fail(std::string_view cause) noexcept {
  Switchboard& board = parts_->board;
  board.fail({board.seat().rank, fmt::format("failed: {}", cause)});
}

void Mpi::abort(int status) noexcept {
  MPI_Abort(MPI_COMM_WORLD, status);
  _exit(status);
}

void Mpi::close() {
  Switchboard& board = parts_->board;
  parts_->world.barrier();
  board.leave();
  if (board.seat().wire) static_cast<MpiTransport&>(*board.seat().wire).close();
  parts_->closed = true;
  mpi(MPI_Finalize(), "MPI_Finalize");
}

}  // namespace parajoule::comm
