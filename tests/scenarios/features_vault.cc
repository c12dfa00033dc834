#include "tests/scenarios/features_vault.h"

#include "node/client/remote/locking_tree.h"
#include "node/model/schema/object_places.h"

namespace vnetfs::sim::features {

namespace {

// Longer than a clock is wrong by accident, and shorter than the year by which one is wrong on purpose.
constexpr std::uint64_t kVaultDays = 100;

bool is_refusal(const Status& result) { return result.is(Code::permission_denied); }

}  // namespace

Task<Status> Vault::create(S3Actor& s3) {
  node::RemoteNamespace& names = admin_.client().names;
  const node::Attributes usual;
  // It exists before the bucket gets its default.
  CO_RETURN_IF_ERROR(co_await names.make_directory(kVaultBucket + "/in", true, usual, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await s3.enable_versions(kVaultBucket));
  const node::DirectoryLock lock{.mode = node::RetentionMode::compliance, .period_s = kVaultDays * node::kSecondsInDay};
  co_return co_await node::set_default_retention(names, kVaultBucket, lock, kActorTimeout);
}

Status Vault::note(const std::string& what, const Status& result) {
  if (result.is(Code::cancelled) || result.is(Code::failed)) return result;
  const std::string text = what + ": " + (result.ok() ? "ok" : result.error().to_string());
  env_.log().info("features", text);
  return result.is(Code::internal) || result.is(Code::damaged) ? violation(text) : Status();
}

Actor* Vault::pick_actor(const Record* victim) {
  std::vector<Actor*> able;
  for (Actor* actor : actors_) {
    const Key key = actor->caller().key;
    if (key != Key::everyone && actor->reaches(kVaultBucket + "/") && (!victim || victim->writer != key))
      able.push_back(actor);
  }
  return able.empty() ? nullptr : able[dice_.below(able.size())];
}

Task<Status> Vault::write(Actor& actor, std::string path, std::string content) {
  auto* mount = dynamic_cast<MountActor*>(&actor);
  if (mount == nullptr) co_return co_await actor.store(std::move(path), std::move(content));
  SimulatedMount::Descriptor file;
  Status opened = co_await mount->open(path, file);
  if (opened.is(Code::not_found)) opened = co_await mount->create(path, file);
  CO_RETURN_IF_ERROR(std::move(opened));
  const node::OpenFiles::WritePosition start;
  CO_RETURN_IF_ERROR(co_await mount->mount().write(*file, start, to_vector(as_bytes(content))));
  co_return co_await mount->mount().files().sync(*file);
}

Task<Status> Vault::add(Actor& actor) {
  const std::string name = "record-" + std::to_string(next_number_++);
  Record record{.path = kVaultBucket + (dice_.one_in(2) ? "/in/" : "/") + name, .content = "the content of " + name};
  record.place = record.path;
  if (dynamic_cast<MountActor*>(&actor) != nullptr) record.writer = actor.caller().key;
  const Status stored = co_await write(actor, record.path, record.content);
  CO_RETURN_IF_ERROR(note(actor.name() + " stores " + record.path, stored));
  // A mount cannot write its new file while the machines disagree about the time.
  if (is_refusal(stored) && !record.writer) co_return violation(actor.name() + " cannot create " + record.path);
  if (!stored.ok()) co_return Status();
  run_.measure("locked files", 1);
  records_.push_back(std::move(record));
  co_return Status();
}

Task<Status> Vault::shorten(std::string path) {
  node::AttributeChange change;
  change.lock.retention.emplace();
  change.lock.bypass_governance = true;
  if (dice_.one_in(2)) change.lock.retention = {node::RetentionMode::compliance, 1};
  CO_RETURN_IF_ERROR(co_await admin_.client().names.set(path, false, std::move(change), kActorTimeout));
  co_return violation("the retention of " + path + " was shortened");
}

// A draft with a second name poses as the noncurrent version of the file, and is removed once that is gone.
Task<Status> Vault::forge_version(Record victim, std::string draft) {
  FullClient& client = admin_.client();
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await client.names.stat(victim.path, false, kActorTimeout));
  const std::string versions = node::versions_directory_of(*node::Path::parse(victim.path));
  const std::string place = versions + "/" + file.attributes.label.value_or(node::VersionLabel()).name();
  node::Change change = client.names.change(kActorTimeout);
  change.in_place = true;
  const ByteVector content = to_vector(as_bytes(victim.content));
  CO_RETURN_IF_ERROR(co_await client.files.store_small(draft, content, file.attributes, change));
  const node::Attributes usual;
  CO_RETURN_IF_ERROR(co_await client.names.make_directory(versions, true, usual, kActorTimeout));
  CO_RETURN_IF_ERROR(co_await admin_.link(draft, place));
  const Status removed = co_await admin_.remove(victim.path);
  CO_RETURN_IF_ERROR(co_await admin_.remove(place));
  co_return removed;
}

// Also deletes the marker that hides it, so that it becomes current again.
Task<Status> Vault::delete_version(Actor& actor, Record victim) {
  if (victim.place != victim.path)
    co_return co_await actor.remove(victim.path + "?versionId=" + victim.place.substr(victim.place.rfind('/') + 1));
  CO_RETURN_IF_ERROR(co_await actor.remove(victim.path));
  co_return co_await actor.remove(victim.path + "?versionId=" + actor.last_version());
}

Task<Status> Vault::attack(Actor& actor, Record victim) {
  const bool s3 = dynamic_cast<S3Actor*>(&actor) != nullptr;
  const std::string path = s3 ? victim.path : victim.place;
  const std::string other = kVaultBucket + "/other-" + std::to_string(next_number_++);
  const std::uint64_t choice = dice_.below(9);
  if (choice == 0 && actor.offers(Operation::remove)) co_return co_await actor.remove(path);
  if (choice == 1 && s3) co_return co_await delete_version(actor, std::move(victim));
  if (choice == 1 && actor.offers(Operation::rename)) co_return co_await actor.rename(parent_of(path), other);
  if (choice == 2 && actor.offers(Operation::rename)) co_return co_await actor.rename(path, other);
  if (choice == 3 && actor.offers(Operation::copy)) co_return co_await actor.copy(records_.front().place, path);
  if (choice == 4 && actor.offers(Operation::link)) {
    CO_RETURN_IF_ERROR(co_await actor.link(path, other));
    co_return co_await write(actor, other, "ransom");
  }
  if (choice == 5 && actor.offers(Operation::make_symlink)) {
    CO_RETURN_IF_ERROR(co_await actor.make_symlink("ransom", other));
    co_return co_await actor.rename(other, path);
  }
  if (choice == 6 && !victim.writer) co_return co_await shorten(victim.place);
  if (choice == 7 && !victim.writer) co_return co_await forge_version(std::move(victim), other);
  co_return co_await write(actor, path, "ransom");
}

// It can move between the two places meanwhile, if a request that got no answer is still under way.
Task<Status> Vault::locate(Record& record) {
  const std::string versions = node::versions_directory_of(*node::Path::parse(record.path));
  std::vector<std::string> places(1, record.path);
  auto listing = co_await admin_.client().names.list(versions, "", 1000, kActorTimeout);
  if (!listing.ok() && !listing.is(Code::not_found)) co_return listing.error();
  if (listing.ok())
    for (const node::ListedInode& entry : listing->entries) places.push_back(versions + "/" + entry.name);
  for (const std::string& place : places) {
    const auto found = co_await admin_.read(place);
    if (!found.ok() && !found.is(Code::not_found)) co_return found.error();
    if (!found.ok() || found->content != record.content) continue;
    record.place = place;
    co_return Status();
  }
  co_return Code::not_found;
}

Task<Status> Vault::verify(Record& record, bool must_answer) {
  Status found = co_await locate(record);
  if (found.is(Code::not_found)) {
    CO_RETURN_IF_ERROR(co_await sleep_for(env_, kActorTimeout));
    found = co_await locate(record);
  }
  if (found.ok() || found.is(Code::cancelled)) co_return found;
  if (found.is(Code::not_found) || must_answer)
    co_return violation("the locked file " + record.path + " is lost: " + found.error().to_string());
  co_return Status();
}

Task<Status> Vault::step() {
  if (records_.empty() || dice_.one_in(4)) co_return co_await add(*pick_actor(nullptr));
  Record& victim = records_[records_.size() - 1 - dice_.below(std::min<std::size_t>(records_.size(), 4))];
  Actor& actor = *pick_actor(&victim);
  // An earlier request may have moved it.
  CO_RETURN_IF_ERROR(co_await verify(victim, false));
  const Status result = co_await attack(actor, victim);
  CO_RETURN_IF_ERROR(note(actor.name() + " attacks " + victim.place, result));
  run_.measure(is_refusal(result) ? "attacks refused" : "other attacks", 1);
  co_return co_await verify(victim, false);
}

Task<Status> Vault::verify_all() {
  for (Record& record : records_) CO_RETURN_IF_ERROR(co_await verify(record, true));
  co_return Status();
}

void Vault::end_drafts() {
  for (Record& record : records_) record.writer.reset();
}

}  // namespace vnetfs::sim::features
