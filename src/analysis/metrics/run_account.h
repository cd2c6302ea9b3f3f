#pragma once

// What a run did and what energy it took, from its record alone: the work of the summary joined
// with the meter's accounting.

#include <optional>
#include <string>
#include <vector>

#include "metering/energy/account.h"
#include "metering/energy/figures.h"
#include "metering/energy/study.h"
#include "metering/energy/total.h"
#include "metering/store/reader.h"
#include "metering/store/summary.h"

namespace parajoule::metrics {

/// Work and energy between two moments of a run.
struct StretchAccount {
  store::Stretch work;
  std::vector<energy::NodeAccount> nodes;
  energy::Totals totals;                        ///< of all nodes
  std::optional<energy::Figures> figures = {};  ///< none without ranks that train
  std::optional<double> tokens = {};            ///< that a language model was trained on
};

/// How often the run met what it could not read as it should.
struct BadSamples {
  std::int64_t skipped = 0;
  std::int64_t replaced = 0;
  std::int64_t mended = 0;              ///< damage that decoders of pictures mended
  std::vector<store::Note> notes = {};  ///< one each
};

struct RunAccount {
  store::Summary summary;
  StretchAccount whole;
  std::optional<StretchAccount> settled;      ///< without the settling steps, if there are any
  std::optional<energy::StudyAccount> study;  ///< if the run asked for that profile
  std::vector<std::string> unmeasured;        ///< what is modelled, and why it was not measured
  std::vector<std::string> unmetered;         ///< what has no number, and why
  std::vector<std::string> metering_cost;     ///< of each node; none if the run was killed
  BadSamples bad_samples;
  std::vector<store::Note> notes;  ///< all others
};

/// Throws Error{input} as `store::Reader` does.
RunAccount account_of(const store::Reader& record);

/// A setting of the record that is a number of joules.
std::optional<base::Joules> joules_setting(const store::Reader& record, const std::string& key);

/// What the record's profile counts, if it is an imported one's tool: the energy of the run.
std::optional<base::Joules> profile_energy(const store::Reader& record);

/// Of each node, in the order of `RunAccount::whole.nodes`.
using NodeSeries = std::vector<std::vector<energy::Series>>;

/// The account of a run together with the readings it was made of, which are read but once.
struct RunWithSeries {
  RunAccount account;
  NodeSeries series;
};

/// Throws Error{input} as `store::Reader` does.
RunWithSeries account_with_series(const store::Reader& record);

}  // namespace parajoule::metrics
