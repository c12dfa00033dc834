#include "tools/mount/shared_areas.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cstddef>
#include <string>

#include "base/check.h"

namespace vnetfs::mount {

namespace {

// The private memory in front of an area; a multiple of any page size.
constexpr std::size_t kLinkBytes = 64 << 10;
static_assert(offsetof(preload::Area, server) == 0);

// Asks no file system: the file could be in this mount.
bool is_memory_of(int file, uid_t user) {
  const int sample = ::memfd_create("sample", MFD_CLOEXEC);
  struct statx found{};
  struct statx memory{};
  constexpr int kFlags = AT_EMPTY_PATH | AT_STATX_DONT_SYNC;
  const bool known = ::statx(file, "", kFlags, STATX_TYPE | STATX_UID, &found) == 0 &&
                     ::statx(sample, "", kFlags, STATX_TYPE, &memory) == 0;
  ::close(sample);
  return known && S_ISREG(found.stx_mode) && found.stx_uid == user && found.stx_dev_major == memory.stx_dev_major &&
         found.stx_dev_minor == memory.stx_dev_minor;
}

// Opening anything but memory could block, or have effects. Returns a descriptor, or -1.
int open_memory(pid_t thread, uid_t user, int descriptor) {
  const std::string path = "/proc/" + std::to_string(thread) + "/fd/" + std::to_string(descriptor);
  const int found = ::open(path.c_str(), O_PATH | O_CLOEXEC);
  if (found < 0) return -1;
  const std::string same = "/proc/self/fd/" + std::to_string(found);
  const int memory = is_memory_of(found, user) ? ::open(same.c_str(), O_RDWR | O_CLOEXEC | O_NONBLOCK) : -1;
  ::close(found);
  return memory;
}

// Touching a page beyond the end would kill this process.
bool holds_area(int memory) {
  const int seals = ::fcntl(memory, F_GET_SEALS);
  return seals >= 0 && (seals & F_SEAL_SHRINK) != 0 && ::lseek(memory, 0, SEEK_END) >= off_t(sizeof(preload::Area));
}

// Returns the address of the link, or null.
std::uint8_t* map_behind_link(int memory) {
  constexpr int kAccess = PROT_READ | PROT_WRITE;
  void* all = ::mmap(nullptr, kLinkBytes + sizeof(preload::Area), kAccess, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (all == MAP_FAILED) return nullptr;
  auto* link = static_cast<std::uint8_t*>(all);
  if (::mmap(link + kLinkBytes, sizeof(preload::Area), kAccess, MAP_SHARED | MAP_FIXED, memory, 0) != MAP_FAILED)
    return link;
  ::munmap(all, kLinkBytes + sizeof(preload::Area));
  return nullptr;
}

}  // namespace

SharedAreas::SharedAreas() {
  list_.list.next = &list_.list;
  list_.futex_offset = kLinkBytes;
  std::size_t size = 0;
  const bool listed = ::syscall(SYS_get_robust_list, 0, &replaced_, &size) == 0 &&
                      ::syscall(SYS_set_robust_list, &list_, sizeof(list_)) == 0;
  if (!listed) list_.futex_offset = 0;
}

SharedAreas::~SharedAreas() {
  CHECK(list_.list.next == &list_.list);
  if (list_.futex_offset != 0) ::syscall(SYS_set_robust_list, replaced_, sizeof(list_));
}

SharedAreas::Mapping SharedAreas::map(pid_t thread, uid_t user, int descriptor) {
  const int memory = list_.futex_offset != 0 ? open_memory(thread, user, descriptor) : -1;
  if (memory < 0) return nullptr;
  std::uint8_t* address = holds_area(memory) ? map_behind_link(memory) : nullptr;
  ::close(memory);
  if (address == nullptr) return nullptr;
  auto* link = new (address) robust_list{list_.list.next};
  auto* area = reinterpret_cast<preload::Area*>(address + kLinkBytes);
  area->server = static_cast<std::uint32_t>(::gettid());
  list_.list.next = link;
  return Mapping(area, [this](preload::Area* mapped) { unmap(mapped); });
}

void SharedAreas::unmap(preload::Area* area) {
  void* address = reinterpret_cast<std::uint8_t*>(area) - kLinkBytes;
  robust_list* before = &list_.list;
  while (before->next != address) before = before->next;
  before->next = before->next->next;
  ::munmap(address, kLinkBytes + sizeof(preload::Area));
}

}  // namespace vnetfs::mount
