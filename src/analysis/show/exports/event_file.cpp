#include "analysis/show/exports/event_file.h"

#include <array>
#include <bit>
#include <cmath>
#include <limits>
#include <string>

#include "base/utf8.h"

namespace parajoule::exports {
namespace {

std::string little_endian(std::uint64_t number, int bytes) {
  std::string text;
  for (int i = 0; i < bytes; ++i) text += char(number >> (8 * i));
  return text;
}

std::string varint(std::uint64_t number) {
  std::string text;
  for (; number >= 0x80; number >>= 7) text += char(number | 0x80);
  return text + char(number);
}

/// The wire types of Protocol Buffers.
enum class Wire { varint = 0, fixed64 = 1, bytes = 2, fixed32 = 5 };

std::string proto_field(int number, Wire wire, std::string_view value) {
  return char(number << 3 | int(wire)) + (wire == Wire::bytes ? varint(value.size()) : "") +
         std::string(value);
}

/// CRC-32C, rotated and shifted as TFRecord stores it.
std::string masked_checksum(std::string_view bytes) {
  static constexpr auto table = [] {
    std::array<std::uint32_t, 256> entries{};
    for (std::uint32_t i = 0; i < entries.size(); ++i) {
      entries[i] = i;
      for (int bit = 0; bit < 8; ++bit)
        entries[i] = (entries[i] >> 1) ^ ((entries[i] & 1) != 0 ? 0x82F63B78 : 0);
    }
    return entries;
  }();
  std::uint32_t crc = ~0U;
  for (const char byte : bytes)
    crc = table[(crc ^ static_cast<unsigned char>(byte)) & 0xFF] ^ (crc >> 8);
  return little_endian(std::rotr(~crc, 15) + 0xA282EAD8U, 4);
}

}  // namespace

EventFile::EventFile(const std::filesystem::path& file, double unix_seconds) : file_(file) {
  constexpr int file_version = 3;
  event({0, unix_seconds}, proto_field(file_version, Wire::bytes, "brain.Event:2"));
}

void EventFile::scalar(std::string_view tag, double value, Moment at) {
  if (!(std::abs(value) <= std::numeric_limits<float>::max())) return;
  constexpr int event_summary = 5, summary_value = 1, value_tag = 1, simple_value = 2;
  const std::string entry =
      proto_field(value_tag, Wire::bytes, base::valid_utf8(tag)) +
      proto_field(simple_value, Wire::fixed32,
                  little_endian(std::bit_cast<std::uint32_t>(float(value)), 4));
  event(at,
        proto_field(event_summary, Wire::bytes, proto_field(summary_value, Wire::bytes, entry)));
}

void EventFile::event(Moment at, std::string_view content) {
  constexpr int wall_time = 1, step = 2;
  const std::string data =
      proto_field(wall_time, Wire::fixed64,
                  little_endian(std::bit_cast<std::uint64_t>(at.unix_seconds), 8)) +
      proto_field(step, Wire::varint, varint(std::uint64_t(at.step))) + std::string(content);
  const std::string length = little_endian(data.size(), 8);
  file_.text() << length << masked_checksum(length) << data << masked_checksum(data);
}

}  // namespace parajoule::exports
