#include "analysis/testing/hdf5_stub.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

namespace {

using Id = std::int64_t;

struct Attribute {
  std::string name;
  std::string text;
  bool is_number;
};

struct Item {
  std::string name;
  int depth = 0;
  std::vector<Attribute> attributes = {};
  std::vector<std::size_t> items = {};
  std::optional<std::vector<double>> row = {};

  std::int64_t told(std::size_t count) const {
    for (const Attribute& attribute : attributes)
      if (attribute.name == "told") {
        const long long told = std::atoll(attribute.text.c_str());
        // What is refused may be as large as it likes; what is not must fit.
        return told > 100'000'000 ? told : std::min(told, 100'000LL);
      }
    return std::int64_t(count);
  }
};

std::optional<std::string> served;
std::deque<Item> items;  // the root first
std::vector<const Attribute*> attributes;

constexpr Id first_attribute = 1'000'000'000, of_number = 1, of_text = 3, space_of = 2'000'000'000;

Item item_of(const std::string& line) {
  Item item{.name = ""};
  item.depth = 1 + int(std::min(line.find_first_not_of(' '), line.size()));
  std::istringstream words(line);
  words >> item.name;
  for (std::string word; words >> word;) {
    if (word == ":") {
      item.row.emplace();
      while (words >> word) item.row->push_back(std::strtod(word.c_str(), nullptr));
      break;
    }
    const std::size_t equals = std::min(word.find('='), word.size() - 1);
    const bool number = word.compare(equals, 2, "=#") == 0;
    item.attributes.push_back(
        {word.substr(0, equals), word.substr(equals + (number ? 2 : 1)), number});
  }
  return item;
}

void build(const std::string& text) {
  items = {Item{.name = "/"}};
  attributes.clear();
  std::vector<std::size_t> above = {0};
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    Item item = item_of(line);
    if (item.name.empty()) continue;
    while (items[above.back()].depth >= item.depth) above.pop_back();
    items[above.back()].items.push_back(items.size());
    above.push_back(items.size());
    items.push_back(std::move(item));
  }
}

Item* at(Id id) {
  return id >= 0 && std::size_t(id) < items.size() ? &items[std::size_t(id)] : nullptr;
}

const Attribute* attribute(Id id) {
  const Id place = id - first_attribute;
  return place >= 0 && std::size_t(place) < attributes.size() ? attributes[std::size_t(place)]
                                                              : nullptr;
}

std::int64_t hand_over(const std::string& name, char* to, std::size_t size) {
  if (to && size > 0) {
    const std::size_t length = std::min(name.size(), size - 1);
    std::memcpy(to, name.data(), length);
    to[length] = '\0';
  }
  return std::int64_t(name.size());
}

}  // namespace

extern "C" {

Id H5T_NATIVE_DOUBLE_g = of_number;

void hdf5_stub_serve(const char* text, unsigned long size) { served.emplace(text, size); }

int H5open() { return 0; }
int H5get_libversion(unsigned* major, unsigned* minor, unsigned* release) {
  *major = 1, *minor = 10, *release = 8;
  return 0;
}
int H5Eset_auto2(Id, void*, void*) { return 0; }

Id H5Fopen(const char* name, unsigned, Id) {
  if (!served) {
    std::ifstream file(name, std::ios::binary);
    served.emplace(std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>());
  }
  build(*served);
  served.reset();
  return 0;
}
int H5Fclose(Id) { return 0; }

struct GroupFacts {
  int storage;
  unsigned long long links;
  std::int64_t order;
  bool mounted;
};
int H5Gget_info(Id id, GroupFacts* facts) {
  const Item* item = at(id);
  if (!item) return -1;
  facts->links = static_cast<unsigned long long>(item->told(item->items.size()));
  return 0;
}

std::int64_t H5Lget_name_by_idx(Id id, const char*, int, int, unsigned long long place, char* to,
                                std::size_t size, Id) {
  const Item* item = at(id);
  if (!item || place >= item->items.size()) return -1;
  return hand_over(items[item->items[place]].name, to, size);
}

Id H5Oopen(Id id, const char* name, Id) {
  if (std::strcmp(name, "/") == 0) return 0;
  const Item* item = at(id);
  if (!item) return -1;
  for (const std::size_t inner : item->items)
    if (items[inner].name == name) {
      if (items[inner].name == "crash") std::abort();
      return Id(inner);
    }
  return -1;
}
int H5Oclose(Id) { return 0; }
int H5Iget_type(Id id) { return !at(id) ? -1 : at(id)->row ? 5 : 2; }

std::int64_t H5Aget_name_by_idx(Id id, const char*, int, int, unsigned long long place, char* to,
                                std::size_t size, Id) {
  const Item* item = at(id);
  if (!item || place >= item->attributes.size()) return -1;
  return hand_over(item->attributes[place].name, to, size);
}
Id H5Aopen(Id id, const char* name, Id) {
  const Item* item = at(id);
  if (!item) return -1;
  for (const Attribute& each : item->attributes)
    if (each.name == name) {
      attributes.push_back(&each);
      return first_attribute + Id(attributes.size()) - 1;
    }
  return -1;
}
Id H5Aget_type(Id id) {
  return !attribute(id) ? -1 : attribute(id)->is_number ? of_number : of_text;
}
Id H5Aget_space(Id id) { return attribute(id) ? space_of + first_attribute : -1; }
int H5Aread(Id id, Id type, void* to) {
  const Attribute* read = attribute(id);
  if (!read) return -1;
  if (type == of_number)
    *static_cast<double*>(to) = std::strtod(read->text.c_str(), nullptr);
  else
    *static_cast<char**>(to) = strdup(read->text.c_str());
  return 0;
}
int H5Aclose(Id) { return 0; }

int H5Tget_class(Id type) { return type == of_number ? 1 : 3; }
int H5Tis_variable_str(Id) { return 1; }
std::size_t H5Tget_size(Id) { return sizeof(char*); }
int H5Tclose(Id) { return 0; }

Id H5Dget_space(Id id) { return at(id) ? space_of + id : -1; }
Id H5Dget_type(Id) { return of_number; }
int H5Dread(Id id, Id, Id, Id, Id, void* to) {
  const Item* item = at(id);
  if (!item || !item->row) return -1;
  const auto count = std::size_t(std::max<std::int64_t>(item->told(item->row->size()), 0));
  std::copy_n(item->row->begin(), std::min(count, item->row->size()), static_cast<double*>(to));
  return 0;
}

std::int64_t H5Sget_simple_extent_npoints(Id space) {
  const Item* item = at(space - space_of);
  return item ? item->told(item->row ? item->row->size() : 0) : 1;
}
int H5Sclose(Id) { return 0; }
int H5free_memory(void* memory) {
  std::free(memory);
  return 0;
}
}
