#include "tools/salvage/scratch_map.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "base/lru_cache.h"
#include "dht/tables/packed_record.h"
#include "tools/remote/local_io.h"

namespace vnetfs::salvage {

// Pieces of bytes that are written and read as a whole.
class ScratchFile {
 public:
  explicit ScratchFile(ScratchSpace& space) : space_(space) {}

  bool failed() const { return !space_.status.ok(); }
  // Returns the offset for a piece of this size.
  std::uint64_t allocate(std::size_t size) { return std::exchange(end_, end_ + size + Cipher::kSealBytes); }

  void write(std::uint64_t offset, ByteView bytes) {
    if (!failed() && !file_) create();
    if (failed()) return;
    ByteVector sealed;
    if (space_.cipher) bytes = sealed = space_.cipher->seal(encode(offset), bytes);
    space_.status = remote::write_all_at(*file_, offset, bytes);
  }

  // A failure leaves `into` as it is.
  void read(std::uint64_t offset, MutableBytes into) {
    if (failed()) return;
    stored_.resize(into.size() + (space_.cipher ? Cipher::kSealBytes : 0));
    const ssize_t got = ::pread(file_->number(), stored_.data(), stored_.size(), static_cast<off_t>(offset));
    if (got != std::ssize(stored_) || (space_.cipher && !space_.cipher->open_in_place(encode(offset), stored_))) {
      space_.status = remote::local_error(got < 0 ? errno : EIO, "read", file_->name());
      return;
    }
    std::ranges::copy(ByteView(stored_).last(into.size()), into.begin());
  }

 private:
  void create() {
    const std::string name = "a temporary file in " + space_.directory;
    std::string path = space_.directory + "/.vortex-salvage-XXXXXX";
    const int number = ::mkostemp(path.data(), O_CLOEXEC);
    if (number >= 0) file_.emplace(number, true, name);
    if (number < 0 || ::unlink(path.c_str()) != 0) space_.status = remote::local_error(errno, "create", name);
  }

  ScratchSpace& space_;
  std::optional<remote::Descriptor> file_;
  std::uint64_t end_ = 0;
  ByteVector stored_;
};

// A key with its value, or in an inner page with the offset of the child that has the keys from this one on.
struct ScratchCell {
  static constexpr std::size_t kHeadBytes = 5, kValueMax = 1200;
  ByteView key, value;
  bool indirect = false;  // `value` is the offset and size of a larger one

  // The size of the cell, including its slot.
  std::size_t bytes() const { return sizeof(std::uint16_t) + kHeadBytes + key.size() + value.size(); }
};

// A slotted page: the positions of the cells are at the beginning, in the order of their keys, and the cells at the
// end.
struct ScratchPage {
  static constexpr std::size_t kCapacity = 8 * kKiB - Cipher::kSealBytes - 16;
  static_assert(3 * (ScratchMap::kKeyMax + ScratchCell::kValueMax + 8) < kCapacity, "both halves of a split must fit");

  std::uint64_t next = 0;  // of a leaf; 0, which is the first leaf: none
  std::uint16_t count = 0, cells_from = kCapacity;
  std::uint32_t height = 0;  // 0: a leaf
  std::array<std::uint8_t, kCapacity> bytes{};

  ScratchCell cell(std::size_t at) const {
    const std::uint8_t* head = bytes.data() + load_le<std::uint16_t>(bytes.data() + 2 * at);
    const ByteView key(head + ScratchCell::kHeadBytes, load_le<std::uint16_t>(head));
    return {key, ByteView(key.data() + key.size(), load_le<std::uint16_t>(head + 2)), head[4] != 0};
  }
  bool has_at(std::size_t at, ByteView key) const { return at < count && dht::compare_bytes(cell(at).key, key) == 0; }

  std::size_t lower_bound(ByteView key) const {
    std::size_t from = 0;
    for (std::size_t to = count; from < to;) {
      const std::size_t middle = (from + to) / 2;
      if (dht::compare_bytes(cell(middle).key, key) < 0) {
        from = middle + 1;
      } else {
        to = middle;
      }
    }
    return from;
  }

