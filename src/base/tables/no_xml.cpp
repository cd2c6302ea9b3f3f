// In place of xml.cpp where the libraries that it needs are missing.
#include <utility>

#include "base/error.h"
#include "base/tables/xml.h"

namespace parajoule::tables {

std::string_view Attributes::operator[](std::string_view) const { return {}; }

Package::Package(std::string_view bytes, std::string file) : bytes_(bytes), file_(std::move(file)) {
  throw base::Error(base::Fault::environment,
                    file_ + ": this build reads no Excel workbooks; save it as CSV");
}

const ZipMember* Package::find(std::string_view) const { return nullptr; }

bool Package::read(const std::string&, const Elements&) { return false; }

}  // namespace parajoule::tables
