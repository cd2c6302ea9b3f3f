#include "analysis/importers/trace_text.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

// Every x86-64 has SSE2, and every aarch64 NEON.
#if defined(__x86_64__)
#define RAPIDJSON_SSE2
#elif defined(__aarch64__)
#define RAPIDJSON_NEON
#endif
#include <rapidjson/reader.h>

#include "base/error.h"
#include "base/file_kind.h"

namespace parajoule::importers::kineto {
namespace {

constexpr std::size_t most_event_bytes = std::size_t(16) << 20;  // also of what surrounds them
constexpr std::size_t most_text_bytes = std::size_t(64) << 30;
constexpr std::size_t nowhere = std::string_view::npos;

// NOLINTBEGIN(readability-identifier-naming): RapidJSON prescribes the names.
/// Collects the fields of one event. Numbers come as their text.
class FieldHandler : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, FieldHandler> {
 public:
  bool StartObject() { return descend(); }
  bool StartArray() { return descend(); }
  bool EndObject(rapidjson::SizeType /*members*/) { return --depth_ >= 0; }
  bool EndArray(rapidjson::SizeType /*elements*/) { return --depth_ >= 0; }

  bool Key(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    const std::string_view key(text, size);
    wanted_ = depth_ == 1 ? member(key) : argument(key);
    return true;
  }
  bool String(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    if (wanted_ != nullptr) *wanted_ = {text, size};
    wanted_ = nullptr;
    return true;
  }

  const EventFields& fields() const { return fields_; }

 private:
  /// The parser is recursive, so the depth needs a bound.
  bool descend() {
    constexpr int deepest = 32;
    wanted_ = nullptr;
    return ++depth_ <= deepest;
  }

  std::string_view* member(std::string_view key) {
    if (key == "ph") return &fields_.ph;
    if (key == "ts") return &fields_.ts;
    if (key == "cat") return &fields_.cat;
    if (key == "pid") return &fields_.pid;
    if (key == "tid") return &fields_.tid;
    if (key == "dur") return &fields_.dur;
    return key == "name" ? &fields_.name : nullptr;
  }

  std::string_view* argument(std::string_view key) {
    if (key == "correlation") return &fields_.correlation;
    if (key == "Collective name") return &fields_.collective;
    if (key == "Process Group Name") return &fields_.group_name;
    if (key == "Process Group Ranks") return &fields_.group_ranks;
    return key == "Group size" ? &fields_.group_size : nullptr;
  }

  EventFields fields_;
  std::string_view* wanted_ = nullptr;
  int depth_ = 0;
};
// NOLINTEND(readability-identifier-naming)

/// The part of the text that is not yet consumed.
class TextWindow {
 public:
  TextWindow(const std::function<std::string_view()>& next_block, const std::string& path)
      : next_block_(next_block), path_(path) {}

  std::string_view text() const { return std::string_view(text_).substr(consumed_); }
  /// A copy of `text`, ended by 0, that the parser may overwrite.
  char* scratch() { return &scratch_[consumed_]; }
  void consume(std::size_t bytes) { consumed_ += bytes; }

  /// Adds the next block, and renews `scratch`. Returns false at the end.
  bool grow() {
    constexpr std::size_t padding = 32;  // The parser reads whole vectors.
    if (text().size() > most_event_bytes)
      throw refusal(fmt::format("an event or a header of over {} MiB", most_event_bytes >> 20));
    const std::string_view block = next_block_();
    if (block.empty()) return false;
    total_ += block.size();
    if (total_ > most_text_bytes)
      throw refusal(fmt::format("over {} GiB of text", most_text_bytes >> 30));
    text_.erase(0, std::exchange(consumed_, 0));
    const auto kept = std::ssize(text_);
    text_ += block;
    std::transform(text_.begin() + kept, text_.end(), text_.begin() + kept,
                   [](unsigned char byte) { return char(std::max<unsigned char>(byte, ' ')); });
    scratch_.assign(text_).append(padding, '\0');
    return true;
  }

