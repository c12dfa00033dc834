#include "dht/cluster/node_state.h"

#include "base/checked_file.h"
#include "base/limits.h"
#include "base/log.h"
#include "wal/files.h"

namespace vnetfs::dht {

namespace {
// `members` has two copies, with so many zeros between them that they share no sector.
constexpr std::size_t kContactsBytesMax = 8 * kMiB, kContactsApart = 4 * kKiB;
// The format of `identity` stands for the whole data directory: it is raised when stored records change.
constexpr FileFrame kIdentity = {"identity", 0x44495856, 16, FileFrame::Layout::to_end, kStateCopyBytes};  // "VXID"
constexpr FileFrame kContacts = {"members", 0x424d5856, 3, FileFrame::Layout::to_end, 0};                  // "VXMB"

struct StateFields {
  std::string key;
  std::uint64_t boot_epoch = 0;
  ClusterId cluster;
  std::vector<net::ClusterKey> keys;
  net::ClusterSettings settings;
  Member self;
  net::FormatLevel promised_level = 0;
  VORTEX_FIELDS(key, boot_epoch, cluster, keys, settings, self, promised_level, kExtensions)
};

template <class Body>
Result<Body> decode_framed(const FileFrame& frame, ByteView file, const Cipher* cipher) {
  ASSIGN_OR_RETURN(ByteVector bytes, open_frame(frame, file, cipher));
  if (load_le<std::uint16_t>(file.data() + sizeof frame.magic) < frame.format)
    return Error(Code::unsupported_version,
                 "the data directory was written by an older version; save the files with 'vortex backup create' of "
                 "that version, and use 'vortex restore' in a new cluster");
  Decoder decoder(bytes);
  Body body{};
  decoder.get(body);
  if (frame.size != 0) decoder.take(decoder.left());  // padding
  net::wipe(bytes);
  if (!decoder.finished()) return Error(Code::damaged, std::string(frame.name) + ": invalid fields");
  return body;
}

Result<StateFields> decode_copies(ByteView file, const Cipher* cipher) {
  if (file.size() != kStateCopies * kStateCopyBytes) return decode_framed<StateFields>(kIdentity, file, cipher);
  auto fields = decode_framed<StateFields>(kIdentity, file.first(kStateCopyBytes), cipher);
  if (!fields.is(Code::damaged)) return fields;
  return decode_framed<StateFields>(kIdentity, file.subspan(kStateCopyBytes), cipher);
}
}  // namespace

ByteVector encode_state(const NodeState& state, const Cipher* cipher) {
  StateFields fields{state.identity.to_pem(), state.boot_epoch, state.cluster,       state.keys,
                     state.settings,          state.self,       state.promised_level};
  ByteVector body = encode(fields);
  ByteVector copy = add_frame(kIdentity, body, cipher);
  net::wipe(body);
  net::wipe(MutableBytes(reinterpret_cast<std::uint8_t*>(fields.key.data()), fields.key.size()));
  return copy;
}

Result<NodeState> decode_state(ByteView file, const Cipher* cipher) {
  ASSIGN_OR_RETURN(StateFields fields, decode_copies(file, cipher));
  ASSIGN_OR_RETURN(net::Identity identity, net::Identity::from_pem(fields.key));
  NodeState state(std::move(identity));
  state.boot_epoch = fields.boot_epoch;
  state.cluster = fields.cluster;
  state.keys = fields.keys;
  state.settings = fields.settings;
  state.self = fields.self;
  state.promised_level = fields.promised_level;
  return state;
}

ByteVector encode_contacts(const std::vector<Member>& members, const Cipher* cipher) {
  return add_frame(kContacts, encode(members), cipher);
}

Result<std::vector<Member>> decode_contacts(ByteView file, const Cipher* cipher) {
  return decode_framed<std::vector<Member>>(kContacts, file, cipher);
}

Task<Result<NodeState>> NodeStore::open(net::LevelRange levels) {
  CO_RETURN_IF_ERROR(co_await env_.disk().make_directories(directory_));
  auto file = co_await read_copies(env_.disk(), path("identity"), kStateCopies * kStateCopyBytes);
  if (!file.ok() && !file.is(Code::not_found)) co_return std::move(file).error();
  if (!file.ok()) {
    NodeState fresh(net::Identity::generate(env_.random()));
    fresh.boot_epoch = 1;
    CO_RETURN_IF_ERROR(co_await save(fresh));
    CO_RETURN_IF_ERROR(co_await wal::sync_parents(env_.disk(), directory_));
    co_return fresh;
  }
  CO_ASSIGN_OR_RETURN(NodeState state, decode_state(*file, cipher_));
  net::wipe(*file);
  if (!state.cluster.is_zero()) {
    CO_RETURN_IF_ERROR(levels.check(state.stored_level()));
    CO_RETURN_IF_ERROR(levels.check(state.settings.format_level));
  }
  ++state.boot_epoch;
  CO_RETURN_IF_ERROR(co_await save(state));
  co_return state;
}

Task<Status> NodeStore::save(const NodeState& state) {
  co_return co_await overwrite_blocks(env_.disk(), path("identity"), encode_state(state, cipher_), BlockChoice::both);
}

Task<std::vector<Member>> NodeStore::load_contacts() {
  std::vector<Member> members;
  auto file = co_await read_copies(env_.disk(), path("members"), kContactsBytesMax);
  if (!file.ok()) co_return members;
  const std::size_t size = (file->size() - std::min(file->size(), kContactsApart)) / 2;
  auto read = decode_contacts(ByteView(*file).first(size), cipher_);
  if (!read.ok()) read = decode_contacts(ByteView(*file).last(size), cipher_);
  if (read.ok()) co_return std::move(*read);
  env_.log().warn("members", "cannot read the saved member list; it will be fetched from other members",
                  Field("error", read.error()));
  co_return members;
}

Task<Status> NodeStore::save_contacts(const std::vector<Member>& members) {
  const ByteVector copy = encode_contacts(members, cipher_);
  ByteVector file = copy;
  file.resize(copy.size() + kContactsApart);
  file.insert(file.end(), copy.begin(), copy.end());
  co_return co_await replace_file(env_.disk(), path("members"), std::move(file));
}

}  // namespace vnetfs::dht
