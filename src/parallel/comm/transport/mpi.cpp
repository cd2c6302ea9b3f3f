#include "parallel/comm/transport/mpi.h"

#include <array>
#include <cstdlib>
#include <exception>
#include <numeric>
#include <optional>

#include <fmt/format.h>
#include <mpi.h>
#include <unistd.h>

#include "base/error.h"
#include "parallel/comm/group.h"
#include "parallel/comm/rendezvous/settle.h"
#include "parallel/comm/switchboard.h"
#include "parallel/comm/transport/mpi_transport.h"

namespace parajoule::comm {
namespace {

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