 private:
  base::Error refusal(const std::string& what) const {
    return {base::Fault::input,
            fmt::format("'{}' has {}, which is the limit; record a smaller trace", path_, what)};
  }

  const std::function<std::string_view()>& next_block_;
  const std::string& path_;
  std::string text_, scratch_;
  std::size_t consumed_ = 0, total_ = 0;
};

bool is_utf16(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
}

std::string_view why_no_events(std::string_view text) {
  if (is_utf16(text)) return "is UTF-16; convert it to UTF-8";
  if (const std::string_view obstacle = base::file_format(text).obstacle; !obstacle.empty())
    return obstacle;
  if (text.find_first_not_of(' ') == nowhere) return "is empty, or cut off before any text";
  if (text[text.find_first_not_of(' ')] != '{') return "is not JSON";
  return std::ranges::count(text, '{') > std::ranges::count(text, '}')
             ? "is cut off before its first event"
             : "has no traceEvents";
}

/// Consumes the text up to the bracket that opens the events, and returns it.
std::string take_header(TextWindow& window, const std::string& path) {
  constexpr std::string_view key = "\"traceEvents\"";
  while (window.grow() && !is_utf16(window.text())) {
    const std::string_view text = window.text();
    const bool is_bare_array = text.starts_with('[');
    const std::size_t bracket = is_bare_array ? 0 : text.find('[', text.find(key));
    if (bracket == nowhere) continue;
    window.consume(bracket + 1);
    return std::string(text.substr(0, bracket + 1));
  }
  throw base::Error(base::Fault::input, fmt::format("'{}' {}", path, why_no_events(window.text())));
}

/// Returns where the second event in `text` begins. Kineto writes `ph` first.
std::size_t next_event_in(std::string_view text) {
  constexpr std::string_view key = "\"ph\"";
  for (std::size_t at = text.find(key); at != nowhere; at = text.find(key, at + 1)) {
    const std::size_t brace = at > 0 ? text.find_last_not_of(' ', at - 1) : nowhere;
    if (brace != nowhere && brace > 0 && text[brace] == '{') return brace;
  }
  return nowhere;
}

/// Parses the event that the window begins with. Returns false if it is damaged or incomplete.
/// Inlining the whole parser makes it much faster.
[[gnu::flatten]] bool take_event(rapidjson::Reader& reader, TextWindow& window,
                                 const std::function<void(const EventFields&)>& take) {
  constexpr unsigned flags = rapidjson::kParseInsituFlag | rapidjson::kParseStopWhenDoneFlag |
                             rapidjson::kParseNumbersAsStringsFlag |
                             rapidjson::kParseNanAndInfFlag | rapidjson::kParseTrailingCommasFlag;
  if (!window.text().starts_with('{')) return false;
  rapidjson::InsituStringStream stream(window.scratch());
  FieldHandler handler;
  if (reader.Parse<flags>(stream, handler).IsError()) return false;
  take(handler.fields());
  window.consume(stream.Tell());
  return true;
}

}  // namespace

TraceOutline each_event(const std::function<std::string_view()>& next_block,
                        const std::function<void(const EventFields&)>& take,
                        const std::string& path) {
  TextWindow window(next_block, path);
  TraceOutline outline{.json = take_header(window, path)};
  rapidjson::Reader reader;
  while (!outline.is_cut_off) {
    const std::string_view text = window.text();
    const auto is_separator = [](char letter) { return letter == ' ' || letter == ','; };
    window.consume(std::size_t(std::ranges::find_if_not(text, is_separator) - text.begin()));
    if (window.text().starts_with(']')) break;
    if (take_event(reader, window, take)) continue;
    if (const std::size_t next = next_event_in(window.text()); next != nowhere) {
      ++outline.damaged_events;
      window.consume(next);
    } else {
      outline.is_cut_off = !window.grow();
    }
  }
  while (window.grow()) {
  }
  outline.json += outline.is_cut_off ? "]}" : window.text();
  if (outline.json.starts_with('[')) outline.json = "{}";
  return outline;
}

}  // namespace parajoule::importers::kineto
