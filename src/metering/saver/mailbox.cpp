#include "metering/saver/mailbox.h"

#include <fstream>
#include <random>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/parse.h"

namespace parajoule::saver {

std::string new_lines(const std::filesystem::path& file, std::size_t& offset) {
  const base::Descriptor in(open(file.c_str(), O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  if (in < 0 || fstat(in, &status) != 0 || !S_ISREG(status.st_mode)) return {};
  lseek(in, off_t(offset), SEEK_SET);
  std::string text = base::read_all(in);
  text.resize(text.rfind('\n') + 1);
  offset += text.size();
  return text;
}

Mailbox Mailbox::make(const std::filesystem::path& folder) {
  std::random_device random;
  const std::filesystem::path own = folder / fmt::format("{:x}{:x}", random(), random());
  Mailbox box;
  box.in_ = own / "orders";
  box.out_ = own / "answers";
  std::error_code failed;
  std::filesystem::create_directories(own, failed);
  for (const std::filesystem::path& file : {box.in_, box.out_}) std::ofstream(file).flush();
  return box;
}

std::vector<Mailbox> Mailbox::all_in(const std::filesystem::path& folder) {
  std::vector<Mailbox> all;
  std::error_code failed;
  for (const auto& entry : std::filesystem::directory_iterator(folder, failed)) {
    Mailbox box;
    box.in_ = entry.path() / "answers";
    box.out_ = entry.path() / "orders";
    if (box.is_open()) all.push_back(std::move(box));
  }
  return all;
}

void Mailbox::send(std::string_view message) {
  constexpr std::size_t most_bytes = 16 << 10;
  const bool is_full = bytes_ > most_bytes;
  const std::string line = fmt::format("{} {}\n", ++sent_, message);
  const base::Descriptor out(
      open(out_.c_str(), O_WRONLY | O_CLOEXEC | (is_full ? O_TRUNC : O_APPEND)));
  base::write_all(out, line);
  bytes_ = (is_full ? 0 : bytes_) + line.size();
}

std::optional<std::string> Mailbox::receive() {
  std::size_t from_start = 0;
  std::string text = new_lines(in_, from_start);
  if (text.empty()) return {};
  text.pop_back();
  std::string_view line = std::string_view(text).substr(text.rfind('\n') + 1);
  const std::size_t number = base::take_number<std::size_t>(line).value_or(0);
  if (number <= received_ || line.empty()) return {};
  received_ = number;
  return std::string(line.substr(1));
}

bool Mailbox::is_open() const { return std::ifstream(in_) && std::ifstream(out_); }

void Mailbox::close() const {
  std::error_code in_use;
  std::filesystem::remove_all(in_.parent_path(), in_use);
  std::filesystem::remove(in_.parent_path().parent_path(), in_use);
}

}  // namespace parajoule::saver
