#include "base/lru_cache.h"

#include <memory>
#include <string>

#include "tests/unit/test.h"

using namespace vnetfs;

TEST_CASE("a full cache evicts only the entry that was used least recently") {
  LruCache<std::string, int> cache(3);
  cache["a"] = 1;
  cache["b"] = 2;
  cache["c"] = 3;
  EXPECT_EQ(*cache.find("a"), 1);
  EXPECT(cache.contains("b"));
  cache.put("d", 4);
  EXPECT(cache.find("b") == nullptr);
  cache.put("d", 5);
  EXPECT_EQ(cache.size(), 3);
  EXPECT_EQ(cache["a"] + cache["c"] + cache["d"], 9);
}

TEST_CASE("a cache counts the costs of its entries, and keeps the newest whatever it costs") {
  LruCache<int, std::unique_ptr<int>> cache(10);
  cache.put(1, std::make_unique<int>(1), 4);
  cache.put(2, std::make_unique<int>(2), 6);
  EXPECT_EQ(**cache.take(2), 2);
  EXPECT(!cache.take(2).has_value());
  cache.put(3, nullptr, 6);
  EXPECT_EQ(cache.size(), 2);
  cache.put(4, nullptr, 11);
  EXPECT_EQ(cache.size(), 1);
  cache.clear();
  cache.put(5, nullptr, 5);
  cache.put(6, nullptr, 5);
  EXPECT_EQ(cache.size(), 2);
}
