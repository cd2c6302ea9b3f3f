#include "training/train/energy_saving.h"

#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include "base/error.h"

namespace parajoule::train {

void EnergySaving::start(comm::Communicator& group, const Place& place, const Work& work,
                         std::pair<saver::Saver::Job, saver::Saver::Meter> saver) {
  auto& [job, meter] = saver;
  if (place.owner) folder_ = lines::RegionFiles::make();
  // Nodes are numbered in the order of their owners.
  std::vector<std::string> folders =
      gathered(group, place.owner ? folder_.folder().string() + '/' : "");
  std::erase(folders, "");
  job.steps = folders.at(std::size_t(place.node));
  job.owns_steps = true;
  job.name = gathered(group, job.name).front();
  if (job.steps != "/")
    file_ = base::Descriptor(open((job.steps / std::to_string(group.rank())).c_str(),
                                  O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  std::string refusal;
  if (!base::write_all(file_, fmt::format("R {} {} {} {}\nF period {}\n", group.rank(), work.gpu,
                                          group.size(), work.pipeline ? "0" : "-", work.period)))
    refusal = "--save-energy needs room in a /dev/shm that all ranks of a node share";
  try {
    if (place.owner) job.gpus = job.guard.claim(place.gpus, 1);
  } catch (const base::Error& error) {
    refusal = error.what();
  }
  for (const std::string& why : gathered(group, refusal))
    if (!why.empty()) throw base::Error(base::Fault::environment, why);
  if (place.owner) saver_.start(std::move(job), std::move(meter));
}

bool EnergySaving::step(base::Seconds end, base::Seconds waited) {
  if (file_ < 0) return true;
  constexpr blkcnt_t most_blocks = (1 << 20) / 512;
  struct stat status{};
  const bool saver_ended = fstat(file_, &status) == 0 && status.st_nlink == 0;
  if (!saver_ended && status.st_blocks < most_blocks &&
      base::write_all(file_, fmt::format("S {:.6f} 0 {:.6f}\n", end.count(), waited.count())))
    return true;
  file_.close();
  return saver_ended;
}

}  // namespace parajoule::train
