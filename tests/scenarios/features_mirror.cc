#include "tests/scenarios/features_mirror.h"

#include "node/client/mirror/mirror_run.h"
#include "tests/scenarios/mirrored_tree.h"

namespace vnetfs::sim::features {

namespace {

constexpr Duration kSiteTimeout = seconds(60), kSitesEqualWithin = seconds(120);

struct BothSites {
  node::SessionOptions options;  // of the target
  node::ClientParts source, target;
};
using SiteWork = Task<Status> (*)(BothSites&);

Task<Status> create_mirror(BothSites& sites) {
  net::ControlMirrorRequest request{.action = node::MirrorAction::create, .name = "all", .source = "/", .target = "/"};
  request.settings = {.addresses = sites.options.addresses,
                      .key = node::TargetKey{sites.options.key.cluster, sites.options.key.secret},
                      .point_every_s = 60};
  co_return co_await node::without_response(sites.source.files.call<net::ControlMirror>(request, false, kSiteTimeout));
}

Task<Status> compare_and_promote(BothSites& sites) {
  Env& env = sites.source.env;
  Status equal = Code::damaged;
  for (const Instant deadline = env.now() + kSitesEqualWithin; !equal.ok() && env.now() < deadline;) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env, seconds(5)));
    equal = co_await compare_trees(sites.source, "", sites.target, "");
  }
  CO_ASSIGN_OR_RETURN(const auto report, co_await sites.source.session.report(net::status::kMaintenance, kSiteTimeout));
  if (!equal.ok() && !report.mirrors.empty())
    co_return std::move(equal).error().with_context(report.mirrors.front().failure);
  CO_RETURN_IF_ERROR(equal);
  CO_RETURN_IF_ERROR(co_await node::promote_target(sites.target, "/", false, nullptr));
  co_return co_await compare_trees(sites.source, "", sites.target, "");
}

Task<Status> with_both_sites(Env& env, node::SessionOptions source, node::SessionOptions target, SiteWork work) {
  BothSites sites{target, {env, source, kSiteTimeout}, {env, target, kSiteTimeout}};
  Status status = co_await sites.source.session.connect(kSiteTimeout);
  if (status.ok()) status = co_await sites.target.session.connect(kSiteTimeout);
  if (status.ok()) status = co_await work(sites);
  co_await sites.target.session.stop();
  co_await sites.source.session.stop();
  co_return status;
}

bool work_on_sites(Run& run, const ZonedCluster& cluster, const node::SessionOptions& target, SiteWork work) {
  Machine& machine = run.world().add_machine();
  const Status done = run.world().run(machine, with_both_sites,
                                      session_options(cluster.plan(), cluster.keys().at(Key::admin)), target, work);
  return done.ok() || run.expect(false, FailureKind::safety, "the mirror: " + done.error().to_string());
}

}  // namespace

bool SecondSite::start() {
  if (run_.seed() % 4 != 1) return true;
  const ClusterPlan plan{.nodes = 1, .partitions = 2, .contacts = {run_.world().machines() + 1}};
  target_ = session_options(plan, start_cluster(run_.world(), plan));
  return work_on_sites(run_, cluster_, *target_, create_mirror);
}

bool SecondSite::verify() { return !target_ || work_on_sites(run_, cluster_, *target_, compare_and_promote); }

}  // namespace vnetfs::sim::features
