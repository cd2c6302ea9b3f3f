#include "metering/measure/relay.h"

#include <cerrno>
#include <map>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

namespace parajoule::measure {

Relay::Relay(int file, bool is_socket)
    : is_socket_(is_socket), destination_(fcntl(file, F_DUPFD_CLOEXEC, 0)) {
  std::array<int, 2> ends{};
  if (destination_ < 0 || pipe2(ends.data(), O_CLOEXEC) != 0)
    throw std::system_error(errno, std::generic_category());
  exit_ = base::Descriptor(ends[0]);
  entrance_ = base::Descriptor(ends[1]);
  fcntl(exit_, F_SETFL, O_NONBLOCK);
}

std::vector<Relay> Relay::for_files(const std::vector<int>& files) {
  std::vector<Relay> relays;
  std::map<std::pair<dev_t, ino_t>, std::size_t> places;  // Output to one pipe keeps its order.
  for (const int file : files) {
    // fstat of a file on a server that hangs would block, and these two questions do not.
    int type = 0;
    socklen_t size = sizeof type;
    const bool is_socket = getsockopt(file, SOL_SOCKET, SO_TYPE, &type, &size) == 0;
    const bool is_pipe =
        fcntl(file, F_GETPIPE_SZ) >= 0 && (fcntl(file, F_GETFL) & O_ACCMODE) != O_RDONLY;
    struct stat about{};
    if (file == STDIN_FILENO || !(is_socket || is_pipe) || fstat(file, &about) != 0) continue;
    const auto [place, is_new] = places.try_emplace({about.st_dev, about.st_ino}, relays.size());
    if (is_new) relays.push_back(Relay(file, is_socket));
    relays[place->second].files_.push_back(file);
  }
  return relays;
}

void Relay::redirect_files() {
  for (const int file : files_) dup2(entrance_, file);
  for (base::Descriptor* own : {&entrance_, &exit_, &destination_}) own->close();
}

bool Relay::holds_bytes() const {
  int count = 0;
  return exit_ >= 0 &&
         (unsent_begin_ < unsent_end_ || (ioctl(exit_, FIONREAD, &count) == 0 && count > 0));
}

pollfd Relay::awaited() const {
  return holds_bytes() ? pollfd{destination_, POLLOUT, 0} : pollfd{exit_, POLLIN, 0};
}

/// The result is as that of `write`, and 0 after the last bytes.
ssize_t Relay::send_some() {
  if (!is_socket_) return splice(exit_, nullptr, destination_, nullptr, 1 << 16, SPLICE_F_NONBLOCK);
  if (unsent_begin_ == unsent_end_) {
    const ssize_t count = read(exit_, unsent_.data(), unsent_.size());
    if (count <= 0) return count;
    unsent_begin_ = 0;
    unsent_end_ = std::size_t(count);
  }
  const ssize_t count = send(destination_, &unsent_[unsent_begin_], unsent_end_ - unsent_begin_,
                             MSG_DONTWAIT | MSG_NOSIGNAL);
  if (count > 0) unsent_begin_ += std::size_t(count);
  return count;
}

bool Relay::pass_on() {
  if (exit_ < 0) return false;
  // Whether anything is left must not depend on the destination, which may be full.
  pollfd source{exit_, POLLIN, 0};
  const bool has_ended = poll(&source, 1, 0) == 1 && !holds_bytes();
  const ssize_t count = has_ended ? 0 : send_some();
  if (count == 0 || (count < 0 && errno != EAGAIN)) {
    exit_.close();
    destination_.close();
  }
  return count > 0;
}

}  // namespace parajoule::measure