  std::uint64_t child_for(ByteView key) const {
    const std::size_t at = lower_bound(key);
    return load_le<std::uint64_t>(cell(has_at(at, key) ? at : at - 1).value.data());
  }

  // False if it does not fit.
  bool insert(std::size_t at, const ScratchCell& added) {
    if (2 * std::size_t(count) + added.bytes() > cells_from) return false;
    cells_from = static_cast<std::uint16_t>(cells_from + sizeof(std::uint16_t) - added.bytes());
    std::uint8_t* head = bytes.data() + cells_from;
    store_le(head, static_cast<std::uint16_t>(added.key.size()));
    store_le(head + 2, static_cast<std::uint16_t>(added.value.size()));
    head[4] = added.indirect;
    std::ranges::copy(added.value, std::ranges::copy(added.key, head + ScratchCell::kHeadBytes).out);
    std::memmove(bytes.data() + 2 * at + 2, bytes.data() + 2 * at, 2 * (count - at));
    store_le(bytes.data() + 2 * at, cells_from);
    ++count;
    return true;
  }

  // Its space returns with the next assign().
  void remove(std::size_t at) {
    --count;
    std::memmove(bytes.data() + 2 * at, bytes.data() + 2 * at + 2, 2 * (count - at));
  }

  void assign(std::span<const ScratchCell> cells) {
    count = 0;
    cells_from = kCapacity;
    for (const ScratchCell& each : cells) CHECK(insert(count, each));
  }
};

class ScratchMap::Tree {
 public:
  explicit Tree(ScratchSpace& space)
      : file_(space),
        frames_(std::max(space.cache_bytes / sizeof(ScratchPage), kFramesMin)),
        root_(add_page(0).offset) {}
  ~Tree() { closing_ = true; }

  void put(ByteView key, ByteView value) {
    CHECK(key.size() <= kKeyMax);
    if (file_.failed()) return;
    ScratchCell cell{key, value, value.size() > ScratchCell::kValueMax};
    ByteVector location;
    if (cell.indirect) {
      const Location place(file_.allocate(value.size()), value.size());
      file_.write(place.first, value);
      cell.value = location = encode(place);
    }
    const std::optional<Item> right = put_below(frame(root_), cell);
    if (!right) return;
    Frame& root = add_page(frame(root_).page.height + 1);
    const ByteVector left = encode(std::exchange(root_, root.offset));
    root.page.assign(std::array{ScratchCell{ByteView(), left}, ScratchCell{right->key, right->value}});
  }

  std::optional<Item> seek(ByteView key, bool exact) {
    const ScratchPage* page = &frame(root_).page;
    while (page->height > 0) page = &frame(page->child_for(key)).page;
    std::size_t at = page->lower_bound(key);
    if (exact && !page->has_at(at, key)) return std::nullopt;
    if (at == page->count && page->next != 0) {
      page = &frame(page->next).page;
      at = 0;
    }
    if (at == page->count) return std::nullopt;
    const ScratchCell cell = page->cell(at);
    Item item{to_vector(cell.key), to_vector(cell.value)};
    if (cell.indirect) {
      const Location place = decode<Location>(cell.value).value();
      item.value.resize(place.second);
      file_.read(place.first, item.value);
    }
    if (file_.failed()) return std::nullopt;
    return item;
  }

 private:
  // All pages that one call uses stay in the cache until it returns.
  static constexpr std::size_t kFramesMin = 64;
  using Location = std::pair<std::uint64_t, std::uint64_t>;

  // A page in the cache. It is written when it is evicted.
  struct Frame {
    Frame(Tree& owner, std::uint64_t at) : tree(owner), offset(at) {}
    ~Frame() {
      if (dirty && !tree.closing_) tree.file_.write(offset, stored());
    }
    MutableBytes stored() { return {reinterpret_cast<std::uint8_t*>(&page), sizeof page}; }

