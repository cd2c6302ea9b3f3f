#pragma once

// What the front (front.h) and the metering process say to each other. No message needs an answer,
// so the front never has to wait for one.

#include <array>
#include <climits>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include <sys/types.h>

#include "base/descriptor.h"
#include "base/quantity.h"
#include "metering/measure/command.h"
#include "metering/measure/job.h"
#include "metering/measure/progress.h"

namespace parajoule::measure {

/// The front sends all of this whenever it changes. Moments are of `monotonic_now`.
struct CommandState {
  std::optional<base::Seconds> begin = {};  ///< stays empty if it is never started
  std::optional<base::Seconds> end = {};
  Ended ended = {};     ///< holds from `end` on
  int start_error = 0;  ///< the `errno` with which it did not start
  bool told_to_end = false;
  bool is_interrupted = false;  ///< by Ctrl-C
  pid_t witness = -1;
};

/// Each kind but the last is the function of `Link` with that name.
struct Notice {
  enum class Kind : std::uint8_t {
    give_regions,
    give_python_hook,
    delay_start,
    confirm_limits,
    allow_start,
    refuse_start,
    begin_stage,
    done
  };
  Kind kind = Kind::done;
  int status = 0;
  base::Seconds seconds{0};
  std::array<char, PATH_MAX> text = {};
};

/// The status if a command's power limits cannot be had: that of a machine that lacks something.
inline constexpr int no_limits_status = 3;

/// What only the front can find out, because it is the process that the launcher has started.
struct FrontFacts {
  pid_t process = 0;
  pid_t launcher = 0;
  std::string name_on_node;    ///< its `meter::own_process_name`
  std::string name_in_record;  ///< its `store::this_process`
  std::optional<Task> task;
};

/// The metering process's end.
class Link {
 public:
  Link(base::Descriptor line, FrontFacts facts) : front(std::move(facts)), line_(std::move(line)) {}

  /// The command finds these folders in its environment, unless it has started already.
  void give_regions(const std::filesystem::path& folder) const;
  void give_python_hook(const std::filesystem::path& folder) const;

  /// The command starts at `allow_start`, or else after a timeout, which `delay_start` extends. One
  /// that needs power limits starts only after `confirm_limits`.
  void delay_start(base::Seconds delay) const;
  void confirm_limits() const;
  void allow_start() const;
  void refuse_start(int status) const;

  /// Once the command has ended, a stage is abandoned after `timeout` without progress. `doing`
  /// names it in the message, as "writing the summary" does.
  void begin_stage(std::string_view doing, base::Seconds timeout = stall_timeout) const;
  void finish() const;

  /// It becomes readable when there is news of the command.
  int file() const { return line_; }

  /// Returns the latest state, after waiting up to `timeout` for news.
  const CommandState& command(base::Seconds timeout = base::Seconds(0));

  const FrontFacts front;

 private:
  void send(Notice notice, std::string_view text = {}) const;

  base::Descriptor line_;
  CommandState command_;
};

}  // namespace parajoule::measure
