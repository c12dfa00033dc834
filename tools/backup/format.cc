#include "tools/backup/format.h"

#include <algorithm>

#include "base/aead.h"
#include "base/checked_file.h"
#include "base/hash.h"
#include "chunker/compress.h"
#include "chunker/salt.h"
#include "node/model/schema/patches.h"
#include "node/model/schema/path.h"
#include "node/model/schema/xattrs.h"

namespace vnetfs::backup {

namespace {

constexpr FileFrame kSettingsFrame{"format", 0x46425856, 2, FileFrame::Layout::to_end, 0};  // "VXBF"
constexpr FileFrame kObjectFrame{"object", 0x4f425856, 1, FileFrame::Layout::to_end, 0};    // "VXBO"
constexpr std::string_view kNameLabel = "vortex backup name 1", kObjectLabel = "vortex backup object 1";
constexpr std::uint8_t kQuotaPolicy = 0, kSettingsPolicy = 1, kAdministration = 2;

// Earlier backups have this record before the other settings of its directory.
struct SeparateQuota {
  static constexpr std::uint8_t kFormat = 1;
  node::TreeUsage limit;
  VORTEX_FIELDS(limit, kExtensions)
};

struct ObjectHead {
  ObjectKind kind = ObjectKind::chunk;
  bool compressed = false;
  std::uint32_t size = 0;
  VORTEX_FIELDS(kind, compressed, size)
};

Error invalid(const char* what) { return Error(Code::damaged, what); }

void append_packed(ObjectKind kind, ByteView content, std::uint64_t id_salt, ByteVector& out) {
  ByteVector packed;
  const bool pays = content.size() <= kChunkSizeMax && chunker::packed_max(content.size()) > 0;
  if (pays && chunker::may_shrink(content)) {
    packed.resize(chunker::packed_max(content.size()));
    packed.resize(chunker::compress(chunker::Compression::lz4, content, packed));
  }
  Encoder encoder(out);
  encoder.put(ObjectHead{id_salt != 0 ? ObjectKind::salted_chunk : kind, !packed.empty(),
                         static_cast<std::uint32_t>(content.size())});
  if (id_salt != 0) encoder.put(id_salt);
  encoder.put_raw(packed.empty() ? content : ByteView(packed));
}

Result<Object> unpacked(ByteView body) {
  Decoder decoder(body);
  ObjectHead head;
  decoder.get(head);
  std::uint64_t id_salt = 0;
  if (head.kind == ObjectKind::salted_chunk) {
    decoder.get(id_salt);
    head.kind = ObjectKind::chunk;
  }
  const bool large = head.kind == ObjectKind::summary && !head.compressed;
  if (!decoder.ok() || head.size == 0 || head.size > (large ? kSummaryBytesMax : kObjectBytesMax))
    return invalid("invalid header");
  const ByteView rest = decoder.take(decoder.left());
  if (!head.compressed && rest.size() != head.size) return invalid("wrong size");
  Object object{head.kind, head.compressed ? ByteVector(head.size) : to_vector(rest), id_salt};
  if (head.compressed) RETURN_IF_ERROR(chunker::decompress(rest, object.content));
  return object;
}

// Backups stay readable, so their inodes have a layout of their own.
struct SavedPolicy : node::FilePolicy {
  std::uint8_t reserved = 0;
  VORTEX_FIELDS(chunks.cut, chunks.compression, reserved, chunks.code, replicas, replicas_min, inline_max)
};
struct SavedInode : node::Inode {
  static constexpr std::uint8_t kFormat = 3;
  std::optional<SavedPolicy> saved_policy;
  node::ClassPolicy classes;
  VORTEX_FIELDS(id, type, version, links, attributes.mode, attributes.uid, attributes.gid, attributes.accessed,
                attributes.modified, attributes.changed, attributes.born, attributes.xattrs, size, etag, target,
                manifest, uploads, saved_policy, device, patched, kExtensions, lock, locking, classes.transitions,
                attributes.object, attributes.label, settings)
};

bool valid_extent(const Extent& extent) {
  if (extent.length == 0 || extent.length > chunker::kFileSizeMax) return false;
  return extent.chunk.is_zero() || extent.offset + extent.length <= kChunkSizeMax;
}

Status check_entry(const Entry& entry) {
  const node::Inode& inode = entry.inode;
  if (entry.depth == 0 ? !entry.name.empty() : !node::check_name(entry.name).ok()) return invalid("invalid name");
  if (inode.size > chunker::kFileSizeMax || (entry.small() && inode.size > kInlineMax)) return invalid("invalid size");
  if (!std::ranges::all_of(entry.extents, valid_extent)) return invalid("invalid extent");
  if (!node::check_xattrs(inode.attributes.xattrs).ok()) return invalid("too many extended attributes");
  if (!entry.patches.empty() && !node::Patches::decode(entry.patches).ok()) return invalid("invalid patches");
  return Status();
}

}  // namespace

ObjectKey key_of_content(ObjectKind kind, ByteView content) {
  if (kind == ObjectKind::small_file) return key_of_small_file(chunker::etag_of_inline(content));
  return {kind, kind == ObjectKind::chunk ? content_hash(content) : sha256(content)};
}

ObjectKey key_of_small_file(const chunker::Etag& etag) {
  ObjectKey key{ObjectKind::small_file, Id()};
  std::ranges::copy(etag, key.hash.bytes.begin());
  return key;
}

ByteVector encode_settings(const Settings& settings) { return add_frame(kSettingsFrame, encode(settings)); }

Result<Settings> decode_settings(ByteView file) {
  ASSIGN_OR_RETURN(ByteView body, remove_frame(kSettingsFrame, file));
  auto settings = decode<Settings>(body);
  if (!settings.ok()) return invalid("format: invalid fields");
  return settings;
}

Id ObjectCodec::name_of(const ObjectKey& key) const {
  ByteVector text;
  Encoder encoder(text);
  encoder(key.kind, key.hash);
  if (!key_) return sha256(text);
  Id name;
  std::ranges::copy(key_->derive(kNameLabel, text).bytes(), name.bytes.begin());
  return name;
}

ByteVector ObjectCodec::encode(const Id& name, ObjectKind kind, ByteView content, const Id& salt,
                               std::uint64_t id_salt) const {
  ByteVector body;
  body.reserve(content.size() + kFileOverheadMax);
  if (key_) Encoder(body).put(salt);
  append_packed(kind, content, id_salt, body);
  if (key_) {
    body.resize(body.size() + kTagSize);
    const MutableBytes text = MutableBytes(body).subspan(Id::kSize, body.size() - Id::kSize - kTagSize);
    aead_seal(key_->derive(kObjectLabel, salt.bytes), Nonce(), name.bytes, text, text,
              MutableBytes(body).last(kTagSize));
  }
  return add_frame(kObjectFrame, body);
}

Result<Object> ObjectCodec::decode(const Id& name, ByteView file) const {
  ASSIGN_OR_RETURN(ByteView body, remove_frame(kObjectFrame, file));
  ByteVector opened;
  if (key_) {
    if (body.size() <= Id::kSize + kTagSize) return invalid("too short");
    opened.resize(body.size() - Id::kSize - kTagSize);
    if (!aead_open(key_->derive(kObjectLabel, body.first(Id::kSize)), Nonce(), name.bytes,
                   body.subspan(Id::kSize, opened.size()), body.last(kTagSize), opened))
      return invalid("it was not encrypted with this key and under this name");
    body = opened;
  }
  ASSIGN_OR_RETURN(Object object, unpacked(body));
  if (object.kind == ObjectKind::summary) {
    ASSIGN_OR_RETURN(const Summary summary, decode_summary(object.content));
    if (summary_name(summary.number) == name) return object;
  } else {
    auto has_name = [&](const Id& hash) {
      return name_of({object.kind, chunker::salted(hash, object.id_salt)}) == name;
    };
    if (has_name(key_of_content(object.kind, object.content).hash)) return object;
    // Format 1 names chunks by their SHA-256.
    if (object.kind == ObjectKind::chunk && has_name(sha256(object.content))) return object;
  }
  return invalid("its content does not match its name");
}

Result<std::vector<Extent>> decode_extents(ByteView bytes) {
  auto extents = decode<std::vector<Extent>>(bytes);
  if (!extents.ok() || extents->empty() || !std::ranges::all_of(*extents, valid_extent))
    return invalid("invalid list of extents");
  return extents;
}

node::Inode portable(node::Inode inode) {
  if (inode.type == node::FileType::directory) inode.links = 1;
  if (inode.links <= 1) inode.id = Id();
  if (!inode.small()) inode.etag = chunker::Etag();
  inode.version = 0;
  if (inode.settings) inode.settings = inode.settings->without_indexed();
  inode.attributes.changed = inode.attributes.born = 0;
  inode.manifest.reset();
  inode.uploads.clear();
  inode.patched = inode.stored_whole = inode.borrowed = false;
  if (inode.lock) inode.lock = node::ObjectLock{inode.lock->retention, inode.lock->legal_hold};
  return inode;
}

void append_entry(const Entry& entry, ByteVector& page) {
  SavedInode saved{entry.inode};
  if (saved.policy) saved.saved_policy = SavedPolicy{*saved.policy};
  if (saved.policy) saved.classes = saved.policy->classes;
  Encoder encoder(page);
  encoder(entry.depth, entry.name, node::encode_record(saved), entry.extent_lists, entry.extents, entry.patches);
}

Result<Entry> take_entry(Decoder& page) {
  Entry entry;
  ByteVector inode;
  page(entry.depth, entry.name, inode, entry.extent_lists, entry.extents, entry.patches);
  if (!page.ok()) return invalid("truncated entry");
  ASSIGN_OR_RETURN(SavedInode saved, node::decode_record<SavedInode>(inode));
  saved.policy = saved.saved_policy;
  if (saved.policy) saved.policy->classes = saved.classes;
  entry.inode = std::move(saved);
  RETURN_IF_ERROR(check_entry(entry));
  return entry;
}

Result<std::string> EntryOrder::add(const Entry& entry) {
  const bool directory = entry.inode.type == node::FileType::directory;
  if (begun_ == (entry.depth == 0) || (!begun_ && !directory)) return invalid("the tree has no single top directory");
  if (entry.depth > names_.size() + (directory_ ? 1 : 0)) return invalid("an entry is not in a directory");
  if (entry.depth > 0 && entry.depth <= names_.size() && entry.name <= names_[entry.depth - 1])
    return invalid("entries are out of order");
  names_.resize(entry.depth);
  if (entry.depth > 0) names_.back() = entry.name;
  begun_ = true;
  directory_ = directory;
  std::string path;
  for (const std::string& name : names_) path.append("/").append(name);
  return path;
}

Id summary_name(std::uint32_t number) {
  Id name;
  store_le(name.bytes.data(), number);
  return name;
}

ByteVector encode_summary(const Summary& summary) {
  ByteVector content = encode(summary);
  Encoder encoder(content);
  for (const auto& [path, settings] : summary.policies) encoder(path, kSettingsPolicy, node::encode_record(settings));
  const ByteVector administration = encode(summary.administration);
  if (administration != encode(SavedAdministration())) encoder(std::string(), kAdministration, administration);
  return content;
}

Result<Summary> decode_summary(ByteView content) {
  Summary summary;
  Decoder decoder(content);
  decoder.get(summary);
  if (!decoder.ok() || summary.pages.empty() || !node::Path::parse(summary.path).ok())
    return invalid("invalid summary");
  while (decoder.left() > 0) {
    std::string path;
    std::uint8_t kind = 0;
    ByteVector record;
    decoder(path, kind, record);
    if (!decoder.ok()) return invalid("invalid policies");
    if (kind > kAdministration) return Error(Code::unsupported_version, "a policy is newer than this program");
    if (kind == kAdministration) {
      Decoder fields(record);
      fields.get(summary.administration);
      if (!fields.finish_extensible().ok()) return invalid("invalid accounts");
    } else if (kind == kQuotaPolicy) {
      ASSIGN_OR_RETURN(const auto quota, node::decode_record<SeparateQuota>(record));
      summary.policies[path] = node::SettingsChange::of_quota(quota.limit.bytes, quota.limit.files).values;
    } else {
      const node::DirectorySettings earlier = summary.policies[path];
      ASSIGN_OR_RETURN(summary.policies[path], node::decode_record<node::DirectorySettings>(record));
      if (earlier.quota_bytes) summary.policies[path].quota_bytes = earlier.quota_bytes;
      if (earlier.quota_files) summary.policies[path].quota_files = earlier.quota_files;
    }
  }
  return summary;
}

}  // namespace vnetfs::backup
