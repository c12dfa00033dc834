#include "tools/vortex-node/machine_metrics.h"

#include <map>
#include <sstream>

namespace vnetfs {

namespace {

constexpr std::chrono::seconds kSnapshotLife(5);

void add_node_label(std::string& sample, const std::string& label) {
  const std::size_t end = sample.find_first_of("{ ");
  if (end == std::string::npos) return;
  // Prometheus resolves conflicts of labels in the same way.
  for (const char* existing : {"{node=\"", ",node=\""})
    if (const std::size_t at = sample.find(existing); at != std::string::npos) sample.insert(at + 1, "exported_");
  sample.replace(end, 1, "{" + label + (sample[end] == '{' ? "," : "} "));
}

}  // namespace

void MachineMetrics::publish(std::size_t slot, const std::string& node, const std::string& text) {
  const std::string label = "node=\"" + node + "\"";
  std::string labelled;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with('#')) add_node_label(line, label);
    if (labelled.size() + line.size() >= kTextMax) break;
    labelled.append(line).push_back('\n');
  }
  const auto snapshot = slots_.at(slot).lock();
  snapshot->size = labelled.copy(snapshot->text.data(), kTextMax);
  snapshot->expires = std::chrono::steady_clock::now() + kSnapshotLife;
}

std::string MachineMetrics::text() {
  std::map<std::string, std::string> families;  // the samples of a metric must be adjacent
  for (auto& slot : slots_) {
    std::string copy;
    if (const auto snapshot = slot.lock(); std::chrono::steady_clock::now() < snapshot->expires)
      copy.assign(snapshot->text.data(), snapshot->size);
    std::istringstream lines(std::move(copy));
    std::string* family = nullptr;
    bool first = false;
    for (std::string line; std::getline(lines, line);) {
      constexpr std::string_view kHelp = "# HELP ";
      if (line.starts_with(kHelp)) {
        family = &families[line.substr(0, line.find(' ', kHelp.size()))];
        first = family->empty();
      }
      if (family && (first || !line.starts_with('#'))) family->append(line).push_back('\n');
    }
  }
  std::string all;
  for (const auto& [name, family] : families) all += family;
  return all;
}

}  // namespace vnetfs
