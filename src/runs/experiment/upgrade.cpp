#include "runs/experiment/upgrade.h"

#include "base/upgrade_settings.h"

namespace parajoule::experiment {

std::vector<Wish> upgraded_wishes(std::vector<Wish> wishes, std::string_view text) {
  if (text.starts_with("# Written by `parajoule plan`"))
    for (Wish& wish : wishes) wish.key = base::todays_key(wish.key);
  return wishes;
}

}  // namespace parajoule::experiment
