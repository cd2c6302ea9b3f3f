#pragma once

// NCCL's data, with $STANDIN_STREAMS. It moves through a mapped file, between threads or processes.
// By the strictest reading of NCCL, a launch holds its stream until all its partners run theirs.

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "queues.h"

namespace standin::nccl {

struct Call {
  std::string kind;  ///< as in the log; "sum" is any all-reduce
  const void* from = nullptr;
  void* to = nullptr;
  std::size_t count = 0;
  int type = 0;
  int peer = 0;  ///< or the root
  int operation = 0;

  std::size_t bytes() const;
};

struct Channel;
struct Exchange;

/// One rank's end of a communicator. Callers hold the state's mutex; results are ncclResult_t.
class Links {
 public:
  Links(const std::string& name, int rank, int size, bool blocking);

  int launch(const std::vector<Call>& calls, void* stream);
  /// A nonblocking launch enters its stream only here, once new partners have launched too.
  int status();
  void abort();
  Mark last() const { return last_; }

 private:
  Channel& channel(int from, int to, bool message) const;
  Exchange exchange_of(const Call& call);
  void enter_stream();

  int rank_, size_;
  bool blocking_;
  std::shared_ptr<Channel> channels_;         ///< null after an abort
  std::map<Channel*, long> sent_, received_;  ///< numbers of transfers
  std::shared_ptr<std::vector<Exchange>> pending_;
  void* stream_ = nullptr;
  Mark last_;
  bool just_called_;
  long launches_left_;
  int error_ = 0;
};

}  // namespace standin::nccl
