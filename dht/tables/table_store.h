// What the tables of all replicas on a node share.
#pragma once

#include <cstdint>
#include <memory>

#include "base/cipher.h"
#include "base/env.h"
#include "base/lru_cache.h"
#include "base/metrics.h"
#include "base/semaphore.h"
#include "dht/tables/block_cache.h"

namespace vnetfs::dht {

struct TableMetrics {
  Metrics& registry;
  Counter& cache_misses =
      registry.counter("vortex_metadata_cache_misses_total", "Blocks of metadata tables that were not in the cache");
  Counter& disk_reads = registry.counter("vortex_metadata_disk_reads_total",
                                         "Reads of metadata tables that the kernel's cache could not answer");
  Counter& written_bytes =
      registry.counter("vortex_metadata_written_bytes_total", "Bytes written to metadata tables and value files");
  Counter& merges = registry.counter("vortex_metadata_merges_total", "Merges of metadata tables");
  Counter& damage = registry.counter("vortex_metadata_damage_total",
                                     "Reads of metadata tables and value files that have found damage");
};

struct TableStore {
  TableStore(Env& e, const Cipher* c, std::size_t cache_bytes, std::size_t open_files_max)
      : env(e), cipher(c), cache(cache_bytes), open_files(open_files_max) {}

  Env& env;
  const Cipher* const cipher;  // may be null
  BlockCache cache;
  LruCache<const void*, std::shared_ptr<File>> open_files;  // by DataFile
  // A long merge must not keep short ones waiting, since these keep the number of tables low.
  Semaphore short_merges{env.loop(), 2}, long_merges{env.loop(), 1};
  Semaphore scrubs{env.loop(), 1};
  std::uint64_t scrubs_asked = 0;
  std::uint64_t damaged_replicas = 0;  // found since the last of them
  std::size_t data_block_bytes = kDataBlockBytes, blocks_per_index = kBlocksPerIndex;
  TableMetrics metrics{env.metrics()};
};

}  // namespace vnetfs::dht
