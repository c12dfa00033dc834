#include "dht/groups/log_space.h"

namespace vnetfs::dht::groups {

namespace {
// If more than this fraction of the log is in use, the groups that need its oldest segments are checkpointed.
constexpr std::size_t kLogShareMax = 2;
constexpr std::size_t kOwnersAtOnce = 64;
// In quiet periods, and on a nearly full disk, the log is truncated to one segment if that frees more space than must
// be written: a fraction of the states, most of which would be written soon anyway, and some records of each group.
constexpr std::size_t kStateShare = 4;
constexpr std::size_t kBytesPerGroup = 16 * kKiB;
// In busy periods the log is truncated at this size, which limits the time that a start takes; or at this fraction of
// its limit. Reusing segments saves the cost of creating them.
constexpr std::size_t kBusyBytes = 128 * kMiB, kBusyShare = 4;
}  // namespace

bool LogSpace::worth_truncating(std::size_t state_bytes) const {
  const std::size_t costs = state_bytes / kStateShare + replicas_.all().size() * kBytesPerGroup;
  const std::size_t segments = context_.log->live_segments() - 1;
  const std::size_t gain = segments * context_.options.wal.segment_bytes;
  const bool eager = context_.activity.quiet() || context_.short_of_disk;
  return eager ? gain > costs : gain >= kBusyBytes || segments * kBusyShare >= context_.options.wal.live_segments_max;
}

void LogSpace::release(std::size_t state_bytes) {
  const bool long_log = context_.log->live_segments() * kLogShareMax >= context_.options.wal.live_segments_max;
  const bool needed = long_log || context_.log->out_of_segments();
  const bool moving = (needed || worth_truncating(state_bytes)) && checkpoint_oldest(needed);
  if ((context_.activity.quiet() || context_.disk_nearly_full()) && !moving) context_.log->release_spares();
}

// As long as one segment is in use, releasing later ones has no effect. But if space is needed, all groups are
// checkpointed even so: their base records may use further segments, which then have space for other records as well.
// Without that, the entries that keep the oldest segment in use might never be committed.
bool LogSpace::checkpoint_oldest(bool needed) {
  bool moving = false;
  for (const wal::RetainingOwner& owner : context_.log->retaining_owners(kOwnersAtOnce)) {
    // The newest segment cannot be released.
    if (owner.segments_retained < 2) break;
    const auto id = static_cast<GroupId>(owner.owner - 1);
    auto group = replicas_.find(id);
    if (!needed && (!group || !group->could_leave(owner.oldest.segment()))) break;
    moving = true;
    if (group && !group->checkpointing) context_.want_checkpoint(*group);
    if (!group) damaged_.truncate_log(id);
  }
  return moving;
}

}  // namespace vnetfs::dht::groups
