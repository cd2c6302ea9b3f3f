#include "runs/study/settings.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/error.h"
#include "base/json.h"
#include "base/text.h"

namespace parajoule::study {

using nlohmann::json;

std::optional<Difference> difference(const Settings& here, const Settings& there) {
  auto a = here.begin(), b = there.begin();
  while (a != here.end() || b != there.end()) {
    const bool only_here = b == there.end() || (a != here.end() && a->first < b->first);
    const bool only_there = !only_here && (a == here.end() || b->first < a->first);
    if (only_here) {
      if (!a->second.usual) return Difference{a->first, a->second.value, ""};
      ++a;
    } else if (only_there) {
      if (!b->second.usual) return Difference{b->first, "", b->second.value};
      ++b;
    } else {
      if (a->second.value != b->second.value)
        return Difference{a->first, a->second.value, b->second.value};
      ++a, ++b;
    }
  }
  return {};
}

json json_of(const Settings& settings) {
  json said = json::object(), usual = json::object();
  for (const auto& [key, held] : settings) (held.usual ? usual : said)[key] = held.value;
  return {{"said", said}, {"usual", usual}};
}

Settings settings_in(const json& all) {
  Settings settings;
  for (const auto& [key, value] : all.at("said").items())
    settings[key] = {value.get<std::string>(), false};
  for (const auto& [key, value] : all.at("usual").items())
    settings[key] = {value.get<std::string>(), true};
  return settings;
}

std::string written(const std::vector<Examined>& all) {
  json list = json::array();
  for (const Examined& one : all) {
    list.push_back(one.refused.empty() ? json_of(one.settings) : json{{"refused", one.refused}});
    if (one.samples > 0) list.back()["samples"] = one.samples;
    list.back()["defaults"] = one.defaults;
    list.back()["earlier_defaults"] = one.earlier_defaults;
    if (!one.simulated) continue;
    list.back()["at_once"] = one.simulated->at_once;
    list.back()["environment"] = one.simulated->environment;
  }
  return base::json_text(list) + "\n";
}

std::vector<Examined> examined_in(std::string_view text) {
  try {
    std::vector<Examined> all;
    for (const json& one : base::parse_json_or_throw(text)) {
      Examined examined;
      if (one.contains("refused"))
        examined.refused = one.at("refused").get<std::string>();
      else
        examined.settings = settings_in(one);
      examined.samples = one.value("samples", std::int64_t(0));
      one.at("defaults").get_to(examined.defaults);
      one.at("earlier_defaults").get_to(examined.earlier_defaults);
      if (one.contains("at_once"))
        examined.simulated = SimulatedStart{one.at("at_once"), one.at("environment")};
      all.push_back(std::move(examined));
    }
    return all;
  } catch (const json::exception&) {
    throw base::Error(base::Fault::bug,
                      fmt::format("cannot read what parajoule-train printed about a study: {}",
                                  base::shown(text)));
  }
}

}  // namespace parajoule::study