    Tree& tree;
    const std::uint64_t offset;
    bool dirty = false;
    ScratchPage page;
  };

  Frame& frame(std::uint64_t offset) {
    if (const auto* cached = frames_.find(offset)) return **cached;
    Frame& read = *frames_.put(offset, std::make_unique<Frame>(*this, offset));
    file_.read(offset, read.stored());
    return read;
  }

  Frame& add_page(std::uint32_t height) {
    const std::uint64_t offset = file_.allocate(sizeof(ScratchPage));
    Frame& added = *frames_.put(offset, std::make_unique<Frame>(*this, offset));
    added.dirty = true;
    added.page.height = height;
    return added;
  }

  // These two return the cell for the parent if the page was split.
  std::optional<Item> put_below(Frame& top, const ScratchCell& cell) {
    if (top.page.height == 0) return put_into(top, cell);
    const std::optional<Item> right = put_below(frame(top.page.child_for(cell.key)), cell);
    return right ? put_into(top, ScratchCell{right->key, right->value}) : std::nullopt;
  }

  std::optional<Item> put_into(Frame& left, const ScratchCell& cell) {
    left.dirty = true;
    const std::size_t at = left.page.lower_bound(cell.key);
    if (left.page.has_at(at, cell.key)) left.page.remove(at);
    if (left.page.insert(at, cell)) return std::nullopt;
    const ScratchPage old = left.page;
    std::vector<ScratchCell> cells;
    std::size_t total = 0;
    for (std::size_t i = 0; i <= old.count; ++i)
      total += cells.emplace_back(i == at ? cell : old.cell(i < at ? i : i - 1)).bytes();
    const std::size_t wanted = total <= ScratchPage::kCapacity ? total : total / 2;
    std::size_t kept = 0;
    for (std::size_t bytes = 0; bytes < wanted; ++kept) bytes += cells[kept].bytes();
    left.page.assign(std::span(cells).first(kept));
    if (kept == cells.size()) return std::nullopt;
    Frame& right = add_page(old.height);
    right.page.assign(std::span(cells).subspan(kept));
    right.page.next = std::exchange(left.page.next, right.offset);
    return Item{to_vector(cells[kept].key), encode(right.offset)};
  }

  ScratchFile file_;
  bool closing_ = false;
  LruCache<std::uint64_t, std::unique_ptr<Frame>> frames_;  // by offset
  std::uint64_t root_;
};

ScratchMap::ScratchMap(ScratchSpace& space) : tree_(std::make_unique<Tree>(space)) {}
ScratchMap::ScratchMap(ScratchMap&&) noexcept = default;
ScratchMap& ScratchMap::operator=(ScratchMap&&) noexcept = default;
ScratchMap::~ScratchMap() = default;

void ScratchMap::put(ByteView key, ByteView value) { tree_->put(key, value); }

std::optional<ByteVector> ScratchMap::find(ByteView key) const {
  std::optional<Item> item = tree_->seek(key, true);
  return item ? std::optional(std::move(item->value)) : std::nullopt;
}

std::optional<ScratchMap::Item> ScratchMap::first(ByteView key) const { return tree_->seek(key, false); }

std::optional<ScratchMap::Item> ScratchMap::after(ByteView key) const {
  const std::uint8_t least = 0;
  return first(concatenated(key, ByteView(&least, 1)));
}

ByteVector concatenated(ByteView first, ByteView second) {
  ByteVector both(first.size() + second.size());
  std::ranges::copy(second, std::ranges::copy(first, both.begin()).out);
  return both;
}

ByteVector ordered_key(std::uint64_t number) {
  ByteVector key(sizeof number);
  store_be64(key.data(), number);
  return key;
}

Id leading_id(ByteView key) {
  Id id;
  std::ranges::copy(key.first(Id::kSize), id.bytes.begin());
  return id;
}

}  // namespace vnetfs::salvage
