// Converts each item with `to_json` and returns the results as a JSON array.
#pragma once

#include <functional>
#include <nlohmann/json.hpp>
#include <vector>

namespace vnetfs {

template <class T, class ToJson>
nlohmann::json json_list(const std::vector<T>& items, const ToJson& to_json) {
  nlohmann::json out = nlohmann::json::array();
  for (const T& item : items) out.push_back(std::invoke(to_json, item));
  return out;
}

}  // namespace vnetfs
