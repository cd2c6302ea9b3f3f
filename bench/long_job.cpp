// The part of bench/long_job.py that writes the records, and reads one with every row.
//
//   bench_long_job write FOLDER DAYS GPUS NODES NODE     prints the truth about that node as JSON
//   bench_long_job live FOLDER DAYS GPUS NODES NODE      then goes on in real time, for `runs
//   watch` bench_long_job read RECORD                           prints `runs show --json` from
//   every row

#include <chrono>
#include <iostream>
#include <thread>

#include <nlohmann/json.hpp>

#include "analysis/show/exports/measure_fields.h"
#include "analysis/testing/made_up_days.h"

namespace {

using namespace parajoule;

void write_days(const std::vector<std::string>& words) {
  run::MadeUpDays job({.record = {.folder = words[1],
                                  .name = "llama",
                                  .version = PARAJOULE_VERSION,
                                  .command = "torchrun train.py"},
                       .gpus = std::stoi(words[3]),
                       .nodes = std::stoi(words[4]),
                       .node = std::stoi(words[5])});
  // Ten minutes come at once, which end shortly after the writer's next cut.
  for (const double end = 86400 * std::stod(words[2]); job.now() < end; job.record().write())
    job.train(std::min(end, 600 * std::floor(job.now() / 600) + 611) - job.now());
  for (; words[0] == "live"; job.record().write()) {
    job.train(0.5);
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
  const auto ended = std::chrono::steady_clock::now();
  job.finish();
  const base::Seconds finishing = std::chrono::steady_clock::now() - ended;
  std::cout << nlohmann::json{{"steps", job.steps()},
                              {"joules", job.joules()},
                              {"phase_seconds", job.phase_seconds()},
                              {"finish_seconds", finishing.count()}};
}

}  // namespace

int main(int count, char** arguments) try {
  const std::vector<std::string> words(arguments + 1, arguments + count);
  if (words.size() == 2 && words[0] == "read")
    std::cout << exports::run_json(run::load_run(store::Reader(words[1]), run::Basis::every_row));
  else if (words.size() == 6)
    write_days(words);
  else
    throw std::invalid_argument("bench/long_job.py starts this program");
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
