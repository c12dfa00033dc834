// Protecting, claiming and promoting the directories that receive mirrors.
#include "base/hash.h"
#include "net/typed_handlers.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/managers/mirror/mirror_service.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/path_text.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

// One request.
class TargetControl {
 public:
  TargetControl(Namespace& names, Caller caller, net::ControlTargetRequest request, Duration timeout)
      : names_(names),
        tree_(names.tree()),
        caller_(std::move(caller)),
        request_(std::move(request)),
        timeout_(timeout) {}
  Task<Result<net::ControlTargetResponse>> run();

 private:
  Task<Status> protect();
  Task<Status> protect_again(MirrorTarget& target);
  Task<Status> provide_directory();
  Task<Status> advance();
  // Always fails. The reports of this cluster show the reason, too.
  Task<Status> refuse_older_source();
  Task<Status> take_over(MirrorTarget& target);
  Task<Status> save();
  Task<Status> store_policies();
  Task<Status> list_policies();
  Task<Status> erase_policies();
  Task<Result<dht::Page>> scan_policies(ByteVector from);
  // Commits the plan if the token is still valid.
  Task<Status> commit();
  Task<Status> release();
  // Writes the rules and the plan. `act`: for the ledger; may be null.
  Task<Status> publish(const char* act);
  dht::Key key() { return IncomingMirror::key(tree_.partition_keys().bins().front(), request_.path); }

  Namespace& names_;
  Tree& tree_;
  const Caller caller_;
  net::ControlTargetRequest request_;
  const Duration timeout_;
  StoredRecord<ChangeRules> rules_;
  StoredRecord<IncomingMirror> incoming_;
  BatchPlan plan_;
  net::ControlTargetResponse response_;
};

Task<Status> TargetControl::publish(const char* act) {
  dht::Batch batch = plan_.take();
  if (act) {
    LedgerEvent event = event_by(caller_.rights.get(), act, request_.path);
    event.with("name", incoming_.value.name).with("cluster", incoming_.value.cluster.short_hex());
    add_events(tree_.env(), batch, tree_.partition_keys().bins().front(), {std::move(event)});
  }
  return write_rules(tree_, rules_, std::move(batch), timeout_);
}

Task<Status> TargetControl::provide_directory() {
  const Attributes usual{.mode = 0755};
  Change change;
  change.timeout = timeout_;
  CO_RETURN_IF_ERROR(co_await names_.mkdir_all(caller_, request_.path, usual, change));
  CO_ASSIGN_OR_RETURN(const auto found,
                      co_await names_.find_directory(caller_, request_.path, Permission::write, timeout_));
  if (found.path.to_string() != request_.path)
    co_return Error(Code::invalid_path, request_.path + " leads through a symbolic link");
  CO_ASSIGN_OR_RETURN(const Listing listing, co_await names_.list(caller_, request_.path, std::string(), 1, timeout_));
  if (listing.entries.empty() || request_.overwrite) co_return Status();
  co_return Error(Code::not_empty,
                  request_.path + " is not empty; with --overwrite, the mirror replaces and removes its files");
}

Task<Status> TargetControl::protect() {
  std::vector<MirrorTarget>& targets = rules_.value.targets;
  if (request_.mirror.is_zero() || request_.name.size() > kNameMax || request_.source.size() > kPathMax)
    co_return Code::invalid_argument;
  for (MirrorTarget& other : targets) {
    if (other.path == request_.path && other.mirror == request_.mirror) co_return co_await protect_again(other);
    if (paths_overlap(other.path, request_.path))
      co_return Error(Code::exists, other.path + " is the target of another mirror, until it is promoted");
  }
  if (targets.size() >= kMirrorsMax)
    co_return Error(Code::too_large, "a cluster receives at most " + std::to_string(kMirrorsMax) + " mirrors");
  CO_RETURN_IF_ERROR(co_await provide_directory());
  targets.push_back({request_.path, request_.mirror, tree_.env().random().next() | 1});
  incoming_.value = {request_.name, request_.source, request_.cluster};
  plan_.write(key(), encode_record(incoming_.value));
  co_return co_await publish("mirror receive");
}

Task<Status> TargetControl::protect_again(MirrorTarget& target) {
  IncomingMirror& incoming = incoming_.value;
  if (!request_.overwrite) {
    if (request_.generation < incoming.generation) co_return co_await refuse_older_source();
    co_return co_await publish_rules(tree_, timeout_);
  }
  target.token = tree_.env().random().next() | 1;
  incoming.generation = 0;
  incoming.progress.cursor.clear();
  incoming.progress.failure.clear();
  incoming.progress.complete_at = 0;
  plan_.write(key(), encode_record(incoming));
  co_return co_await publish("mirror receive");
}

Task<Status> TargetControl::refuse_older_source() {
  IncomingMirror& incoming = incoming_.value;
  incoming.progress.failure =
      "the source has returned to an earlier state, and the target has newer data. To keep that, run 'vortex mirror "
      "promote " +
      incoming.name + "' at the target; to discard it, remove the mirror and create it with --overwrite";
  plan_.require_version(key(), incoming_.version);
  plan_.write(key(), encode_record(incoming));
  CO_RETURN_IF_ERROR(co_await commit());
  co_return Error(Code::failed, incoming.progress.failure);
}

Task<Status> TargetControl::advance() {
  std::uint64_t& generation = incoming_.value.generation;
  if (request_.generation <= generation) {
    // The source has passed the claim, so its next one might pass, too.
    generation = UINT64_MAX;
    return refuse_older_source();
  }
  generation = request_.generation;
  plan_.write(key(), encode_record(incoming_.value));
  return commit();
}

