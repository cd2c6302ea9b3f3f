#include "training/weather/layout.h"

#include <algorithm>

#include "base/shape.h"
#include "training/weather/positioned_file.h"

namespace parajoule::weather {

namespace {

bool is_whole(const Joined& joined, std::int64_t step) {
  for (std::size_t v = 0; v < joined.variables().size(); ++v)
    if (!joined.has(step, v)) return false;
  return true;
}

std::size_t number_of(std::vector<SeriesIndex::File>& files, const std::filesystem::path& path) {
  const std::string name = std::filesystem::absolute(path).lexically_normal().string();
  // Steps come in the order of the files.
  if (files.empty() || files.back().path != name) {
    const PositionedFile file(path, PositionedFile::For::reading);
    files.push_back({.path = name, .bytes = file.size(), .changed = file.changed()});
  }
  return files.size() - 1;
}

}  // namespace

std::optional<Layout> layout_in_place(const Joined& joined) {
  Layout layout{.places = std::vector<Layout::Place>(std::size_t(joined.timeline().steps))};
  for (std::int64_t step = 0; step < joined.timeline().steps; ++step) {
    if (!is_whole(joined, step)) continue;
    std::optional<Joined::Place> place = joined.place(step);
    if (!place) return std::nullopt;
    const std::int64_t first = std::ranges::min(place->planes);
    for (std::int64_t& plane : place->planes) plane -= first;
    if (!layout.planes.empty() && layout.planes != place->planes) return std::nullopt;
    layout.planes = place->planes;
    const std::size_t file = number_of(layout.files, place->file);
    layout.places[std::size_t(step)] = {file, first};
    const Layout::Place before = step > 0 ? layout.places[std::size_t(step - 1)] : Layout::Place{};
    if (before.file != file) continue;
    const std::int64_t apart = first - before.offset;
    if (layout.state_bytes != 0 && layout.state_bytes != apart) return std::nullopt;
    layout.state_bytes = apart;
  }
  const std::int64_t plane =
      joined.shape().height * joined.shape().width * std::int64_t(sizeof(float));
  const bool apart =
      !layout.planes.empty() && layout.state_bytes >= std::ranges::max(layout.planes) + plane;
  return apart ? std::optional(layout) : std::nullopt;
}

Layout layout_of_copy(const Joined& joined, const std::string& name, std::int64_t begin) {
  const base::Shape shape = joined.shape();
  const std::int64_t plane = shape.height * shape.width * std::int64_t(sizeof(float));
  Layout layout{.files = {{.path = name, .bytes = begin}},
                .places = std::vector<Layout::Place>(std::size_t(joined.timeline().steps)),
                .state_bytes = plane * shape.channels,
                .planes = {}};
  for (std::int64_t v = 0; v < shape.channels; ++v) layout.planes.push_back(v * plane);
  std::int64_t& end = layout.files[0].bytes;
  for (std::int64_t step = 0; step < joined.timeline().steps; ++step) {
    if (!is_whole(joined, step)) continue;
    layout.places[std::size_t(step)] = {0, end};
    end += layout.state_bytes;
  }
  return layout;
}

void set_runs(SeriesIndex& index, const Layout& layout, const std::vector<bool>& used,
              const std::function<Period(std::int64_t)>& period_of) {
  index.files = layout.files;
  index.planes = layout.planes;
  index.state_bytes = layout.state_bytes;
  for (std::int64_t step = 0; step < std::int64_t(used.size()); ++step) {
    if (!used[std::size_t(step)]) continue;
    const Layout::Place place = layout.places[std::size_t(step)];
    const Period period = period_of(step);
    SeriesIndex::Run* const last = index.runs.empty() ? nullptr : &index.runs.back();
    if (last && last->period == period && last->file == *place.file &&
        last->step + last->states == step &&
        last->offset + last->states * layout.state_bytes == place.offset)
      ++last->states;
    else
      index.runs.push_back({period, *place.file, place.offset, step, 1});
  }
}

}  // namespace parajoule::weather
