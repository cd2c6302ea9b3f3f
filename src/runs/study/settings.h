#pragma once

// What makes two runs the same: every setting that held, by value.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/setting_texts.h"

namespace parajoule::study {

/// `usual`: nobody asked for it.
struct Held {
  std::string value;
  bool usual = false;
  bool operator==(const Held&) const = default;
};

/// By key: `sgd.momentum`.
using Settings = std::map<std::string, Held>;

/// A setting with what it is here and there; empty where there is none.
struct Difference {
  std::string key;
  std::string here;
  std::string there;
  bool operator==(const Difference&) const = default;
};

/// The first one, if the runs differ. A setting that only one of them knows and that is usual there
/// makes no difference: it belongs to a choice or a kind of run that the other does not have.
std::optional<Difference> difference(const Settings& here, const Settings& there);

/// How a simulated run is started.
struct SimulatedStart {
  int at_once = 1;  ///< So many such runs fit into this machine's cores and memory.
  std::map<std::string, std::string> environment = {};
  std::map<std::string, std::string> files = {};  ///< machine and profile as found, by their keys
  bool operator==(const SimulatedStart&) const = default;
};

/// What the program that trains says of a configuration.
struct Examined {
  std::string refused = {};  ///< why it cannot be trained; empty: it can
  Settings settings = {};
  std::int64_t samples = 0;                      ///< of the training set that are used; 0: not told
  std::optional<SimulatedStart> simulated = {};  ///< none: it runs on real ranks
  base::SettingTexts defaults = {};              ///< of its settings, also of those that are set
  base::SettingTexts earlier_defaults = {};      ///< those that hold, and differ from today's
  bool operator==(const Examined&) const = default;
};

/// As text for the other program, and back. Throws Error{bug} for anything else.
std::string written(const std::vector<Examined>& all);
std::vector<Examined> examined_in(std::string_view text);

nlohmann::json json_of(const Settings& settings);

/// Throws json::exception for anything else.
Settings settings_in(const nlohmann::json& all);

}  // namespace parajoule::study
