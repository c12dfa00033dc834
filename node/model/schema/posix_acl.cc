#include "node/model/schema/posix_acl.h"

#include "base/codec.h"
#include "base/endian.h"

namespace vnetfs::node {

namespace {

constexpr std::uint32_t kAclVersion = 2;
constexpr std::size_t kAclHeaderBytes = 4, kAclEntryBytes = 8;
// The entries of an ACL are in the order of these tags.
constexpr unsigned kOwnerTag = 0x01, kNamedUserTag = 0x02, kGroupTag = 0x04, kNamedGroupTag = 0x08, kMaskTag = 0x10,
                   kOthersTag = 0x20;
constexpr unsigned kNamedTags = kNamedUserTag | kNamedGroupTag, kRequiredTags = kOwnerTag | kGroupTag | kOthersTag;

}  // namespace

Result<PosixAcl> PosixAcl::parse(ByteView bytes) {
  const Error invalid(Code::invalid_argument, "not a valid access control list");
  if (bytes.size() % kAclEntryBytes != kAclHeaderBytes || load_le<std::uint32_t>(bytes.data()) != kAclVersion)
    return invalid;
  PosixAcl acl;
  unsigned seen = 0, last = 0;
  for (std::size_t at = kAclHeaderBytes; at < bytes.size(); at += kAclEntryBytes) {
    AclEntry& entry = acl.entries_.emplace_back();
    entry.tag = load_le<std::uint16_t>(&bytes[at]);
    entry.permissions = load_le<std::uint16_t>(&bytes[at + 2]);
    entry.id = load_le<std::uint32_t>(&bytes[at + 4]);
    const unsigned tag = entry.tag;
    const bool known = tag != 0 && tag <= kOthersTag && (tag & (tag - 1)) == 0;
    const bool in_order = tag > last || (tag == last && (tag & kNamedTags) != 0);
    if (!known || !in_order || entry.permissions > 7) return invalid;
    seen |= last = tag;
  }
  if ((seen & kRequiredTags) != kRequiredTags || ((seen & kNamedTags) != 0 && (seen & kMaskTag) == 0)) return invalid;
  return acl;
}

ByteVector PosixAcl::encode() const {
  ByteVector bytes;
  Encoder encoder(bytes);
  encoder(kAclVersion);
  for (const AclEntry& entry : entries_) encoder(entry.tag, entry.permissions, entry.id);
  return bytes;
}

std::uint32_t PosixAcl::permission_bits() const {
  return static_cast<std::uint32_t>(entries_.front().permissions << 6 | entries_[group_class()].permissions << 3 |
                                    entries_.back().permissions);
}

void PosixAcl::set_permission_bits(std::uint32_t mode) {
  entries_.front().permissions = (mode >> 6) & 7;
  entries_[group_class()].permissions = (mode >> 3) & 7;
  entries_.back().permissions = mode & 7;
}

}  // namespace vnetfs::node
