#include "metering/store/stages.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/json.h"

namespace parajoule::store {
namespace {

std::string work_key(int rank, int stage) { return fmt::format("rank.{}.stage.{}", rank, stage); }
std::string passes_key(int rank) { return fmt::format("rank.{}.microbatches", rank); }

void read_json_setting(const Reader& record, const std::string& key, const auto& read) {
  try {
    if (const auto text = record.setting(key)) read(base::parse_json_or_throw(*text));
  } catch (const nlohmann::json::exception&) {
    throw base::Error(base::Fault::input,
                      fmt::format("'{}' is not a valid record: its setting {} is damaged",
                                  record.path().string(), key));
  }
}

base::Seconds json_seconds(const nlohmann::json& value) {
  return base::Seconds(value.get<double>());
}

Stage::Numbers json_numbers(const nlohmann::json& ends) {
  return {ends.at(0).get<int>(), ends.at(1).get<int>()};
}

}  // namespace

Stage::Numbers Stage::Numbers::of(const std::vector<int>& ascending) {
  Numbers numbers{ascending.front(), ascending.back()};
  if (numbers.count() > double(ascending.size())) numbers.only = ascending;
  return numbers;
}

bool Stage::Numbers::contains(int number) const {
  return only.empty() ? number >= first && number <= last : std::ranges::contains(only, number);
}

std::string Stage::Numbers::text() const {
  if (only.empty())
    return first == last ? fmt::to_string(first) : fmt::format("{}-{}", first, last);
  std::string runs;
  for (std::size_t begin = 0, end = 1; begin < only.size(); ++end) {
    if (end < only.size() && only[end] == std::int64_t(only[end - 1]) + 1) continue;
    runs += (begin > 0 ? " " : "") + Numbers{only[begin], only[end - 1]}.text();
    begin = end;
  }
  return runs;
}

Setting stages_setting(std::span<const Stage> stages) {
  auto all = nlohmann::json::array();
  for (const auto& [blocks, ranks] : stages) {
    all.push_back({{"blocks", {blocks.first, blocks.last}}, {"ranks", {ranks.first, ranks.last}}});
    if (!ranks.only.empty()) all.back()["only_ranks"] = ranks.only;
  }
  return {"stages", base::json_text(all), "found"};
}

Setting work_setting(int rank, int stage, const StageWork& work) {
  const nlohmann::json value = {{"forward_seconds", work.forward.count()},
                                {"backward_seconds", work.backward.count()},
                                {"samples", work.samples}};
  return {work_key(rank, stage), base::json_text(value), "found"};
}

Setting passes_setting(int rank, std::span<const MicrobatchPass> passes) {
  auto all = nlohmann::json::array();
  for (const auto& [action, begin, end] : passes)
    all.push_back({action, begin.count(), end.count()});
  return {passes_key(rank), base::json_text(all), "found"};
}

std::vector<Stage> stages_in(const Reader& record) {
  std::vector<Stage> stages;
  // The settings of a measured or imported program may have any names.
  if (!record.is_of_trainer()) return stages;
  read_json_setting(record, "stages", [&](const nlohmann::json& all) {
    for (const auto& stage : all) {
      stages.push_back({json_numbers(stage.at("blocks")), json_numbers(stage.at("ranks"))});
      stages.back().ranks.only = stage.value("only_ranks", std::vector<int>());
    }
  });
  return stages;
}

StageWork work_in(const Reader& record, int rank, int stage) {
  StageWork work;
  read_json_setting(record, work_key(rank, stage), [&](const nlohmann::json& value) {
    work = {json_seconds(value.at("forward_seconds")), json_seconds(value.at("backward_seconds")),
            value.at("samples").get<std::int64_t>()};
  });
  return work;
}

std::vector<MicrobatchPass> passes_in(const Reader& record, int rank) {
  std::vector<MicrobatchPass> passes;
  read_json_setting(record, passes_key(rank), [&](const nlohmann::json& all) {
    for (const auto& pass : all)
      passes.push_back(
          {pass.at(0).get<std::string>(), json_seconds(pass.at(1)), json_seconds(pass.at(2))});
  });
  return passes;
}

bool has_bubble(std::span<const Stage> stages) {
  return std::ranges::any_of(
      stages, [&](const Stage& stage) { return stage.ranks.first != stages.front().ranks.first; });
}

}  // namespace parajoule::store
