#pragma once

// What a person sees of forecasts: a table in the terminal, and a page of maps and curves.

#include <string>

#include "analysis/report/page.h"
#include "runs/terminal/table.h"
#include "training/train/forecasting.h"

namespace parajoule::trainer {

/// RMSE of each variable by lead time, beside that of persistence.
terminal::Table skill_table(const train::Forecasts& forecasts);

/// `weights`: what made them, for the title.
report::Page forecast_page(const train::Forecasts& forecasts, const std::string& name);

}  // namespace parajoule::trainer
