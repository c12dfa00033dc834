#pragma once

namespace vnetfs {

// Makes a large process grow by huge pages if the system supports them, which saves page faults. Small processes keep
// using small pages. Has no effect without jemalloc.
void enable_huge_pages();
// Call it every second: stops using new huge pages while the process does not grow, since each takes 2 MiB even if
// little of it is used. A process with much more resident memory than it uses also returns the rest.
void adapt_huge_pages();
// Call it once a second, too. After the first second without work, it returns spare memory to the system.
void release_memory_after_work();
// After fork(), which ends the thread that returns unused memory to the system.
void restart_allocator_thread();

}  // namespace vnetfs
