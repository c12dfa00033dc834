#include "node/client/mirror/policy_copy.h"

#include "net/messages/access.h"
#include "node/client/remote/indexed_settings.h"
#include "node/model/protocol/trash_messages.h"
#include "node/model/schema/path_text.h"

namespace vnetfs::node {

namespace {
constexpr Duration kPoliciesCopiedEvery = seconds(1), kPoliciesPauseMax = seconds(10);
// The pause is so many times as long as the comparison.
constexpr int kPoliciesPauseFactor = 3;
}  // namespace

Task<Result<MirroredPolicies>> read_mirrored_policies(ClientParts& at, std::string target) {
  net::ControlTargetRequest request{.action = TargetAction::list_policies, .path = std::move(target)};
  MirroredPolicies all;
  do {
    CO_ASSIGN_OR_RETURN(auto page, co_await at.files.call<net::ControlTarget>(request, true, at.timeout));
    for (MirroredPolicy& each : page.policies) all[{each.kind, each.name}] = std::move(each.value);
    request.from = std::move(page.next);
  } while (!request.from.empty());
  co_return all;
}

Task<Result<MirroredPolicies>> PolicyCopy::read_source() {
  using Kind = MirroredPolicy::Kind;
  ClientParts& from = link_.from;
  MirroredPolicies all;
  net::SaveAccessRequest access{.path = source_};
  do {
    CO_ASSIGN_OR_RETURN(auto page, co_await from.session.ask<net::SaveAccess>(access, from.timeout));
    for (net::SavedAccess& each : page.records) all[{Kind::access, each.name}] = std::move(each.value);
    access.from = std::move(page.next);
  } while (!access.from.empty());
  CO_ASSIGN_OR_RETURN(const auto listed, co_await list_indexed_settings(from.files, from.timeout));
  CO_ASSIGN_OR_RETURN(const DirectorySettings passed, co_await inheritable_settings(from.files, source_, from.timeout));
  std::map<std::string, DirectorySettings> settings;
  for (const net::ListedPolicy& each : listed)
    if (!each.path.empty() && is_within(source_, each.path)) settings[each.path] = each.settings;
  if (!passed.empty()) settings[source_].inherit(passed);
  for (const auto& [path, own] : settings) all[{Kind::settings, relative_path(source_, path)}] = encode_record(own);
  co_return all;
}

Task<Status> PolicyCopy::store(std::vector<MirroredPolicy> policies) {
  net::ControlTargetRequest request{.action = TargetAction::store_policies, .path = link_.target, .token = link_.token};
  if (!policies.empty()) CO_RETURN_IF_ERROR(co_await link_.advance());
  for (MirroredPolicy& each : policies) {
    request.policies.push_back(std::move(each));
    if (request.policies.size() < kMirroredPoliciesAtOnce && &each != &policies.back()) continue;
    CO_RETURN_IF_ERROR(co_await link_.to.files.call<net::ControlTarget>(request, false, link_.to.timeout));
    request.policies.clear();
  }
  co_return Status();
}

Task<Status> PolicyCopy::copy() {
  const FileTime at = link_.env.clock().wall_now().time_since_epoch().count();
  if (!stored_ || uncertain_) {
    CO_ASSIGN_OR_RETURN(stored_, co_await read_mirrored_policies(link_.to, link_.target));
  }
  CO_ASSIGN_OR_RETURN(MirroredPolicies wanted, co_await read_source());
  std::vector<MirroredPolicy> changed;
  for (const auto& [key, value] : wanted)
    if ((*stored_)[key] != value) changed.push_back({key.first, key.second, value});
  for (const auto& [key, value] : *stored_)
    if (!wanted.contains(key)) changed.push_back({key.first, key.second});
  stored_ = std::move(wanted);
  const Status done = co_await store(std::move(changed));
  uncertain_ = uncertain_ || !done.ok();
  if (done.ok()) complete_at_ = at;
  co_return done;
}

Task<void> PolicyCopy::keep_copying() {
  Duration took(0);
  for (Status done; !done.is(Code::cancelled);) {
    failure_ = done.ok() ? "" : "cannot copy the accounts and policies: " + std::string(done.error().message());
    done =
        co_await sleep_for(link_.env, std::clamp(kPoliciesPauseFactor * took, kPoliciesCopiedEvery, kPoliciesPauseMax));
    const Instant begun = link_.env.now();
    if (done.ok()) done = co_await copy();
    took = link_.env.now() - begun;
  }
}

}  // namespace vnetfs::node
