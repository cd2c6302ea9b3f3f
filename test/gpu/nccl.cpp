// NCCL. Ranks meet through files in the folder $STANDIN. Making or splitting a communicator waits
// for all ranks, and small broadcasts arrive, which DDP needs; nothing else moves data. Each call
// is a line of $STANDIN/rank$RANK.log: the communicator, the rank in it, its size, the operations.
// An all-reduce takes $STANDIN_SUM_SECONDS, at the point where it is put into its stream.
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include <unistd.h>

#include "state.h"

namespace standin {
namespace nccl {

using std::string, std::to_string;

constexpr double patience = 100;  ///< seconds
constexpr std::size_t longest_broadcast = 1 << 16;
constexpr std::size_t bytes_of_type[] = {1, 1, 4, 4, 8, 8, 2, 4, 8, 2, 1, 1};  // ncclDataType_t

struct Communicator {
  string name;
  int rank = 0, size = 0;
  int meetings = 0;
  Stream stream = nullptr;  ///< of its last call
  long call = 0;            ///< the number of that call in its stream
};

struct Id {
  char text[128];
};

/// The calls between ncclGroupStart and ncclGroupEnd, which start together.
struct Batch {
  int depth = 0;
  string operations;
  Communicator* communicator = nullptr;
  Stream stream = nullptr;
};
thread_local Batch batch;

std::deque<Communicator>& all() {
  static auto* const one = new std::deque<Communicator>;
  return *one;
}

Communicator* added(Communicator communicator) {
  const std::lock_guard lock(state().mutex);
  ++state().counts[communicators];
  return &all().emplace_back(std::move(communicator));
}

string variable(const char* name, const char* otherwise) {
  const char* const value = std::getenv(name);
  return value ? value : otherwise;
}

string file_of(const string& name) { return variable("STANDIN", ".") + "/" + name; }

void post(const string& name, const string& text) {
  std::ofstream(file_of(name + "~")) << text;
  std::rename(file_of(name + "~").c_str(), file_of(name).c_str());
}

string awaited(const string& name) {
  for (const double end = now() + patience; now() < end; usleep(2000))
    if (std::ifstream file{file_of(name)}) return {std::istreambuf_iterator<char>(file), {}};
  std::fprintf(stderr, "stand-in: NCCL would hang, as nobody comes to %s\n", name.c_str());
  _exit(99);
}

string next_meeting(Communicator& own) { return own.name + "." + to_string(own.meetings++); }

/// The two numbers of each rank.
std::vector<std::pair<int, int>> meet(const Communicator& own, const string& name, int color,
                                      int key) {
  post(name + "@" + to_string(own.rank), to_string(color) + " " + to_string(key));
  std::vector<std::pair<int, int>> told;
  for (int rank = 0; rank < own.size; ++rank) {
    const string text = awaited(name + "@" + to_string(rank));
    told.emplace_back(std::stoi(text), std::stoi(text.substr(text.find(' '))));
  }
  return told;
}

void launch(Communicator& own, Stream stream, const string& operations) {
  const std::lock_guard lock(state().mutex);
  Clock& clock = state().streams[stream];
  merge(clock, state().host);
  for (const Communicator& other : all())
    if (&other != &own && clock[other.stream] < other.call) ++state().counts[overlaps];
  own.stream = stream;
  own.call = ++clock[stream];
  std::ofstream(file_of("rank" + variable("RANK", "0") + ".log"), std::ios::app)
      << own.name << ' ' << own.rank << ' ' << own.size << operations << '\n';
}

/// An operation is written as KIND:BYTES:PEER.
int start(Communicator* own, Stream stream, const string& kind, std::size_t bytes, int peer = 0) {
  const string operation = " " + kind + ":" + to_string(bytes) + ":" + to_string(peer);
  if (batch.depth == 0)
    launch(*own, stream, operation);
  else
    batch = {batch.depth, batch.operations + operation, own, stream};
  return 0;
}

extern "C" {

const char* ncclGetErrorString() { return "error of the stand-in"; }
const char* ncclGetLastError() { return ""; }
int ncclGetVersion(int* version) {
  *version = 23203;
  return 0;
}
int ncclGetUniqueId(Id* id) {
  static std::atomic<int> made;
  *id = {};
  std::snprintf(id->text, sizeof id->text, "c%d-%d", getpid(), made++);
  return 0;
}
int ncclCommInitRankConfig(Communicator** made, int size, Id id, int rank) {
  *made = added({.name = id.text, .rank = rank, .size = size});
  meet(**made, next_meeting(**made), 0, 0);
  return 0;
}
int ncclCommSplit(Communicator* whole, int color, int key, Communicator** made) {
  const string name = next_meeting(*whole);
  const auto told = meet(*whole, name, color, key);
  Communicator part{.name = name + "." + to_string(color)};
  for (int rank = 0; rank < whole->size; ++rank) {
    const auto [its_color, its_key] = told[std::size_t(rank)];
    if (its_color != color) continue;
    ++part.size;
    part.rank += std::pair(its_key, rank) < std::pair(key, whole->rank);
  }
  *made = color < 0 ? nullptr : added(part);
  return 0;
}
int ncclCommDestroy() {
  --state().counts[communicators];
  return 0;
}
int ncclCommAbort() { return ncclCommDestroy(); }
int ncclCommUserRank(const Communicator* own, int* rank) {
  *rank = own->rank;
  return 0;
}
int ncclCommCount(const Communicator* own, int* size) {
  *size = own->size;
  return 0;
}
int ncclCommGetAsyncError(const Communicator*, int* error) {
  *error = 0;
  return 0;
}
int ncclGroupStart() {
  ++batch.depth;
  return 0;
}
int ncclGroupEnd() {
  if (--batch.depth > 0) return 0;
  if (batch.communicator) launch(*batch.communicator, batch.stream, batch.operations);
  batch = {};
  return 0;
}

int ncclAllReduce(void*, void*, std::size_t count, int type, int, Communicator* own, Stream in) {
  usleep(useconds_t(1e6 * std::stod(variable("STANDIN_SUM_SECONDS", "0"))));
  return start(own, in, "sum", count * bytes_of_type[type]);
}
int ncclAllGather(void*, void*, std::size_t count, int type, Communicator* own, Stream in) {
  return start(own, in, "gather", count * bytes_of_type[type]);
}
int ncclAlltoAll(void*, void*, std::size_t count, int type, Communicator* own, Stream in) {
  return start(own, in, "alltoall", count * bytes_of_type[type]);
}
int ncclBroadcast(const void* from, void* to, std::size_t count, int type, int root,
                  Communicator* own, Stream in) {
  const std::size_t bytes = count * bytes_of_type[type];
  if (bytes <= longest_broadcast) {
    const string name = next_meeting(*own);
    if (own->rank == root) post(name, string(bytes_at(from), bytes));
    awaited(name).copy(bytes_at(to), bytes);
  }
  return start(own, in, "broadcast", bytes, root);
}
int ncclBcast(void* values, std::size_t count, int type, int root, Communicator* own, Stream in) {
  return ncclBroadcast(values, values, count, type, root, own, in);
}
int ncclSend(void*, std::size_t count, int type, int peer, Communicator* own, Stream in) {
  return start(own, in, "send", count * bytes_of_type[type], peer);
}
int ncclRecv(void*, std::size_t count, int type, int peer, Communicator* own, Stream in) {
  return start(own, in, "receive", count * bytes_of_type[type], peer);
}

}  // extern "C"
}  // namespace nccl
}  // namespace standin
