#include "metering/store/notes.h"

#include <utility>

#include <fmt/format.h>

#include "metering/store/tables.h"

namespace parajoule::store {
namespace {

Note note_with_fact(Severity severity, std::string text, NoteFact fact) {
  return {.seconds = {}, .severity = severity, .text = std::move(text), .fact = std::move(fact)};
}

Note note_on_part(Topic topic, const std::string& part, const std::string& reason) {
  const char* prefix = topic == Topic::modelled ? "modelled, not measured" : "not metered";
  return note_with_fact(Severity::note, fmt::format("{}: {}: {}", prefix, part, reason),
                        {.topic = topic, .part = part, .reason = reason});
}

}  // namespace

Note not_metered_note(const std::string& part, const std::string& reason) {
  return note_on_part(Topic::not_metered, part, reason);
}

Note modelled_note(const std::string& part, const std::string& reason) {
  return note_on_part(Topic::modelled, part, reason);
}

Note no_meter_note(const std::string& parts) {
  return note_on_part(Topic::no_meter, parts,
                      "nothing here reads them; a meter at the wall plug does");
}

Note metering_cost_note(std::string_view cost) {
  return note_with_fact(Severity::note, fmt::format("metering took {}", cost),
                        {Topic::metering_cost});
}

Note bad_sample_note(std::string_view reason, std::optional<std::int64_t> replaced_by) {
  if (!replaced_by)
    return note_with_fact(Severity::warning, fmt::format("bad sample skipped: {}", reason),
                          {Topic::skipped_sample});
  return note_with_fact(Severity::warning,
                        fmt::format("bad sample replaced by sample {}: {}", *replaced_by, reason),
                        {Topic::replaced_sample});
}

Note mended_damage_note(std::int64_t times, std::int64_t samples) {
  return note_with_fact(
      Severity::warning,
      fmt::format("damage mended: {} times by the image decoders, in a batch of {} samples", times,
                  samples),
      {.topic = Topic::mended_damage, .amount = times});
}

Note peak_memory_note(std::int64_t bytes) {
  return note_with_fact(Severity::note, fmt::format("peak memory: {} bytes", bytes),
                        {.topic = Topic::peak_memory, .amount = bytes});
}

Note cap_lost_note(std::string_view reason) {
  return note_with_fact(Severity::warning,
                        fmt::format("the power cap may not have held: {}", reason),
                        {Topic::cap_lost});
}

Note saving_stopped_note(std::string_view reason) {
  return note_with_fact(
      Severity::warning,
      fmt::format("--save-energy has stopped: {}; its claim leaves out the rest of the run",
                  reason),
      {Topic::saving_stopped});
}

Note ending_note(State state, std::string_view reason) {
  std::string text = fmt::format("{}{}{}", text_of(state), reason.empty() ? "" : ": ", reason);
  if (state == State::failed)
    return note_with_fact(Severity::error, std::move(text), {Topic::failure});
  return {.seconds = {}, .severity = Severity::note, .text = std::move(text)};
}

Note stamped(Note note, base::Seconds moment, std::optional<int> rank) {
  note.seconds = moment;
  note.rank = rank;
  return note;
}

}  // namespace parajoule::store
