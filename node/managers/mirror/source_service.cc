// Creating, changing and listing the mirrors that this cluster sends.
#include "dht/cluster/membership.h"
#include "net/typed_handlers.h"
#include "node/client/remote/client_parts.h"
#include "node/managers/mirror/mirror_records.h"
#include "node/managers/mirror/mirror_service.h"
#include "node/model/access/access_events.h"
#include "node/model/ledger/outbox.h"
#include "node/model/schema/path_text.h"
#include "node/server/service/handlers.h"

namespace vnetfs::node {

namespace {

constexpr std::size_t kMirrorNameMax = 64;
constexpr std::uint32_t kPointEveryDefaultS = 3600, kPointsKeptDefault = 24;

Status change_settings(MirrorSettings& settings, const MirrorSettings& wanted) {
  if (settings.key && wanted.key && settings.key->cluster != wanted.key->cluster)
    return Error(Code::wrong_cluster, "the key belongs to another cluster than the target of the mirror");
  if (!wanted.addresses.empty()) settings.addresses = wanted.addresses;
  if (wanted.key) settings.key = wanted.key;
  if (wanted.plain) settings.plain = wanted.plain;
  if (wanted.rate) settings.rate = wanted.rate;
  if (wanted.point_every_s) settings.point_every_s = wanted.point_every_s;
  if (wanted.points_kept) settings.points_kept = wanted.points_kept;
  auto too_long = [](const Address& address) { return address.host.size() > kNameMax; };
  if (!settings.key || settings.addresses.empty() || settings.addresses.size() > kMirrorAddressesMax ||
      std::ranges::any_of(settings.addresses, too_long))
    return Error(Code::invalid_argument, "a mirror needs an access key of its target, and 1 to " +
                                             std::to_string(kMirrorAddressesMax) + " addresses");
  if (*settings.point_every_s > 0 && *settings.point_every_s < kMirrorPointEveryMinS)
    return Error(Code::invalid_argument,
                 "consistent points must be at least " + std::to_string(kMirrorPointEveryMinS) + " s apart");
  if (*settings.points_kept == 0 || *settings.points_kept > kMirrorPointsMax)
    return Error(Code::invalid_argument,
                 "a mirror keeps 1 to " + std::to_string(kMirrorPointsMax) + " consistent points");
  return Status();
}

// Otherwise two trees would overwrite each other, or one would be copied into itself.
Task<Status> check_no_cycle(Tree& tree, ClusterId own, const OutgoingMirror& mirror, Duration timeout) {
  const ClusterId other = mirror.settings.key->cluster;
  if (other == own && paths_overlap(mirror.source, mirror.target))
    co_return Error(Code::invalid_argument, "the source and the target overlap");
  CO_ASSIGN_OR_RETURN(const auto rules, co_await read_rules(tree, timeout));
  for (const MirrorTarget& target : rules.value.targets) {
    if (!paths_overlap(target.path, mirror.source)) continue;
    CO_ASSIGN_OR_RETURN(const auto incoming, co_await read_incoming(tree, target.path, timeout));
    if (incoming.value.cluster == other && paths_overlap(incoming.value.source, mirror.target))
      co_return Error(Code::precondition_failed,
                      target.path + " still receives a mirror from there; first run 'vortex mirror promote " +
                          incoming.value.name + "'");
  }
  co_return Status();
}

Task<Status> ask_to_protect(Tree& tree, ClusterId own, const OutgoingMirror& mirror, bool overwrite, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const std::uint64_t generation, co_await read_generation(tree, mirror, timeout));
  const net::ControlTargetRequest request{.action = TargetAction::protect,
                                          .path = mirror.target,
                                          .mirror = mirror.id(own),
                                          .name = mirror.name,
                                          .source = mirror.source,
                                          .cluster = own,
                                          .overwrite = overwrite,
                                          .generation = generation};
  const auto target = std::make_unique<ClientParts>(tree.env(), mirror.target_session(), timeout);
  Status done = co_await target->session.connect(timeout / 4);
  if (done.ok()) done = co_await without_response(target->files.call<net::ControlTarget>(request, true, timeout / 2));
  co_await target->session.stop();
  if (done.ok() || done.is(Code::cancelled)) co_return done;
  // The client must not take it for a failure of this node.
  const bool of_connection =
      may_succeed(done.error()) || done.is(Code::unauthenticated) || done.is(Code::wrong_cluster);
  co_return Error(of_connection ? Code::failed : done.error().code(),
                  "the target cluster: " + std::string(done.error().message()));
}

class SourceService {
 public:
  SourceService(FileService& files, dht::Membership& membership, bool plain)
      : names_(files.names()), tree_(names_.tree()), membership_(membership), plain_(plain) {}
  Task<Result<net::ControlMirrorResponse>> answer(Caller caller, net::ControlMirrorRequest request, Duration timeout);

 private:
  Task<Result<OutgoingMirror>> create(const Caller& caller, const net::ControlMirrorRequest& request, Duration timeout);

