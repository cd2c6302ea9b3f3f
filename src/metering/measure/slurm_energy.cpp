#include "metering/measure/slurm_energy.h"

#include <chrono>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include "base/parse.h"
#include "base/process.h"

namespace parajoule::measure {
namespace {

constexpr std::size_t longest_answer = 4096;

/// A program that is asked something.
class Question {
 public:
  explicit Question(const std::vector<std::string>& words) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return;
    process_ = base::start_program(words, {}, [&] {
      base::redirect(STDIN_FILENO, "/dev/null", O_RDONLY);
      dup2(ends[1], STDOUT_FILENO);
      base::redirect(STDERR_FILENO, "/dev/null", O_WRONLY);
      base::unblock_signals();
    });
    close(ends[1]);
    answer_ = ends[0];
  }
  ~Question() {
    if (answer_ >= 0) close(answer_);
    if (process_ < 0) return;
    kill(process_, SIGKILL);
    base::wait_for(process_);
  }
  Question(const Question&) = delete;
  Question& operator=(const Question&) = delete;

  std::string answer(std::chrono::milliseconds patience) {
    std::string text;
    if (process_ < 0) return text;
    const auto until = std::chrono::steady_clock::now() + patience;
    while (text.size() < longest_answer) {
      const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
          until - std::chrono::steady_clock::now());
      pollfd file{answer_, POLLIN, 0};
      if (left.count() <= 0 || poll(&file, 1, int(left.count())) != 1) return {};
      char part[512];
      const ssize_t length = read(answer_, part, sizeof part);
      if (length <= 0) break;
      text.append(part, std::size_t(length));
    }
    return text;
  }

 private:
  pid_t process_ = -1;
  int answer_ = -1;
};

}  // namespace

std::optional<SlurmEnergy> slurm_energy(const std::string& job, const std::string& step,
                                        const SlurmPrograms& programs) {
  const std::string which = fmt::format("{}.{}", job, step);
  for (const auto& [program, name] :
       {std::pair(&programs.sstat, "sstat"), std::pair(&programs.sacct, "sacct")}) {
    // Both know these words (sstat(1), sacct(1)).
    const std::string text =
        Question({*program, "-n", "-P", "-j", which, "-o", "ConsumedEnergyRaw"})
            .answer(programs.patience);
    const double joules = base::leading_number<double>(text).value_or(0);
    // Slurm says 0 where nothing counts.
    if (joules > 0 && joules < 1e18) return SlurmEnergy{base::Joules{joules}, name};
  }
  return {};
}

}  // namespace parajoule::measure
