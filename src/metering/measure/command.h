#pragma once

// Runs the command to its end, as if nobody stood between it and whoever started us.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "base/error.h"
#include "base/quantity.h"
#include "metering/measure/inherited.h"
#include "metering/measure/signals.h"
#include "metering/measure/witness.h"

namespace parajoule::measure {

/// Names the program and the system's reason.
class NotStarted : public base::Error {
 public:
  NotStarted(const std::string& program, int error_number);
  /// As shells give it: 127 if there is no such program, 126 if it is none; 3 if this machine has
  /// no process to spare.
  const int status;
  const int code;  ///< the `errno`
  bool for_want_of_room() const;
};

/// How the command ended.
struct Ended {
  int status = 0;  ///< its own; 128 + n if signal n killed it
  std::optional<int> signal = {};
  base::Seconds cpu{0};  ///< of its processes that have ended
};

/// The command as a child of this process, in our group of processes, with our terminal. Processes
/// it loses (daemons) become children of ours, so that their time is known.
///
/// A key of the terminal reaches the command without us. What was sent to this process alone is
/// handed on; when the command stops because it and we were told to, we stop too, so that a shell
/// sees a stopped job.
class Command {
 public:
  /// Starts it, with `environment` set in addition. Throws NotStarted.
  Command(const std::vector<std::string>& words,
          const std::map<std::string, std::string>& environment, const Inherited& inherited,
          Witness& witness);

  /// Takes a signal that has come to this process.
  void take(const Signal& signal);

  std::optional<Ended> ended() const;

  /// Where there is no room for another process: becomes the command, in this one. Signals that
  /// were held back come to it. Throws NotStarted.
  [[noreturn]] static void take_our_place(const std::vector<std::string>& words,
                                          const Inherited& inherited);

 private:
  void reap();
  void note(int status);
  void stop_with_it();

  Witness& witness_;
  pid_t process_;
  std::optional<int> status_;  ///< of waitpid
  int stop_ = 0;               ///< the signal that asked us and the command to stop
  int doubled_ = 0;  ///< a signal that the group got, and that has since come to us once more
  bool stopped_ = false;
};

}  // namespace parajoule::measure
