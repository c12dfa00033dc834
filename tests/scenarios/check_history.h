// Reports a history that is not linearizable.
#pragma once

#include "tests/scenarios/edit_history.h"
#include "tests/sim/scenario.h"

namespace vnetfs::sim {

// `name`: of the file or directory; it ends with a number.
template <class Operation>
void check_history(Run& run, const std::string& name, const std::deque<Operation>& operations, Cells first) {
  using Verdict = typename CellHistory<Operation>::Verdict;
  const Verdict verdict = CellHistory<Operation>(operations, std::move(first)).check();
  const auto known = std::ranges::count_if(operations, [](const Operation& operation) { return operation.known; });
  run.measure("operations on " + name.substr(0, name.find_first_of("0123456789")), static_cast<std::uint64_t>(known));
  run.measure("outcomes unknown", operations.size() - static_cast<std::size_t>(known));
  run.measure("histories undecided", verdict == Verdict::undecided);
  if (verdict != Verdict::violated) return;
  std::string text = "the operations on " + name + " have no common order:\n";
  for (const Operation& operation : operations) text += operation.text();
  run.expect(false, FailureKind::safety, std::move(text));
}

}  // namespace vnetfs::sim