  Namespace& names_;
  Tree& tree_;
  dht::Membership& membership_;
  const bool plain_;
};

Task<Result<OutgoingMirror>> SourceService::create(const Caller& caller, const net::ControlMirrorRequest& request,
                                                   Duration timeout) {
  auto valid = [](unsigned char letter) {
    return std::isalnum(letter) || letter == '-' || letter == '_' || letter == '.';
  };
  if (request.name.empty() || request.name.size() > kMirrorNameMax || !std::ranges::all_of(request.name, valid))
    co_return Error(Code::invalid_argument, "the name of a mirror must have 1 to " + std::to_string(kMirrorNameMax) +
                                                " letters, digits, '.', '-' and '_'");
  OutgoingMirror mirror{.name = request.name, .reader = caller.key};
  mirror.settings = {
      .plain = plain_, .rate = 0, .point_every_s = kPointEveryDefaultS, .points_kept = kPointsKeptDefault};
  CO_RETURN_IF_ERROR(change_settings(mirror.settings, request.settings));
  CO_RETURN_IF_ERROR(Path::parse(request.source));
  CO_ASSIGN_OR_RETURN(const Path target, Path::parse(request.target));
  auto source = co_await names_.find_directory(caller, request.source, Permission::read, timeout);
  if (!source.ok()) co_return std::move(source).error().with_context(request.source);
  mirror.source = source->path.to_string();
  mirror.target = target.to_string();
  CO_RETURN_IF_ERROR(co_await check_no_cycle(tree_, membership_.cluster(), mirror, timeout));
  CO_RETURN_IF_ERROR(co_await ask_to_protect(tree_, membership_.cluster(), mirror, request.overwrite, timeout));
  co_return mirror;
}

Task<Result<net::ControlMirrorResponse>> SourceService::answer(Caller caller, net::ControlMirrorRequest request,
                                                               Duration timeout) {
  CO_RETURN_IF_ERROR(check_mirror_rights(caller));
  CO_ASSIGN_OR_RETURN(auto stored, co_await read_outgoing(tree_, timeout));
  std::vector<OutgoingMirror>& all = stored.value.all;
  net::ControlMirrorResponse response;
  if (request.action == MirrorAction::list) {
    CO_ASSIGN_OR_RETURN(const auto rules, co_await read_rules(tree_, timeout));
    CO_ASSIGN_OR_RETURN(response.mirrors, co_await report_incoming(tree_, rules.value, timeout));
    for (const OutgoingMirror& each : all) response.mirrors.push_back(each.report(tree_.wall_now()));
    co_return response;
  }
  auto mirror = std::ranges::find(all, request.name, &OutgoingMirror::name);
  if (request.action == MirrorAction::create) {
    if (mirror != all.end()) co_return Error(Code::exists, "a mirror with this name exists already");
    if (all.size() >= kMirrorsMax)
      co_return Error(Code::too_large, "a cluster sends at most " + std::to_string(kMirrorsMax) + " mirrors");
    CO_ASSIGN_OR_RETURN(OutgoingMirror created, co_await create(caller, request, timeout));
    mirror = all.insert(all.end(), std::move(created));
  }
  if (mirror == all.end())
    co_return Error(Code::not_found,
                    "this cluster sends no mirror with this name; at a target, use 'vortex mirror promote'");
  if (request.action == MirrorAction::resume) {
    CO_RETURN_IF_ERROR(change_settings(mirror->settings, request.settings));
    if (request.use_own_key) mirror->reader = caller.key;
  }
  mirror->paused = request.action == MirrorAction::pause;
  mirror->revision = tree_.env().random().next();
  static constexpr const char* kActs[] = {"", "mirror create", "mirror pause", "mirror resume", "mirror remove"};
  LedgerEvent event = event_by(caller.rights.get(), kActs[static_cast<std::size_t>(request.action)], mirror->source);
  dht::Batch batch;
  add_events(tree_.env(), batch, tree_.partition_keys().bins().front(),
             {event.with("name", mirror->name).with("target", mirror->report(0).target)});
  if (request.action == MirrorAction::remove) all.erase(mirror);
  CO_RETURN_IF_ERROR(co_await write_outgoing(tree_, std::move(stored), std::move(batch), timeout));
  co_return response;
}

}  // namespace

Status check_mirror_rights(const Caller& caller) {
  for (const Permission right : {Permission::read, Permission::write, Permission::admin})
    if (!caller.may_all(right, Path()))
      return Error(Code::permission_denied, "permission denied: mirrors require an administration key (rwa:/)");
  return Status();
}

void serve_mirror_sources(net::Dispatcher& dispatcher, FileService& files, dht::Membership& membership, bool plain) {
  const auto service = std::make_shared<SourceService>(files, membership, plain);
  serve_callers<net::ControlMirror>(dispatcher, files, std::bind_front(&SourceService::answer, service));
}

}  // namespace vnetfs::node
