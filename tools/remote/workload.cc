#include "tools/remote/workload.h"

#include <algorithm>

#include "base/join_or_cancel.h"
#include "base/limits.h"
#include "base/task_group.h"
#include "node/client/remote/directory_cursor.h"
#include "node/client/remote/remote_trash.h"
#include "node/client/transfer/fetcher.h"
#include "node/client/transfer/storer.h"

namespace vnetfs::remote {

namespace {

constexpr std::size_t kOverwritten = 4 * kKiB;

// Files in a directory of `fill`, and directories in one above them.
constexpr std::uint64_t kFilledTogether = 1000;
constexpr std::size_t kFilledBatchBytes = 256 * kKiB;

std::string filled_directory(std::uint64_t number) {
  const std::uint64_t directory = number / kFilledTogether;
  return "/" + std::to_string(directory / kFilledTogether) + "/" + std::to_string(directory % kFilledTogether);
}

std::string filled_name(std::uint64_t number) { return to_hex(encode(scrambled(number))) + ".dat"; }

class PatternSource final : public node::ByteSource {
 public:
  PatternSource(const Pattern& pattern, std::uint64_t size, std::uint64_t stamp)
      : pattern_(pattern), left_(size), stamp_(stamp) {}
  Task<Result<node::Piece>> read(MutableBytes into) override {
    node::Piece piece;
    piece.bytes = static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), left_));
    pattern_.fill(into.first(piece.bytes), stamp_, read_);
    left_ -= piece.bytes;
    read_ += piece.bytes;
    co_return piece;
  }

 private:
  const Pattern& pattern_;
  std::uint64_t left_, read_ = 0;
  const std::uint64_t stamp_;
};

class CountingSink final : public node::ByteSink {
 public:
  Task<Status> write(std::uint64_t, Buffer bytes) override {
    count_ += bytes.size();
    co_return Status();
  }
  Task<Status> hole(std::uint64_t, std::uint64_t length) override {
    count_ += length;
    co_return Status();
  }
  std::uint64_t count() const { return count_; }

 private:
  std::uint64_t count_ = 0;
};

// A single run of a workload.
class Run {
 public:
  using Operation = Task<Status> (Run::*)(std::uint64_t index);
  struct Kind {
    const char* name;
    Operation operation;
    std::uint64_t size, count, clients;
    bool prepares;       // the files are created before the measurement
    bool stays = false;  // works on the tree `bench-fill`, which is not removed
  };
  static const std::vector<Kind> kKinds;

  Run(Remote& on, WorkloadOptions options, const Kind& kind)
      : on_(on),
        options_(std::move(options)),
        kind_(kind),
        size_(options_.size.value_or(kind.size)),
        count_(options_.count.value_or(options_.seconds && !kind.prepares ? Load::kEndless : kind.count)),
        load_(on.env, options_, kind.clients),
        pattern_(on.env.random()) {
    Id id = on.env.random().id();
    directory_ = options_.parent + (options_.parent.ends_with('/') ? "bench-" : "/bench-") + id.short_hex();
    if (kind.stays) directory_.replace(directory_.size() - id.short_hex().size(), std::string::npos, "fill");
    // The files of stat-deep have eight directories above them, the others one.
    inner_ = std::string_view(kind.name) == "stat-deep" ? directory_ + "/2/3/4/5/6/7/8" : directory_;
  }

  Task<Result<WorkloadRun>> run();

 private:
  std::string name(std::uint64_t index) const { return inner_ + "/" + std::to_string(index); }
  Load::Operation bound(Operation what) {
    return [this, what](std::uint64_t index, std::size_t) { return (this->*what)(index); };
  }

  Task<Status> store(std::uint64_t index);
  Task<Status> create(std::uint64_t index);
  Task<Status> mkdir(std::uint64_t index);
  Task<Status> fetch(std::uint64_t index);
  Task<Status> stat(std::uint64_t index);
  Task<Status> list(std::uint64_t index);
  Task<Status> remove(std::uint64_t index);
  Task<Status> mixed(std::uint64_t index);
  Task<Status> overwrite(std::uint64_t index);
  Task<Status> fill(std::uint64_t index);
  Task<Status> stat_filled(std::uint64_t index);
  Task<Status> race(std::uint64_t index);
  Task<void> rename_through(net::Target node, node::FileChange request, Status& status);
  Task<Status> check_filled();
  Task<Status> prepare();
  Task<Result<WorkloadRun>> measure();
  Task<Status> remove_files();

