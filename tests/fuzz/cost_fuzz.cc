// Searches for policies and documents that are expensive. The input is expanded by with_repetitions(). Work is counted
// in comparisons of our own code and in allocated bytes, so a result does not depend on the machine.
#include <sanitizer/allocator_interface.h>

#include <cmath>
#include <cstdio>

#include "base/check.h"
#include "node/gateway/http/xml.h"
#include "node/model/access/access_changes.h"
#include "node/model/access/bucket_policies.h"
#include "node/model/access/link_rights.h"
#include "node/model/access/policy_document.h"
#include "tests/support/repetitions.h"

using namespace vnetfs;

namespace {

// The budget of one step of a request.
constexpr std::uint64_t kComparisonsMax = 100'000'000, kAllocatedMax = 32 * kMiB;
constexpr std::size_t kStepKinds = 16, kCostLevels = 128;

thread_local bool counting = false;
std::uint64_t comparisons = 0, allocated = 0;
// The fuzzer keeps each input that reaches a new level of cost.
__attribute__((used, section("__libfuzzer_extra_counters"))) std::uint8_t levels[kStepKinds][2][kCostLevels];

__attribute__((no_sanitize("coverage"))) void spend(std::uint64_t& used, std::uint64_t more, std::uint64_t max) {
  if (!counting || (used += more) <= max) return;
  counting = false;
  std::fputs(&used == &allocated ? "over the budget of memory\n" : "over the budget of comparisons\n", stderr);
  std::abort();
}

class Steps {
 public:
  void run(const auto& step) {
    comparisons = allocated = 0;
    counting = true;
    (void)step();
    counting = false;
    CHECK(next_ < kStepKinds);
    levels[next_][0][level_of(comparisons)] = levels[next_][1][level_of(allocated)] = 1;
    ++next_;
  }

 private:
  static std::size_t level_of(std::uint64_t cost) { return static_cast<std::size_t>(4 * std::log2(cost + 1)); }
  std::size_t next_ = 0;
};

void read_documents(Steps& steps, const std::string& text) {
  steps.run([&] { return gateway::read_delete_list(text); });
  steps.run([&] { return gateway::read_part_list(text); });
  const std::string_view setting = std::string_view(text).substr(0, 64 * kKiB);
  steps.run([&] { return gateway::read_groups(setting, "LifecycleConfiguration", "Rule", true); });
  steps.run([&] { return gateway::read_tag_set(setting); });
  steps.run([&] { return gateway::read_lock_info(setting); });
  steps.run([&] { return gateway::read_property_changes(setting); });
  steps.run([&] { return gateway::read_property_names(setting); });
  steps.run([&] { return gateway::element_in(setting); });
}

// The user and the path have the greatest lengths.
void evaluate_policy(Steps& steps, const std::string& text) {
  bool valid = false;
  steps.run([&] { valid = node::parse_bucket_policy(text, "/b").ok(); });
  if (!valid) return;
  const node::KeyRecord record{.user = std::string(node::kAccountNameMax, 'u')};
  node::AccessRecords records;
  records.users[record.user].home = "/b";
  records.buckets["/b"].policy.text = text;
  const node::BucketPolicies policies(records, 0);
  net::AccessKey key;
  steps.run([&] { key = policies.apply(records.resolve(record, 0), ""); });
  const auto& rights = static_cast<const node::Rights&>(*key.rights);
  const std::string path = with_repetitions("/b(16|/(254|u))");
  std::vector<node::Xattr> of_link;
  steps.run([&] { return rights.allow_all(node::Permission::read, path); });
  steps.run([&] { node::narrow_link_rights(of_link, rights); });
}

}  // namespace

// The linker sends the instrumentation's calls here.
#define COUNT_COMPARISONS(name, type)                                                                        \
  extern "C" __attribute__((no_sanitize("coverage"))) void __wrap___sanitizer_cov_trace_##name(type, type) { \
    spend(comparisons, 1, kComparisonsMax);                                                                  \
  }
COUNT_COMPARISONS(cmp1, std::uint8_t)
COUNT_COMPARISONS(cmp8, std::uint64_t)
COUNT_COMPARISONS(const_cmp1, std::uint8_t)
// These are mostly the checks of the sanitizers.
extern "C" __attribute__((no_sanitize("coverage"))) void __wrap___sanitizer_cov_trace_const_cmp8(std::uint64_t,
                                                                                                 std::uint64_t) {}

extern "C" int LLVMFuzzerInitialize(int*, char***) {
  __sanitizer_install_malloc_and_free_hooks(
      [](const volatile void*, std::size_t bytes) { spend(allocated, bytes, kAllocatedMax); },
      [](const volatile void*) {});
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text = with_repetitions(std::string(as_text(ByteView(data, size))));
  Steps steps;
  read_documents(steps, text);
  evaluate_policy(steps, text);
  return 0;
}