Task<Status> TargetControl::take_over(MirrorTarget& target) {
  if (request_.action == TargetAction::claim && request_.generation < incoming_.value.generation)
    co_return co_await refuse_older_source();
  if (request_.action == TargetAction::seize) target.mirror = Id();
  response_.token = target.token = tree_.env().random().next() | 1;
  CO_RETURN_IF_ERROR(co_await publish(nullptr));
  // The former token may have saved more until now.
  CO_ASSIGN_OR_RETURN(incoming_, co_await read_incoming(tree_, request_.path, timeout_));
  response_.progress = std::move(incoming_.value.progress);
  co_return Status();
}

Task<Status> TargetControl::save() {
  incoming_.value.progress = std::move(request_.progress);
  // A clock of the source that is ahead must not hide the lag.
  FileTime& complete_at = incoming_.value.progress.complete_at;
  const FileTime now = tree_.wall_now();
  if (complete_at > 0 && request_.sent_at > now)
    complete_at = std::max<FileTime>(complete_at - (request_.sent_at - now), 1);
  plan_.write(key(), encode_record(incoming_.value));
  return commit();
}

Task<Status> TargetControl::store_policies() {
  if (request_.policies.empty() || request_.policies.size() > kMirroredPoliciesAtOnce) co_return Code::invalid_argument;
  for (const MirroredPolicy& policy : request_.policies) {
    dht::Key at = key();
    at.name.push_back(static_cast<std::uint8_t>(policy.kind));
    std::ranges::copy(sha256(as_bytes(policy.name)).bytes, std::back_inserter(at.name));
    if (policy.value.empty()) {
      plan_.erase(std::move(at));
    } else {
      plan_.write(std::move(at), encode_record(policy));
    }
  }
  co_return co_await commit();
}

Task<Result<dht::Page>> TargetControl::scan_policies(ByteVector from) {
  ByteVector begin = key().name, end = begin;
  begin.push_back(0);
  end.push_back(UINT8_MAX);
  return tree_.records().scan(key().partition_key, std::clamp(from, begin, end), end, dht::ScanLimits(), timeout_);
}

Task<Status> TargetControl::list_policies() {
  CO_ASSIGN_OR_RETURN(dht::Page page, co_await scan_policies(request_.from));
  for (const dht::Record& record : page.records) {
    CO_ASSIGN_OR_RETURN(response_.policies.emplace_back(), decode_record<MirroredPolicy>(record.value));
  }
  response_.next = std::move(page.next);
  co_return Status();
}

Task<Status> TargetControl::erase_policies() {
  while (true) {
    CO_ASSIGN_OR_RETURN(dht::Page page, co_await scan_policies(ByteVector()));
    if (page.records.empty()) co_return Status();
    dht::Batch batch;
    for (dht::Record& record : page.records) batch.writes.push_back({.key = std::move(record.key)});
    CO_RETURN_IF_ERROR(co_await tree_.records().commit(std::move(batch), timeout_));
  }
}

Task<Status> TargetControl::commit() {
  plan_.require_version(ChangeRules::key(tree_.partition_keys().bins().front()), rules_.version);
  CO_ASSIGN_OR_RETURN(const dht::Commit written, co_await tree_.records().commit(plan_.take(), timeout_));
  co_return written.done ? Status() : Code::busy;
}

Task<Status> TargetControl::release() {
  std::erase_if(rules_.value.targets, [this](const MirrorTarget& each) { return each.path == request_.path; });
  plan_.erase(key());
  return publish("mirror promote");
}

Task<Result<net::ControlTargetResponse>> TargetControl::run() {
  CO_RETURN_IF_ERROR(check_mirror_rights(caller_));
  CO_ASSIGN_OR_RETURN(const Path path, Path::parse(request_.path));
  request_.path = path.to_string();
  CO_ASSIGN_OR_RETURN(rules_, co_await read_rules(tree_, timeout_));
  CO_ASSIGN_OR_RETURN(incoming_, co_await read_incoming(tree_, request_.path, timeout_));
  const auto target = std::ranges::find(rules_.value.targets, request_.path, &MirrorTarget::path);
  const bool known = target != rules_.value.targets.end();
  const TargetAction action = request_.action;
  Status done = Error(Code::precondition_failed, "the target has been promoted");
  if (action == TargetAction::protect) {
    done = co_await protect();
  } else if (action == TargetAction::claim || action == TargetAction::seize) {
    if (known && (action == TargetAction::seize || target->mirror == request_.mirror))
      done = co_await take_over(*target);
  } else if (action == TargetAction::list_policies) {
    done = co_await list_policies();
  } else if (!known && action == TargetAction::release) {
    done = co_await publish_rules(tree_, timeout_);
  } else if (!known || target->token != request_.token) {
    done = mirror_superseded();
  } else if (action == TargetAction::save) {
    done = co_await save();
  } else if (action == TargetAction::advance) {
    done = co_await advance();
  } else if (action == TargetAction::store_policies) {
    done = co_await store_policies();
  } else {
    done = co_await release();
  }
  CO_RETURN_IF_ERROR(done);
  if (action == TargetAction::release) CO_RETURN_IF_ERROR(co_await erase_policies());
  co_return std::move(response_);
}

Task<Result<net::ControlTargetResponse>> control_target(Namespace* names, Caller caller,
                                                        net::ControlTargetRequest request, Duration timeout) {
  TargetControl control(*names, std::move(caller), std::move(request), timeout);
  co_return co_await control.run();
}

}  // namespace

void serve_mirror_targets(net::Dispatcher& dispatcher, FileService& files) {
  serve_callers<net::ControlTarget>(dispatcher, files, std::bind_front(control_target, &files.names()));
}

}  // namespace vnetfs::node
