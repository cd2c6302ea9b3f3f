#include "event_waits.h"

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include <fmt/format.h>
#include <link.h>
#include <unistd.h>

#include "base/error.h"

namespace standin {
namespace {

std::string entry_of(std::uintptr_t offset) { return fmt::format(":{:x}:", offset); }

bool is_dropped(const void* address) {
  static const char* const dropped = std::getenv("STANDIN_DROP");
  const auto offset = reinterpret_cast<std::uintptr_t>(address) - _r_debug.r_map->l_addr;
  return dropped != nullptr && std::strstr(dropped, entry_of(offset).c_str()) != nullptr;
}

std::string output_of(const std::string& command) {
  std::FILE* const pipe = popen(command.c_str(), "r");
  if (!pipe) throw parajoule::base::Error(parajoule::base::Fault::environment, "no shell starts");
  std::string text;
  for (int letter = 0; (letter = std::fgetc(pipe)) != EOF;) text += char(letter);
  parajoule::base::ensure(pclose(pipe) == 0, "objdump and addr2line find the waits");
  return text;
}

}  // namespace

#define BLOCK "_ZNK9parajoule4comm4cuda5Event5blockERKNS1_6StreamE"
#define WAIT "_ZNK9parajoule4comm4cuda5Event4waitEv"
void real_block(const void* event, const void* stream) asm("__real_" BLOCK);
void wrapped_block(const void* event, const void* stream) asm("__wrap_" BLOCK);
void real_wait(const void* event) asm("__real_" WAIT);
void wrapped_wait(const void* event) asm("__wrap_" WAIT);

void wrapped_block(const void* event, const void* stream) {
  if (!is_dropped(__builtin_return_address(0))) real_block(event, stream);
}

void wrapped_wait(const void* event) {
  if (!is_dropped(__builtin_return_address(0))) real_wait(event);
}

std::map<std::string, std::string> wait_sites() {
  const std::string program = fmt::format("/proc/{}/exe", getpid());
  std::istringstream calls(output_of("objdump -d --no-show-raw-insn " + program +
                                     " | grep -A1 --no-group-separator -E '<__wrap_(" BLOCK "|" WAIT
                                     ")>$'"));
  std::map<std::string, std::string> sites;
  for (std::string call, next; std::getline(calls, call) && std::getline(calls, next);) {
    const std::uintptr_t address = std::stoul(next, nullptr, 16);
    const std::string line = output_of(fmt::format("addr2line -se {} {:x}", program, address - 1));
    parajoule::base::ensure(!line.contains('?'), "the build has line numbers");
    sites[line.substr(0, line.find_first_of(" \n"))] += entry_of(address);
  }
  return sites;
}

}  // namespace standin
