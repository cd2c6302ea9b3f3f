// parajoule serve: the meters of this machine for Prometheus.

#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "apps/cli/commands.h"
#include "apps/cli/measure_options.h"
#include "metering/meter/failures.h"
#include "metering/meter/open.h"
#include "metering/meter/sampler.h"
#include "metering/serve/http_server.h"
#include "metering/serve/prometheus.h"
#include "metering/store/process.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/signals.h"

namespace parajoule::cli {
namespace {

struct ServeArguments {
  std::string listen = "127.0.0.1:9109";
  std::string rate = "10hz";
  OtherMeters meters;
};

/// A device that hung while it was opened has no source, but must not look as if it were not there.
std::vector<serve::Exposed> hung_devices(const meter::Opened& opened, const std::string& node) {
  std::vector<serve::Exposed> exposed;
  for (const meter::Unavailable& missing : opened.unavailable)
    if (missing.hangs)
      exposed.push_back({.description = {.device = missing.what,
                                         .device_kind = "",
                                         .quantity = energy::Quantity::energy,
                                         .unit = "joules",
                                         .label = energy::Label::measured,
                                         .covers = missing.what},
                         .node = node,
                         .failed = true});
  return exposed;
}

/// `exposed` is shown beside the sampler's sources.
std::string page_of(const meter::Sampler& sampler, const std::string& node,
                    std::vector<serve::Exposed> exposed) {
  serve::expose(node, sampler.descriptions(), sampler.snapshot(), exposed);
  return serve::prometheus_text(exposed);
}

/// Until somebody asks for an end.
int serve(const ServeArguments& arguments) {
  const serve::Address address = serve::address_in(arguments.listen);
  launch::Signals signals;
  const double hertz = rate_in(arguments.rate);
  meter::Opened opened = meter::open_sources(named_meters(arguments.meters).sources);
  const std::string node = store::host_name();
  const std::string failures = meter::failure_lines(opened.unavailable, node);
  const std::vector<serve::Exposed> hung = hung_devices(opened, node);
  meter::Sampler sampler(std::move(opened.sources), {.hertz = hertz});
  serve::Responder responder(address, [&] { return page_of(sampler, node, hung); });
  std::cerr << fmt::format("parajoule: serving http://{}/metrics\n", responder.where()) << failures
            << std::flush;
  while (true) {
    pollfd waited[] = {{.fd = signals.file(), .events = POLLIN, .revents = 0},
                       {.fd = responder.file(), .events = POLLIN, .revents = 0}};
    ::poll(waited, 2, responder.patience());
    if (signals.asked_to_stop()) break;
    responder.answer();
  }
  sampler.stop();
  return launch::done;
}

}  // namespace

void add_serve(CLI::App& app, Chosen& chosen) {
  CLI::App* command =
      app.add_subcommand("serve", "serve this machine's energy meters to Prometheus");
  const auto arguments = std::make_shared<ServeArguments>();
  add_typed(*command, "--listen", arguments->listen, "ADDRESS:PORT",
            "address to listen on (default: 127.0.0.1:9109, which other machines cannot reach)");
  add_typed(*command, "--rate", arguments->rate, "RATE", "readings per second (default: 10hz)");
  add_other_meters(*command, arguments->meters, WallFiles::none);
  command->footer(
      "Prometheus finds counters in joules at http://ADDRESS:PORT/metrics, one for each device and "
      "label (such as measured or modelled). SIGINT, SIGTERM or SIGHUP stops the server.");
  choose(*command, chosen, [arguments] { return serve(*arguments); });
}

}  // namespace parajoule::cli