  Remote& on_;
  const WorkloadOptions options_;
  const Kind kind_;
  const std::uint64_t size_, count_;
  Load load_;
  const Pattern pattern_;
  std::string directory_, inner_;
  std::string overwritten_;  // the file, and its number of blocks
  std::uint64_t blocks_ = 0;
};

const std::vector<Run::Kind> Run::kKinds = {
    {"store-large", &Run::store, kGiB, 1, 1, false},
    {"fetch-large", &Run::fetch, kGiB, 1, 1, true},
    {"store-small", &Run::store, 4096, 20'000, 256, false},
    {"fetch-small", &Run::fetch, 4096, 20'000, 256, true},
    {"create", &Run::create, 0, 20'000, 256, false},
    {"mkdir", &Run::mkdir, 0, 20'000, 64, false},
    {"stat", &Run::stat, 0, 20'000, 256, true},
    {"stat-deep", &Run::stat, 0, 20'000, 256, true},
    {"list", &Run::list, 0, 20'000, 1, true},
    {"delete", &Run::remove, 0, 20'000, 256, true},
    {"mixed", &Run::mixed, 4096, 20'000, 256, true},
    {"overwrite", &Run::overwrite, kGiB, 20'000, 32, false},
    {"rename-race", &Run::race, 0, 20'000, 32, true},
    {"fill", &Run::fill, 0, 1'000'000, 16, false, true},
    {"stat-filled", &Run::stat_filled, 0, 20'000, 1, false, true},
};

Task<Status> Run::store(std::uint64_t index) {
  PatternSource source(pattern_, size_, index + 1);
  node::StoreOptions options;
  options.attributes.modified = on_.env.clock().wall_now().time_since_epoch().count();
  options.record_timeout = on_.timeout;
  options.change = on_.names.change(on_.timeout);
  options.expected_bytes = size_;
  node::Storer storer(on_.env, on_.files, on_.holders);
  CO_ASSIGN_OR_RETURN(const auto stored, co_await storer.store(name(index), source, options));
  load_.add_bytes(stored.size);
  co_return Status();
}

Task<Status> Run::create(std::uint64_t index) {
  node::Attributes attributes;
  auto made = co_await on_.files.store_small(name(index), ByteVector(), attributes, on_.names.change(on_.timeout));
  if (!made.ok()) co_return made.error();
  co_return Status();
}

Task<Status> Run::mkdir(std::uint64_t index) {
  CO_RETURN_IF_ERROR(co_await on_.names.make_directory(name(index), false, node::Attributes(), on_.timeout));
  co_return Status();
}

Task<Status> Run::fetch(std::uint64_t index) {
  CountingSink sink;
  node::FetchOptions options;
  options.record_timeout = on_.timeout;
  node::Fetcher fetcher(on_.env, on_.files, on_.holders);
  CO_RETURN_IF_ERROR(co_await fetcher.fetch(name(index), sink, options));
  if (sink.count() != size_) co_return Error(Code::damaged, "a file has the wrong size");
  load_.add_bytes(sink.count());
  co_return Status();
}

Task<Status> Run::stat(std::uint64_t index) {
  CO_RETURN_IF_ERROR(co_await on_.names.stat(name(index), true, on_.timeout));
  co_return Status();
}

// Lists the whole directory. Each entry counts as an operation.
Task<Status> Run::list(std::uint64_t) {
  std::uint64_t seen = 0;
  node::DirectoryCursor cursor(on_.names, directory_, on_.timeout);
  while (cursor.more()) {
    CO_ASSIGN_OR_RETURN(const auto page, co_await cursor.next());
    seen += page.size();
  }
  load_.add_entries(seen);
  co_return Status();
}

Task<Status> Run::remove(std::uint64_t index) {
  co_return co_await on_.names.remove(name(index), node::RemoveWhat::file, on_.timeout);
}

// 60% reads, 20% attribute reads, 20% overwrites.
Task<Status> Run::mixed(std::uint64_t index) {
  std::uint64_t dice = on_.env.random().below(10);
  if (dice < 6) co_return co_await fetch(index);
  if (dice < 8) co_return co_await stat(index);
  co_return co_await store(index);
}

// The place and the bytes follow from the index, so that the result can be checked (tests/smoke/tree_speed.py).
Task<Status> Run::overwrite(std::uint64_t index) {
  const std::uint64_t drawn = scrambled(index);
  node::EditRequest request;
  request.ranges.push_back(node::FileRange{drawn % blocks_ * kOverwritten, kOverwritten});
  request.bytes = to_vector(pattern_.bytes().subspan(drawn % (Pattern::kSize - kOverwritten), kOverwritten));
  store_le(request.bytes.data(), index);
  store_le(request.bytes.data() + kOverwritten - sizeof index, index);
  CO_RETURN_IF_ERROR(co_await on_.files.edit(overwritten_, std::move(request), on_.names.change(on_.timeout)));
  load_.add_bytes(kOverwritten);
  co_return Status();
}

// Creates a directory with its files, in batches like a mount.
Task<Status> Run::fill(std::uint64_t index) {
  const std::uint64_t first = options_.filled + index * kFilledTogether;
  const std::uint64_t end = std::min(first + kFilledTogether, options_.filled + count_);
  const std::uint64_t batch_max = std::min(node::op::ChangeEntries::kMax, kFilledBatchBytes / (size_ + 1));
  const node::Attributes attributes{.mode = 0755};
  net::LookUpFileResponse directory;
  for (std::uint64_t next = first; next < end;) {
    if (next == first || next % kFilledTogether == 0) {
      const net::LookUpFileRequest request{.path = directory_ + filled_directory(next)};
      CO_RETURN_IF_ERROR(co_await on_.names.make_directory(request.path, true, attributes, on_.timeout));
      CO_ASSIGN_OR_RETURN(directory, co_await on_.files.look_up(request, on_.timeout));
    }
    node::op::ChangeEntries batch;
    do {
      node::NewEntry& entry = batch.entries.emplace_back(node::NewEntry{filled_name(next), scrambled(next)});
      entry.attributes.modified = on_.env.clock().wall_now().time_since_epoch().count();
      entry.content = to_vector(pattern_.bytes().subspan(scrambled(next) % (Pattern::kSize - size_), size_));
    } while (++next < end && next % kFilledTogether != 0 && batch.entries.size() < batch_max);
    load_.add_entries(batch.entries.size());
    load_.add_bytes(batch.entries.size() * size_);
    node::FileChange request(directory.handle, std::move(batch), on_.names.change(on_.timeout));
    CO_RETURN_IF_ERROR(co_await on_.files.apply(std::move(request)));
  }
  co_return Status();
}

Task<Status> Run::stat_filled(std::uint64_t) {
  const std::uint64_t number = on_.env.random().below(options_.filled);
  const std::string path = directory_ + filled_directory(number) + "/" + filled_name(number);
  CO_RETURN_IF_ERROR(co_await on_.names.stat(path, true, on_.timeout));
  co_return Status();
}

Task<void> Run::rename_through(net::Target node, node::FileChange request, Status& status) {
  std::optional<net::Target> first = std::move(node);
  auto renamed = co_await on_.files.apply(std::move(request), &first);
  if (!renamed.ok()) status = renamed.error();
}

// Renames one file through two nodes at once: to the same name, to it without replacing, or to different names.
// Exactly one of them must succeed, and the other one must not find the file.
Task<Status> Run::race(std::uint64_t index) {
  const std::vector<net::Member> members = on_.session.members().members;
  std::array<Status, 2> results;
  TaskGroup group(on_.env.loop());
  for (std::size_t side = 0; side < results.size(); ++side) {
    node::op::Rename rename{.to = name(index) + (index % 4 == 3 && side == 1 ? "b" : "a")};
    if (index % 4 == 2) rename.mode = node::RenameMode::no_replace;
    node::FileChange request(name(index), std::move(rename), on_.names.change(on_.timeout));
    const net::Target node = on_.session.target(members[(index / 4 + side) % members.size()].id);
    group.spawn(rename_through(node, std::move(request), results[side]));
  }
  co_await join_or_cancel(group);
  for (const Status& result : results)
    if (!result.ok() && !result.is(Code::not_found)) co_return result;
  if (results[0].ok() != results[1].ok()) co_return Status();
  co_return Error(Code::internal, std::string(results[0].ok() ? "both" : "none") + " of two renames succeeded");
}

Task<Status> Run::check_filled() {
  const bool fills = kind_.operation == &Run::fill;
  const std::uint64_t number = options_.filled - (fills ? 0 : 1);
  const std::string path = directory_ + filled_directory(number) + "/" + filled_name(number);
  const Result<node::Inode> found = co_await on_.names.stat(path, true, on_.timeout);
  if (!found.ok() && !found.is(Code::not_found)) co_return found.error();
  if (found.ok() != fills) co_return Status();
  co_return Error(Code::invalid_argument, std::string(fills ? "more" : "fewer") + " than " +
                                              std::to_string(options_.filled) +
                                              " files were filled: --filled must be the sum of the earlier counts");
}

Task<Status> Run::prepare() {
  if (kind_.operation == &Run::fill && size_ > kInlineMax)
    co_return Error(Code::invalid_argument, "the files must have at most 64 KiB");
  if (kind_.operation == &Run::stat_filled && options_.filled == 0)
    co_return Error(Code::invalid_argument, "the number of files is not known (use --filled)");
  if (kind_.stays) CO_RETURN_IF_ERROR(co_await check_filled());
  if (inner_ != directory_) {
    CO_RETURN_IF_ERROR(co_await on_.names.make_directory(inner_, true, node::Attributes(), on_.timeout));
  }
  const Operation make = size_ == 0 ? &Run::create : &Run::store;
  if (kind_.prepares) co_return co_await load_.run(bound(make), count_, load_.clients());
  if (kind_.operation != &Run::overwrite) co_return Status();
  overwritten_ = options_.file.empty() ? name(0) : options_.file;
  if (options_.file.empty()) CO_RETURN_IF_ERROR(co_await store(0));
  CO_ASSIGN_OR_RETURN(const node::Inode file, co_await on_.names.stat(overwritten_, true, on_.timeout));
  blocks_ = file.size / kOverwritten;
  if (blocks_ == 0) co_return Error(Code::invalid_argument, "the file must have at least 4 KiB");
  co_return Status();
}

Task<Result<WorkloadRun>> Run::measure() {
  CO_RETURN_IF_ERROR(co_await prepare());
  std::uint64_t rounds = count_;
  if (kind_.operation == &Run::list) rounds = std::min(load_.clients(), count_);
  if (kind_.operation == &Run::fill) rounds = (count_ - 1) / kFilledTogether + 1;
  co_return co_await load_.measure(bound(kind_.operation), rounds);
}

Task<Status> Run::remove_files() {
  CO_RETURN_IF_ERROR(co_await on_.names.remove_tree(directory_, on_.timeout));
  node::RemoteTrash trash(on_.env, on_.files, on_.names, on_.timeout);
  CO_RETURN_IF_ERROR(co_await trash.empty(directory_));
  co_return Status();
}

Task<Result<WorkloadRun>> Run::run() {
  node::Attributes attributes{.mode = 0755};
  CO_RETURN_IF_ERROR(co_await on_.names.make_directory(directory_, kind_.stays, attributes, on_.timeout));
  Result<WorkloadRun> figures = co_await measure();
  Status removed;
  if (!kind_.stays) removed = co_await remove_files();
  if (figures.ok()) CO_RETURN_IF_ERROR(std::move(removed));
  co_return figures;
}

}  // namespace

std::vector<std::string> workloads() {
  std::vector<std::string> names;
  for (const Run::Kind& kind : Run::kKinds) names.emplace_back(kind.name);
  return names;
}

Task<Result<WorkloadRun>> run_workload(Remote& on, WorkloadOptions options) {
  const auto kind = std::ranges::find(Run::kKinds, options.workload, &Run::Kind::name);
  if (kind == Run::kKinds.end()) co_return Error(Code::invalid_argument, "unknown workload '" + options.workload + "'");
  Run run(on, std::move(options), *kind);
  co_return co_await run.run();
}

}  // namespace vnetfs::remote
