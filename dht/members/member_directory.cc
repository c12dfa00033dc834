#include "dht/members/member_directory.h"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "base/check.h"
#include "base/codec.h"
#include "base/hash.h"

namespace vnetfs::dht {

namespace {
constexpr std::uint64_t kMiBBits = 20;
constexpr std::uint64_t kEpochMax = 0xffffffff;
constexpr std::uint64_t kDecidedMax = (std::uint64_t(1) << 55) - 1;
constexpr std::size_t kSlotsMin = 64;
// A slot of the hash table: index + 1, and above it some bits of the id, so that most mismatches are skipped without
// reading the entry.
constexpr std::uint32_t kIndexBits = 16, kIndexMask = (1u << kIndexBits) - 1;
static_assert(kMembersMax <= kIndexMask);
constexpr std::size_t kProbersPerDeadMember = 16;
std::uint32_t tag_of(const NodeId& id) { return static_cast<std::uint32_t>(id.prefix() >> 32) & ~kIndexMask; }

std::optional<std::uint32_t> parse_ipv4(std::string_view text) {
  std::uint32_t value = 0;
  for (int part = 0; part < 4; ++part) {
    if (part > 0) {
      if (text.empty() || text.front() != '.') return std::nullopt;
      text.remove_prefix(1);
    }
    std::uint32_t number = 0;
    std::size_t digits = 0;
    for (; digits < text.size() && digits < 3 && text[digits] >= '0' && text[digits] <= '9'; ++digits)
      number = number * 10 + static_cast<std::uint32_t>(text[digits] - '0');
    // Accept only the canonical form, so that the text is reproduced exactly.
    if (digits == 0 || number > 255 || (digits > 1 && text.front() == '0')) return std::nullopt;
    text.remove_prefix(digits);
    value = value << 8 | number;
  }
  return text.empty() ? std::optional(value) : std::nullopt;
}

std::string ipv4_text(std::uint32_t value) {
  char text[16];
  char* end = text;
  for (int shift = 24; shift >= 0; shift -= 8) {
    end = std::to_chars(end, std::end(text), value >> shift & 255).ptr;
    if (shift > 0) *end++ = '.';
  }
  return std::string(text, end);
}

std::uint32_t to_mib(std::uint64_t bytes) {
  std::uint64_t mib = std::max<std::uint64_t>(bytes >> kMiBBits, bytes > 0 ? 1 : 0);
  return static_cast<std::uint32_t>(std::min<std::uint64_t>(mib, 0xffffffff));
}

Status check_member(const Member& member) {
  if (member.id.is_zero()) return Error(Code::invalid_argument, "member without id");
  if (member.boot_epoch > kEpochMax) return Error(Code::invalid_argument, "boot epoch out of range");
  if (member.decision_version > kDecidedMax) return Error(Code::invalid_argument, "decision version out of range");
  if (!member.location.valid()) return Error(Code::invalid_argument, "location name too long");
  if (member.address.host.size() > kHostNameMax) return Error(Code::invalid_argument, "host name too long");
  return Status();
}
}  // namespace

struct MemberDirectory::Entry {
  NodeId id;
  std::uint32_t boot_epoch = 0;
  std::uint32_t incarnation = 0;
  std::uint32_t host = 0;  // an IPv4 address, or a number in hosts_
  std::uint16_t port = 0;
  std::uint16_t location = 0;
  std::uint32_t changed = 0;  // position of the latest change
  std::uint32_t capacity_mib = 0;
  std::uint64_t decision_version : 55 = 0;
  std::uint64_t health : 2 = 0;
  std::uint64_t state : 3 = 0;
  std::uint64_t named : 1 = 1;  // host is a number in hosts_
  std::uint64_t lost : 1 = 0;
  std::uint64_t unreachable : 1 = 0;
  std::uint64_t maintenance : 1 = 0;
  // As gossiped, and in this node's view.
  Health gossiped_health() const { return static_cast<Health>(health); }
  Health observed_health() const { return unreachable ? Health::dead : gossiped_health(); }
  void set_health(Health value) { health = static_cast<unsigned>(value) & 3; }
  MembershipState state_now() const { return static_cast<MembershipState>(state); }
  bool states_the_same(const Member& member) const;
  std::uint32_t digest(const InternPool<std::string>& hosts, const InternPool<NodeLocation>& locations) const;
};

MemberDirectory::MemberDirectory() : slots_(kSlotsMin, 0), log_(kLogMax, 0) { static_assert(sizeof(Entry) == 64); }

MemberDirectory::~MemberDirectory() = default;

MemberDirectory::Entry& MemberDirectory::entry(std::size_t index) const {
  return blocks_[index / kBlock][index % kBlock];
}

std::optional<std::size_t> MemberDirectory::index_of(const NodeId& id) const {
  std::size_t mask = slots_.size() - 1;
  const std::uint32_t tag = tag_of(id);
  for (std::size_t slot = id.prefix() & mask; slots_[slot] != 0; slot = (slot + 1) & mask) {
    if ((slots_[slot] & ~kIndexMask) != tag) continue;
    std::size_t index = (slots_[slot] & kIndexMask) - 1;
    if (entry(index).id == id) return index;
  }
  return std::nullopt;
}

void MemberDirectory::insert_slot(std::size_t index) {
  std::size_t mask = slots_.size() - 1;
  const NodeId& id = entry(index).id;
  std::size_t slot = id.prefix() & mask;
  while (slots_[slot] != 0) slot = (slot + 1) & mask;
  slots_[slot] = tag_of(id) | static_cast<std::uint32_t>(index + 1);
}

std::size_t MemberDirectory::add(const NodeId& id) {
  if ((size_ + 1) * 4 > slots_.size() * 3) {
    slots_.assign(slots_.size() * 2, 0);
    for (std::size_t index = 0; index < size_; ++index) insert_slot(index);
  }
  if (size_ == blocks_.size() * kBlock) blocks_.push_back(std::make_unique<Entry[]>(kBlock));
  std::size_t index = size_++;
  entry(index).id = id;
  insert_slot(index);
  return index;
}

Address MemberDirectory::address_of(const Entry& entry) const {
  return Address{entry.named ? hosts_.at(entry.host) : ipv4_text(entry.host), entry.port};
}

// Without building a string: most received entries are already known.
bool MemberDirectory::same_address(const Entry& entry, const Address& address) const {
  if (entry.port != address.port) return false;
  if (entry.named) return hosts_.at(entry.host) == address.host;
  return parse_ipv4(address.host) == entry.host;
}

Status MemberDirectory::set_address(Entry& entry, const Address& address) {
  auto ipv4 = parse_ipv4(address.host);
  auto number = ipv4 ? ipv4 : hosts_.intern(address.host);
  if (!number) return Error(Code::busy, "too many different host names");
  entry.host = *number;
  entry.named = ipv4 ? 0 : 1;
  entry.port = address.port;
  return Status();
}

Status MemberDirectory::set_location(Entry& entry, const NodeLocation& location) {
  auto number = locations_.intern(location);
  if (!number) return Error(Code::busy, "too many different locations");
  entry.location = static_cast<std::uint16_t>(*number);
  return Status();
}

void MemberDirectory::forget_unused_names() {
  InternPool<std::string> hosts(kMembersMax);
  InternPool<NodeLocation> locations(kMembersMax);
  for (std::size_t index = 0; index < size_; ++index) {
    Entry& it = entry(index);
    if (it.named) it.host = *hosts.intern(hosts_.at(it.host));
    it.location = static_cast<std::uint16_t>(*locations.intern(locations_.at(it.location)));
  }
  hosts_ = std::move(hosts);
  locations_ = std::move(locations);
}

Member MemberDirectory::expand(const Entry& it) const {
  return Member{.id = it.id,
                .address = address_of(it),
                .boot_epoch = it.boot_epoch,
                .incarnation = it.incarnation,
                .health = it.gossiped_health(),
                .decision_version = it.decision_version,
                .state = it.state_now(),
                .capacity = std::uint64_t(it.capacity_mib) << kMiBBits,
                .location = locations_.at(it.location),
                .maintenance = it.maintenance != 0};
}

Member MemberDirectory::expand_as_observed(const Entry& it) const {
  Member member = expand(it);
  member.health = it.observed_health();
  return member;
}

std::uint32_t MemberDirectory::Entry::digest(const InternPool<std::string>& hosts,
                                             const InternPool<NodeLocation>& locations) const {
  std::array<std::uint64_t, 6> words;
  words[0] = id.prefix();
  words[1] = std::uint64_t(boot_epoch) << 32 | incarnation;
  words[2] = std::uint64_t(port) << 8 | health;
  words[3] = std::uint64_t(state) << 56 | std::uint64_t(maintenance) << 55 | decision_version;
  words[4] = named ? xxh3(as_bytes(hosts.at(host))) : host;
  words[5] = capacity_mib;
  if (location != 0) words[5] ^= xxh3(encode(locations.at(location)));
  std::uint64_t sum = xxh3(ByteView(reinterpret_cast<const std::uint8_t*>(words.data()), sizeof words));
  return static_cast<std::uint32_t>(sum);
}

void MemberDirectory::subtract_from_totals(const Entry& it) {
  bool here = is_member(it.state_now());
  if (here) --member_count_;
  if (here && it.observed_health() != Health::dead) --alive_;
  std::uint32_t digest = it.digest(hosts_, locations_);
  digest_ -= digest;
  digests_[bucket_of(it.id)] -= digest;
}

void MemberDirectory::add_to_totals(const Entry& it) {
  bool here = is_member(it.state_now());
  if (here) ++member_count_;
  if (here && it.observed_health() != Health::dead) ++alive_;
  std::uint32_t digest = it.digest(hosts_, locations_);
  digest_ += digest;
  digests_[bucket_of(it.id)] += digest;
}

Status MemberDirectory::merge_health(Entry& it, const Member& member, MemberChange& change) {
  HealthVersion known{it.boot_epoch, it.incarnation}, heard = health_version_of(member);
  if (heard < known) return Status();
  if (heard == known) {
    Address address = address_of(it);
    if (member.health > it.gossiped_health()) {
      change.health = true;
      it.set_health(member.health);
    }
    // The member stated two addresses in one incarnation. Any order will do if it is the same on all nodes.
    if (member.address > address) {
      RETURN_IF_ERROR(set_address(it, member.address));
      change.address = true;
    }
    return Status();
  }
  change.address = !same_address(it, member.address);
  if (change.address) RETURN_IF_ERROR(set_address(it, member.address));
  change.new_incarnation = true;
  change.restarted = member.boot_epoch != it.boot_epoch;
  change.health = member.health != it.gossiped_health();
  it.boot_epoch = static_cast<std::uint32_t>(member.boot_epoch);
  it.incarnation = member.incarnation;
  it.set_health(member.health);
  return Status();
}

Status MemberDirectory::merge_decision(Entry& it, const Member& member, MemberChange& change) {
  std::uint32_t capacity = to_mib(member.capacity);
  const NodeLocation& location = locations_.at(it.location);
  auto known =
      std::tuple(std::uint64_t(it.decision_version), it.state_now(), it.capacity_mib, location, it.maintenance != 0);
  auto heard = std::tuple(member.decision_version, member.state, capacity, member.location, member.maintenance);
  if (heard <= known) return Status();
  RETURN_IF_ERROR(set_location(it, member.location));
  change.maintenance = member.maintenance != (it.maintenance != 0);
  it.decision_version = member.decision_version & kDecidedMax;
  it.state = static_cast<unsigned>(member.state) & 7;
  it.maintenance = member.maintenance;
  it.capacity_mib = capacity;
  change.decision = true;
  return Status();
}

// Is everything in the statement known or superseded?
bool MemberDirectory::nothing_new(const Entry& it, const Member& member) const {
  HealthVersion known{it.boot_epoch, it.incarnation}, heard = health_version_of(member);
  if (heard > known || member.decision_version > it.decision_version) return false;
  if (heard == known && (member.health > it.gossiped_health() || !same_address(it, member.address))) return false;
  if (member.decision_version < it.decision_version) return true;
  return member.state == it.state_now() && to_mib(member.capacity) == it.capacity_mib &&
         member.location == locations_.at(it.location) && member.maintenance == (it.maintenance != 0);
}

bool MemberDirectory::Entry::states_the_same(const Member& member) const {
  return HealthVersion{boot_epoch, incarnation} == health_version_of(member) && gossiped_health() == member.health &&
         decision_version == member.decision_version && state_now() == member.state;
}

Status MemberDirectory::fill(Entry& it, const Member& member) {
  RETURN_IF_ERROR(set_address(it, member.address));
  RETURN_IF_ERROR(set_location(it, member.location));
  it.boot_epoch = static_cast<std::uint32_t>(member.boot_epoch);
  it.incarnation = member.incarnation;
  it.set_health(member.health);
  it.decision_version = member.decision_version & kDecidedMax;
  it.state = static_cast<unsigned>(member.state) & 7;
  it.maintenance = member.maintenance;
  it.capacity_mib = to_mib(member.capacity);
  return Status();
}

Result<MemberChange> MemberDirectory::merge(const Member& member) {
  RETURN_IF_ERROR(check_member(member));
  if (hosts_.full() || locations_.full()) forget_unused_names();
  MemberChange change;
  auto index = index_of(member.id);
  Status merged;
  if (index) {
    Entry& it = entry(*index);
    if (nothing_new(it, member)) {
      change.exact = it.states_the_same(member);
      return change;
    }
    subtract_from_totals(it);
    const bool dead = it.observed_health() == Health::dead;
    merged = merge_health(it, member, change);
    if (merged.ok()) merged = merge_decision(it, member, change);
    if (change.new_incarnation || it.gossiped_health() == Health::dead) {
      change.health = change.health || (it.unreachable && it.gossiped_health() != Health::dead);
      it.unreachable = 0;
    }
    change.returned = dead && it.observed_health() != Health::dead;
    add_to_totals(it);
    if ((it.observed_health() != Health::dead || it.maintenance) && it.lost) set_lost(member.id, false);
  } else {
    if (size_ >= kMembersMax) return Error(Code::busy, "the member directory is full");
    Entry fresh;
    RETURN_IF_ERROR(fill(fresh, member));
    index = add(member.id);
    fresh.id = member.id;
    entry(*index) = fresh;
    add_to_totals(fresh);
    change.added = true;
  }
  change.exact = entry(*index).states_the_same(member);
  if (change.any()) {
    ++changes_;
    entry(*index).changed = position();
    log_[position() % kLogMax] = static_cast<std::uint32_t>(*index);
    if (change.added || change.decision) ++placement_changes_;
    notify(*index, change);
  }
  if (!merged.ok()) return std::move(merged).error();
  return change;
}

Status MemberDirectory::merge_all(const std::vector<Member>& members) {
  for (const Member& member : members) RETURN_IF_ERROR(merge(member));
  return Status();
}

void MemberDirectory::notify(std::size_t index, const MemberChange& change) {
  ++view_changes_;
  if (observers_.empty()) return;
  Member now = expand_as_observed(entry(index));
  for (auto& [number, observer] : observers_) observer(now, change);
}

void MemberDirectory::set_impairment(const NodeId& id, std::optional<net::Impairment> cause) {
  const bool changed = cause ? impaired_.insert_or_assign(id, *cause).second : impaired_.erase(id) > 0;
  if (changed) ++view_changes_;
}

std::optional<net::Impairment> MemberDirectory::impairment(const NodeId& id) const {
  const auto found = impaired_.find(id);
  return found == impaired_.end() ? std::nullopt : std::optional(found->second);
}

std::optional<Member> MemberDirectory::find(const NodeId& id) const {
  auto index = index_of(id);
  if (!index) return std::nullopt;
  return expand(entry(*index));
}

HealthVersion MemberDirectory::health_version(const NodeId& id) const {
  auto index = index_of(id);
  return index ? HealthVersion{entry(*index).boot_epoch, entry(*index).incarnation} : HealthVersion();
}

const NodeLocation& MemberDirectory::location(const NodeId& id) const {
  auto index = index_of(id);
  return locations_.at(index ? entry(*index).location : 0);
}

std::string MemberDirectory::name(const NodeId& id) const {
  const NodeLocation& own = location(id);
  for (std::size_t index = 0; index < size_ && !own.machine.empty(); ++index) {
    const NodeLocation& other = locations_.at(entry(index).location);
    if (other.machine == own.machine && other.disk == own.disk && id_at(index) != id && is_member(state_at(index)))
      return qualified_node_name(id, own);
  }
  return node_name(id, own);
}

Health MemberDirectory::health(const NodeId& id) const {
  auto index = index_of(id);
  return index ? entry(*index).observed_health() : Health::dead;
}

MembershipState MemberDirectory::membership_state(const NodeId& id) const {
  auto index = index_of(id);
  return index ? entry(*index).state_now() : MembershipState::left;
}

bool MemberDirectory::in_maintenance(const NodeId& id) const {
  auto index = index_of(id);
  return index && entry(*index).maintenance != 0;
}

Member MemberDirectory::at(std::size_t index) const { return expand(entry(index)); }
const NodeId& MemberDirectory::id_at(std::size_t index) const { return entry(index).id; }
Health MemberDirectory::health_at(std::size_t index) const { return entry(index).observed_health(); }
MembershipState MemberDirectory::state_at(std::size_t index) const { return entry(index).state_now(); }

bool MemberDirectory::address_is(std::size_t index, const Address& address) const {
  return same_address(entry(index), address);
}

void MemberDirectory::for_each(const std::function<void(const Member&)>& visit) const {
  for (std::size_t index = 0; index < size_; ++index) visit(expand_as_observed(entry(index)));
}

std::vector<Member> MemberDirectory::all() const {
  std::vector<Member> members;
  members.reserve(size_);
  for (std::size_t index = 0; index < size_; ++index) members.push_back(expand_as_observed(entry(index)));
  std::sort(members.begin(), members.end(), [](const Member& a, const Member& b) { return a.id < b.id; });
  return members;
}

void MemberDirectory::set_unreachable(const NodeId& id, bool unreachable) {
  auto index = index_of(id);
  if (!index || entry(*index).unreachable == (unreachable ? 1u : 0u)) return;
  Entry& it = entry(*index);
  if (it.gossiped_health() == Health::dead) return;
  subtract_from_totals(it);
  it.unreachable = unreachable ? 1 : 0;
  add_to_totals(it);
  if (!unreachable) set_lost(id, false);
  notify(*index, {.health = true});
}

bool MemberDirectory::unreachable(const NodeId& id) const {
  auto index = index_of(id);
  return index && entry(*index).unreachable != 0;
}

void MemberDirectory::set_lost(const NodeId& id, bool lost) {
  auto index = index_of(id);
  if (!index || entry(*index).lost == (lost ? 1u : 0u)) return;
  entry(*index).lost = lost ? 1 : 0;
  ++placement_changes_;
}

bool MemberDirectory::lost(const NodeId& id) const {
  auto index = index_of(id);
  return index && entry(*index).lost != 0;
}

std::uint64_t MemberDirectory::observe(Observer observer) {
  std::uint64_t number = next_observer_++;
  observers_.emplace(number, std::move(observer));
  return number;
}

std::uint32_t MemberDirectory::oldest_position() const {
  return changes_ <= kLogMax ? 0 : static_cast<std::uint32_t>(changes_ - kLogMax);
}

void MemberDirectory::changed_since(std::uint32_t position_before,
                                    const std::function<bool(std::size_t, std::uint32_t)>& visit) const {
  // Positions wrap around; differences do not.
  std::uint32_t behind = std::min<std::uint32_t>(position() - position_before, position() - oldest_position());
  for (; behind > 0; --behind) {
    std::uint32_t at = position() - behind + 1;
    std::size_t index = log_[at % kLogMax];
    if (entry(index).changed == at && !visit(index, at)) return;
  }
}

std::uint32_t MemberDirectory::last_change(const NodeId& id) const {
  auto index = index_of(id);
  return index ? entry(*index).changed : 0;
}

std::size_t MemberDirectory::memory() const {
  return sizeof *this + blocks_.size() * (sizeof(void*) + kBlock * sizeof(Entry)) +
         slots_.capacity() * sizeof(std::uint32_t) + log_.capacity() * sizeof(std::uint32_t);
}

std::vector<Member> sample_alive(const MemberDirectory& directory, const NodeId& self, std::size_t count,
                                 Random& random) {
  std::vector<std::size_t> indices;
  auto good = [&](std::size_t index) {
    return directory.lives_at(index) && directory.id_at(index) != self && !std::ranges::contains(indices, index);
  };
  // If most entries qualify, random picks find them; if few do, scan all from a random start.
  std::size_t size = directory.size();
  for (std::size_t tries = 0; tries < 4 * count && indices.size() < count && size > 0; ++tries) {
    std::size_t index = random.below(size);
    if (good(index)) indices.push_back(index);
  }
  std::size_t from = size > 0 ? random.below(size) : 0;
  for (std::size_t i = 0; i < size && indices.size() < count; ++i)
    if (good((from + i) % size)) indices.push_back((from + i) % size);
  std::vector<Member> members;
  for (std::size_t index : indices) members.push_back(directory.at(index));
  return members;
}

std::optional<Member> sample_dead(const MemberDirectory& directory, const NodeId& self, Random& random) {
  const std::size_t dead = directory.member_count() - directory.alive();
  if (dead == 0 || random.below(std::max<std::size_t>(directory.alive(), 1)) >= kProbersPerDeadMember * dead)
    return std::nullopt;
  std::size_t before = random.below(dead);
  for (std::size_t index = 0; index < directory.size(); ++index) {
    if (directory.health_at(index) != Health::dead || !is_member(directory.state_at(index))) continue;
    if (directory.id_at(index) != self && before == 0) return directory.at(index);
    before -= before > 0;
  }
  return std::nullopt;
}

}  // namespace vnetfs::dht
