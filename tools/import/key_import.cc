#include "tools/import/key_import.h"

#include <algorithm>

#include "base/hash.h"
#include "node/client/transfer/file_reader.h"
#include "node/gateway/objects/implied_directories.h"
#include "node/gateway/objects/object_writer.h"
#include "node/model/schema/object_places.h"
#include "tools/import/source_object.h"

namespace vnetfs::importer {

namespace {

using gateway::ObjectFile;
using gateway::VersionLabel;
using s3_client::ListedObject;

constexpr std::uint32_t kPresentPage = 1000;
constexpr std::size_t kComparedAtOnce = 4 * kMiB;

// `earlier`: the sequence number of the version before it.
Result<VersionLabel> label_for(const ListedObject& object, std::uint64_t earlier) {
  VersionLabel label{.sequence = earlier + 1, .random = xxh3(as_bytes(object.version))};
  if (object.version == gateway::kNullVersion) {
    label.null = true;
  } else if (node::is_imported_version_id(object.version)) {
    label.imported_id = object.version;
    label.sequence = std::max(earlier + 1, static_cast<std::uint64_t>(object.modified_ns));
  } else if (gateway::is_version_id(object.version)) {
    label = *node::parse_version_name(object.version);
  }
  if (label.id() != object.version || label.sequence < earlier)
    return Error(Code::unsupported, "the ids of its versions cannot be kept (use --current-only)");
  label.marker = object.delete_marker;
  return label;
}

Task<Status> compare_content(node::ClientParts& cluster, SourceObject& source, const ObjectFile& file) {
  CO_ASSIGN_OR_RETURN(node::OpenedFile opened, co_await cluster.files.open(file.path, cluster.timeout));
  if (opened.inode.version != file.inode.version) co_return Code::precondition_failed;
  node::FileReader reader(cluster.env, cluster.files, cluster.holders, std::move(opened));
  for (std::uint64_t offset = 0; offset < file.inode.size; offset += kComparedAtOnce) {
    ByteVector theirs(std::min<std::uint64_t>(kComparedAtOnce, file.inode.size - offset));
    for (std::size_t have = 0; have < theirs.size();) {
      CO_ASSIGN_OR_RETURN(const node::Piece piece, co_await source.read(MutableBytes(theirs).subspan(have)));
      have += piece.bytes;
    }
    CO_ASSIGN_OR_RETURN(const Buffer ours, co_await reader.read(offset, theirs.size()));
    if (!equal(ours.view(), theirs)) co_return Error(Code::damaged, "its content differs from that in the source");
  }
  co_return Status();
}

node::AttributeChange changed_settings(const Job& job, const SourceObject& source, const node::Inode& file) {
  node::AttributeChange change;
  auto follow = [&](std::string_view name) {
    const std::string_view text = gateway::text_in(source.metadata(), name);
    if (text != gateway::text_in(file.attributes.xattrs, name))
      change.xattrs.push_back(gateway::text_attribute(name, text));
  };
  if (job.with_acls) follow(gateway::kAclAttribute);
  follow(gateway::kTagsAttribute);
  const node::ObjectLock lock = file.lock.value_or(node::ObjectLock());
  const node::RetentionTerm term = source.lock().retention.value_or(node::RetentionTerm());
  if (!lock.retention.covers(term)) {
    change.lock.retention = {std::max(term.mode, lock.retention.mode), std::max(term.until, lock.retention.until)};
    change.lock.bypass_governance = true;
  }
  const bool held = source.lock().legal_hold.value_or(false), releases = job.options.deletes && job.source_locks;
  if (held != lock.legal_hold && (held || releases)) change.lock.legal_hold = held;
  return change;
}

}  // namespace

bool is_copy_of(const Job& job, const ListedObject& object, const node::Inode& file) {
  if (job.with_versions && gateway::version_id_of(file) != object.version) return false;
  if (gateway::is_delete_marker(file) != object.delete_marker) return false;
  const bool named = object.version != gateway::kNullVersion;
  if (!named && file.attributes.modified != object.modified_ns) return false;
  return object.delete_marker ||
         (file.size == object.size && (object.etag.empty() || gateway::etag_of(file) == object.etag));
}

bool KeyImport::is_current(const ListedObject& object) const {
  return &object == &wanted_.back() && object.latest && !object.delete_marker;
}

// Applications may be writing to the cluster already.
Status KeyImport::check_replaceable(const node::Inode& file) const {
  if (job_.options.deletes || file.attributes.modified <= wanted_.back().modified_ns) return Status();
  return Error(Code::failed, "the cluster has a later version than the source, which only --delete replaces");
}

Task<Status> KeyImport::read_present() {
  CO_ASSIGN_OR_RETURN(auto place,
                      co_await gateway::locate_object(cluster_, stored_.paths(), gateway::SymbolicLinks::refuse));
  current_ = std::move(place.file);
  present_.clear();
  if (current_) present_.emplace(gateway::version_id_of(current_->inode), *current_);
  for (gateway::NoncurrentVersions::Reader reader(stored_.noncurrent(), "", kPresentPage); job_.with_versions;) {
    CO_ASSIGN_OR_RETURN(auto version, co_await reader.next());
    if (!version) break;
    present_.emplace(version->label.id(), std::move(version->file));
  }
  co_return Status();
}

// Without a label, the object is stored as a client of S3 would store it.
Task<Status> KeyImport::store(const ListedObject& object, const VersionLabel* label) {
  SourceObject source(job_, object);
  CO_RETURN_IF_ERROR(co_await source.open("GET"));
  node::StoreOptions options = gateway::object_options(cluster_, object.size);
  options.attributes.modified = object.modified_ns;
  options.attributes.xattrs = source.metadata();
  gateway::KeyPaths paths = stored_.paths();
  gateway::ObjectConditions conditions;
  if (label && !is_current(object)) {
    paths.natural.clear();
    paths.escaped = paths.versions + "/" + label->name();
  } else if (current_) {
    conditions.file_version = current_->inode.version;
  } else {
    conditions.none_match = "*";
  }
  gateway::ObjectTarget target(cluster_, std::move(paths), conditions, source.lock());
  if (label) target.use_label(*label);
  gateway::ObjectWriter writer(cluster_, job_.memory, [&source] { return source.labels(); });
  writer.use_target(target);
  const Result<node::Inode> stored = co_await writer.store(target.path(), source, std::move(options));
  if (stored.is(Code::exists)) co_return Code::precondition_failed;
  CO_RETURN_IF_ERROR(stored);
  ++job_.totals.copied;
  job_.totals.bytes += object.size;
  if (!source.is_verified()) ++job_.totals.unverified;
  for (const char* text : source.differences())
    ++job_.totals.differences.try_emplace(text, Totals::Difference{object.key}).first->second.count;
  job_.progress.file(target.path(), object.size);
  co_return Status();
}

Task<Status> KeyImport::revisit(const ListedObject& object, const ObjectFile& file) {
  if (job_.options.refreshes && !object.delete_marker) {
    SourceObject source(job_, object);
    const std::string method = job_.options.verifies ? "GET" : "HEAD";
    CO_RETURN_IF_ERROR(co_await source.open(method));
    if (job_.options.verifies) CO_RETURN_IF_ERROR(co_await compare_content(cluster_, source, file));
    node::AttributeChange change = changed_settings(job_, source, file.inode);
    if (!change.empty()) {
      CO_RETURN_IF_ERROR(co_await gateway::set_unchanged(cluster_, file, std::move(change)));
      // The file has another version now.
      if (current_ && file.path == current_->path && !is_current(object)) co_return Code::precondition_failed;
    }
  }
  ++job_.totals.unchanged;
  co_return Status();
}

Task<Status> KeyImport::update_object() {
  if (wanted_.empty()) {
    if (!current_) co_return Status();
    CO_RETURN_IF_ERROR(co_await stored_.remove_current(job_.versioning, gateway::ObjectConditions()));
    ++job_.totals.removed;
    co_return Status();
  }
  if (current_ && is_copy_of(job_, wanted_.back(), current_->inode))
    co_return co_await revisit(wanted_.back(), *current_);
  if (current_) CO_RETURN_IF_ERROR(check_replaceable(current_->inode));
  co_return co_await store(wanted_.back(), nullptr);
}

// Without --delete, only a null version that the source has replaced.
Task<Status> KeyImport::remove_others() {
  std::map<std::string_view, const ListedObject*> by_id;
  for (const ListedObject& object : wanted_) by_id[object.version] = &object;
  std::vector<std::string> others;
  for (const auto& [id, file] : present_) {
    const auto same = by_id.find(id);
    if (same != by_id.end() && is_copy_of(job_, *same->second, file.inode)) continue;
    CO_RETURN_IF_ERROR(check_replaceable(file.inode));
    if (job_.options.deletes || same != by_id.end()) others.push_back(id);
  }
  for (const std::string& id : others) {
    CO_RETURN_IF_ERROR(co_await stored_.remove_version(id, gateway::ObjectConditions()));
    ++job_.totals.removed;
  }
  co_return others.empty() ? Status() : Status(Code::precondition_failed);
}

// The latest one deletes the object. The others are stored like noncurrent versions.
Task<Status> KeyImport::add_marker(const ListedObject& object, const VersionLabel& label) {
  node::Change change = cluster_.names.change(cluster_.timeout);
  if (&object == &wanted_.back()) {
    change.only_if.absent = !current_;
    if (current_) change.only_if.version = current_->inode.version;
    const node::ObjectDeletion deletion{.label = label, .modified = object.modified_ns};
    co_return co_await node::without_response(stored_.send(deletion, change.only_if, gateway::Versioning::enabled));
  }
  const node::Attributes attributes{.modified = object.modified_ns, .label = label};
  const std::string path = stored_.paths().versions + "/" + label.name();
  CO_RETURN_IF_ERROR(co_await gateway::make_directories_above(cluster_, path));
  co_return co_await node::without_response(cluster_.files.store_small(path, ByteVector(), attributes, change));
}

Task<Status> KeyImport::update_version(const ListedObject& object, const VersionLabel& label) {
  const auto found = present_.find(object.version);
  // The latest marker may be there already, below a file that the source does not have.
  const bool hides_file = object.delete_marker && &object == &wanted_.back() && current_;
  if (found != present_.end() && !hides_file &&
      (!is_current(object) || (current_ && current_->path == found->second.path)))
    co_return co_await revisit(object, found->second);
  if (!object.delete_marker) co_return co_await store(object, &label);
  CO_RETURN_IF_ERROR(co_await add_marker(object, label));
  ++job_.totals.copied;
  co_return Status();
}

Task<Status> KeyImport::update_versions() {
  CO_RETURN_IF_ERROR(co_await remove_others());
  if (wanted_.empty()) co_return Status();
  Status first;
  std::uint64_t sequence = 0;
  for (const ListedObject& object : wanted_) {
    std::optional<VersionLabel> label;
    if (const auto found = present_.find(object.version); found != present_.end())
      label = gateway::label_of(found->second.inode);
    if (!label) {
      CO_ASSIGN_OR_RETURN(label, label_for(object, sequence));
    }
    sequence = label->sequence;
    const Status updated = co_await update_version(object, *label);
    // A version that cannot be read must not hold up the later ones.
    if (!updated.ok() && !updated.is(Code::damaged) && !updated.is(Code::failed) &&
        !updated.is(Code::permission_denied))
      co_return updated;
    if (first.ok()) first = updated;
  }
  co_return first;
}

Task<Status> KeyImport::run(bool is_new) {
  for (gateway::ConflictLoop loop(cluster_.env);; is_new = false) {
    CO_RETURN_IF_ERROR(co_await loop.next());
    if (!is_new) CO_RETURN_IF_ERROR(co_await read_present());
    Task<Status> update = job_.with_versions ? update_versions() : update_object();
    const Status updated = co_await std::move(update);
    if (!updated.is(Code::precondition_failed)) co_return updated;
  }
}

}  // namespace vnetfs::importer
