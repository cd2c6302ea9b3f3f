#include "metering/meter/control_group.h"

#include <algorithm>
#include <system_error>

#include "base/parse.h"
#include "metering/meter/kernel_file.h"

namespace parajoule::meter {

namespace fs = std::filesystem;
using base::Seconds;

namespace {

/// `/a/job_17` of `/a/job_17/step_0/user/task_3`.
std::string whole_job(const std::string& name) {
  for (std::size_t at = 0; at != std::string::npos; at = name.find('/', at + 1)) {
    const std::size_t end = name.find('/', at + 1);
    if (std::string_view(name).substr(at).starts_with("/job_")) return name.substr(0, end);
  }
  return name;
}

/// Whether `name` is one of those in `cpu,cpuacct`.
bool among(std::string_view names, std::string_view name) {
  while (!names.empty()) {
    const std::string_view first = names.substr(0, names.find(','));
    if (first == name) return true;
    names.remove_prefix(std::min(names.size(), first.size() + 1));
  }
  return false;
}

/// Of a process in another container than the one that asks: `/../../elsewhere`.
bool leads_out(std::string_view name) { return name.find("/..") != name.npos; }

/// Where this process is among the groups of one tree, and where that tree is mounted.
struct Membership {
  std::string name;  ///< `/a/b`
  fs::path root;
  bool below = true;  ///< the root; else the name is one outside of this container

  fs::path folder() const { return below && name != "/" ? root / name.substr(1) : root; }
};

/// Of version 2 (no controller), or of the tree with that controller. In a container the name may
/// be that outside of it: then what the container shows as the root is its own group.
std::optional<Membership> membership(const Options& options, std::string_view controller) {
  const auto read = KernelFile(options.proc / "self/cgroup").text();
  const auto* text = std::get_if<std::string>(&read);
  if (!text) return {};
  for (std::string_view rest = *text; !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    const std::size_t first = line.find(':');
    const std::size_t second = line.find(':', first + 1);
    if (second == line.npos) continue;
    const std::string_view names = line.substr(first + 1, second - first - 1);
    if (controller.empty() ? !names.empty() : !among(names, controller)) continue;
    Membership found{.name = std::string(line.substr(second + 1)),
                     .root = options.sys / "fs/cgroup"};
    if (!controller.empty()) found.root /= controller;
    std::error_code none;
    found.below =
        found.name.starts_with('/') && !leads_out(found.name) && fs::exists(found.folder(), none);
    return found;
  }
  return {};
}

/// The folders of a group and of all around it, the innermost first.
std::vector<fs::path> on_the_way_up(const Membership& own) {
  std::vector<fs::path> folders = {own.folder()};
  while (folders.back() != own.root && folders.back().has_relative_path())
    folders.push_back(folders.back().parent_path());
  return folders;
}

using Limit = std::optional<double> (*)(const fs::path& group);

/// The lowest of those that the groups of this process have; none: there is no limit.
std::optional<double> tightest(const Options& options, std::string_view controller, Limit limit) {
  std::optional<double> least;
  const auto own = membership(options, controller);
  if (!own) return least;
  for (const fs::path& group : on_the_way_up(*own))
    if (const auto found = limit(group)) least = std::min(*found, least.value_or(*found));
  return least;
}

/// A machine may have both versions, each with some of the controllers.
std::optional<double> lower(std::optional<double> a, std::optional<double> b) {
  return a && b ? std::min(*a, *b) : a ? a : b;
}

/// Microseconds of time in each period of as many: `150000 100000`.
std::optional<double> processors_by_max(const fs::path& group) {
  const std::string text = line_of(group / "cpu.max").value_or("max");
  char* rest = nullptr;
  const double quota = std::strtod(text.c_str(), &rest);
  const double period = std::strtod(rest, nullptr);
  return rest != text.c_str() && period > 0 ? std::optional(quota / period) : std::nullopt;
}

std::optional<double> processors_by_quota(const fs::path& group) {
  const auto quota = number_in(group / "cpu.cfs_quota_us");
  const auto period = number_in(group / "cpu.cfs_period_us");
  return quota && period && *period > 0 ? std::optional(double(*quota) / double(*period))
                                        : std::nullopt;
}

std::optional<double> bytes_in(const fs::path& file) {
  const auto bytes = number_in(file);
  return bytes ? std::optional(double(*bytes)) : std::nullopt;
}

}  // namespace

std::optional<ControlGroup> own_control_group(const Options& options) {
  struct Tree {
    const char *controller, *usage, *of_a_group;
  };
  // The machine's own group of version 2 lacks cgroup.events; that of version 1 is called `/`.
  for (const Tree& tree :
       {Tree{"", "cpu.stat", "cgroup.events"}, Tree{"cpuacct", "cpuacct.usage", "cpuacct.usage"}}) {
    auto own = membership(options, tree.controller);
    if (!own || leads_out(own->name)) continue;
    own->name = whole_job(own->name);
    const bool of_version_1 = tree.controller[0] != '\0';
    std::error_code none;
    if ((own->name != "/" || !of_version_1) && fs::exists(own->folder() / tree.of_a_group, none))
      return ControlGroup{own->name, own->folder() / tree.usage};
  }
  return {};
}

std::optional<double> processor_limit(const Options& options) {
  return lower(tightest(options, "", processors_by_max),
               tightest(options, "cpu", processors_by_quota));
}

std::optional<double> memory_limit(const Options& options) {
  const auto by_max = [](const fs::path& group) { return bytes_in(group / "memory.max"); };
  const auto by_limit = [](const fs::path& group) {
    return bytes_in(group / "memory.limit_in_bytes");
  };
  return lower(tightest(options, "", by_max), tightest(options, "memory", by_limit));
}

std::optional<Seconds> processor_time_in(std::string_view text) {
  constexpr std::string_view key = "usage_usec ";
  const std::size_t at = text.starts_with(key) ? 0 : text.find("\nusage_usec ");
  const bool plain = !text.empty() && text.front() >= '0' && text.front() <= '9';  // cpuacct.usage
  if (!plain) {
    if (at == std::string_view::npos) return {};
    text.remove_prefix(text.find(' ', at) + 1);
  }
  const Seconds unit(plain ? 1e-9 : 1e-6);
  const auto count = base::parse_number<unsigned long long>(text.substr(0, text.find('\n')));
  return count ? std::optional(unit * double(*count)) : std::nullopt;
}

}  // namespace parajoule::meter
