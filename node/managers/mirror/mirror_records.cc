#include "node/managers/mirror/mirror_records.h"

#include "base/hash.h"
#include "node/model/access/key_use.h"

namespace vnetfs::node {

namespace {

net::MirrorReport with_progress(net::MirrorReport report, const MirrorProgress& progress, FileTime now) {
  if (progress.complete_at > 0)
    report.lag_ms = static_cast<std::uint64_t>(Duration(std::abs(now - progress.complete_at)) / milliseconds(1));
  report.failure = progress.failure;
  report.files_sent = progress.files_sent;
  report.bytes_sent = progress.bytes_sent;
  if (!progress.points.empty()) report.point = progress.points.back();
  return report;
}

Result<dht::Key> generation_key(Tree& tree, const OutgoingMirror& mirror) {
  ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  return key_of(bin, RecordKind::mirrors, sha256(as_bytes(mirror.settings.key->cluster.hex() + mirror.target)).bytes);
}

}  // namespace

Id OutgoingMirror::id(const ClusterId& cluster) const { return sha256(as_bytes(cluster.hex() + name + source)); }

SessionOptions OutgoingMirror::target_session() const {
  SessionOptions options;
  options.addresses = settings.addresses;
  options.key = {settings.key->cluster, settings.key->secret};
  options.credential = credential_for(options.key.id(), KeyUse::backup);
  options.transport = *settings.plain ? net::Transport::plain : net::Transport::tls;
  return options;
}

net::MirrorReport OutgoingMirror::report(FileTime now) const {
  return with_progress({.name = name,
                        .source = source,
                        .target = settings.addresses.front().to_string() + ":" + target,
                        .state = paused ? net::MirrorState::paused : net::MirrorState::starting,
                        .rate = *settings.rate},
                       progress, now);
}

dht::Key IncomingMirror::key(const Id& bin, const std::string& target) {
  return key_of(bin, RecordKind::mirror_progress, sha256(as_bytes(target)).bytes);
}

Task<Result<StoredRecord<OutgoingMirrors>>> read_outgoing(Tree& tree, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  co_return co_await read_stored<OutgoingMirrors>(tree.records(), key_of(bin, RecordKind::mirrors), timeout);
}

Task<Status> write_outgoing(Tree& tree, StoredRecord<OutgoingMirrors> mirrors, dht::Batch batch, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  batch.conditions.push_back({.key = key_of(bin, RecordKind::mirrors), .version = mirrors.version});
  batch.writes.push_back({key_of(bin, RecordKind::mirrors), encode_record(mirrors.value)});
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await tree.records().commit(std::move(batch), timeout));
  co_return commit.done ? Status() : Code::busy;
}

Task<Result<std::uint64_t>> read_generation(Tree& tree, const OutgoingMirror& mirror, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const dht::Key key, generation_key(tree, mirror));
  CO_ASSIGN_OR_RETURN(const auto stored, co_await read_stored<MirrorGeneration>(tree.records(), key, timeout));
  co_return stored.value.number;
}

Task<Result<std::uint64_t>> raise_generation(Tree& tree, const OutgoingMirror& mirror, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const dht::Key key, generation_key(tree, mirror));
  CO_ASSIGN_OR_RETURN(auto stored, co_await read_stored<MirrorGeneration>(tree.records(), key, timeout));
  ++stored.value.number;
  dht::Batch batch;
  batch.conditions.push_back({.key = key, .version = stored.version});
  batch.writes.push_back({key, encode_record(stored.value)});
  CO_ASSIGN_OR_RETURN(const dht::Commit commit, co_await tree.records().commit(std::move(batch), timeout));
  if (!commit.done) co_return Code::busy;
  co_return stored.value.number;
}

Task<Result<StoredRecord<IncomingMirror>>> read_incoming(Tree& tree, std::string target, Duration timeout) {
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  co_return co_await read_stored<IncomingMirror>(tree.records(), IncomingMirror::key(bin, target), timeout);
}

Task<Result<std::vector<net::MirrorReport>>> report_incoming(Tree& tree, ChangeRules rules, Duration timeout) {
  std::vector<net::MirrorReport> reports;
  for (const MirrorTarget& target : rules.targets) {
    CO_ASSIGN_OR_RETURN(const auto stored, co_await read_incoming(tree, target.path, timeout));
    if (!stored.exists()) continue;
    const IncomingMirror& mirror = stored.value;
    net::MirrorReport report{mirror.name, mirror.cluster.short_hex() + ":" + mirror.source, target.path};
    report.state = target.mirror.is_zero() ? net::MirrorState::promoting : net::MirrorState::receiving;
    reports.push_back(with_progress(std::move(report), mirror.progress, tree.wall_now()));
  }
  co_return reports;
}

Task<Status> reset_change_feed(Env& env, dht::Records& records, std::uint32_t partitions, Duration timeout) {
  TreeOptions options;
  options.trash.partitions = [partitions] { return partitions; };
  Tree tree(env, records, std::move(options));
  CO_ASSIGN_OR_RETURN(const Id bin, first_bin(tree));
  BatchPlan plan;
  CO_ASSIGN_OR_RETURN(auto outgoing, co_await read_outgoing(tree, timeout));
  for (OutgoingMirror& mirror : outgoing.value.all) {
    mirror.paused = true;
    mirror.revision = env.random().next();
  }
  const dht::Batch nothing;
  if (outgoing.exists()) CO_RETURN_IF_ERROR(co_await write_outgoing(tree, std::move(outgoing), nothing, timeout));
  CO_ASSIGN_OR_RETURN(auto rules, co_await read_rules(tree, timeout));
  if (!rules.exists()) co_return co_await publish_rules(tree, timeout);
  plan.erase(key_of(bin, RecordKind::cursor_key));
  for (MirrorTarget& target : rules.value.targets) {
    target.token = env.random().next() | 1;
    CO_ASSIGN_OR_RETURN(auto incoming, co_await read_incoming(tree, target.path, timeout));
    incoming.value.progress.cursor.clear();
    incoming.value.progress.pending.clear();
    incoming.value.progress.complete_at = 0;
    plan.write(IncomingMirror::key(bin, target.path), encode_record(incoming.value));
  }
  co_return co_await write_rules(tree, std::move(rules), plan.take(), timeout);
}

}  // namespace vnetfs::node
