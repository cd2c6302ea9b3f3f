#pragma once

// A file of scalars that TensorBoard reads: TFRecords, each with an `Event` of event.proto.

#include <cstdint>
#include <filesystem>
#include <string_view>

#include "runs/terminal/output_file.h"

namespace parajoule::exports {

class EventFile {
 public:
  /// Where a value lies on TensorBoard's horizontal axes.
  struct Moment {
    std::int64_t step;
    double unix_seconds;
  };

  /// TensorBoard finds the file if its name contains "tfevents". Throws as OutputFile does.
  EventFile(const std::filesystem::path& file, double unix_seconds);

  /// A value that is not finite is left out.
  void scalar(std::string_view tag, double value, Moment at);

  /// The file is not there without this call.
  void finish() { file_.end(); }

 private:
  void event(Moment at, std::string_view content);

  terminal::OutputFile file_;
};

}  // namespace parajoule::exports
