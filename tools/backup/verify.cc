#include "tools/backup/verify.h"

#include <set>

#include "tools/backup/entry_reader.h"
#include "tools/backup/previous_backup.h"
#include "tools/remote/parallel_transfers.h"

namespace vnetfs::backup {

namespace {

constexpr std::size_t kDamagedObjectsMax = 1024 * 1024;

class Verifier {
 public:
  Verifier(Env& env, const Repository& repository, bool remove_damaged, remote::Progress& progress)
      : env_(env), repository_(repository), remove_damaged_(remove_damaged), progress_(progress) {}

  Task<Result<Verified>> run() {
    // First, since a backup that is added meanwhile has objects that were not verified.
    CO_ASSIGN_OR_RETURN(const std::vector<std::uint32_t> numbers, repository_.numbers());
    if (remove_damaged_) CO_RETURN_IF_ERROR(forget_cursor(repository_, env_.random().id()));
    CO_RETURN_IF_ERROR(co_await read_objects());
    for (const std::uint32_t number : numbers) {
      const std::uint64_t before = result_.damaged_files.count;
      auto check = [this, number] { return check_backup(number); };
      const Status checked = co_await env_.pool().run(check);
      if (!checked.ok() && !checked.is(Code::damaged)) co_return checked.error();
      if (!checked.ok()) result_.damaged_files.add(std::to_string(number) + ":*", checked.error());
      if (result_.damaged_files.count > before) result_.damaged_backups.push_back(number);
      ++result_.backups;
      CO_RETURN_IF_ERROR(co_await sleep_for(env_, Duration(0)));
    }
    co_return std::move(result_);
  }

 private:
  Task<Status> read_objects() {
    remote::ParallelTransfers reads(env_);
    for (unsigned group = 0; reads.ok() && group < Repository::kGroups; ++group) {
      auto names = repository_.names_in(group);
      if (!names.ok()) reads.fail(names.error());
      for (std::size_t i = 0; reads.ok() && i < names->size(); ++i) co_await reads.start(read_object((*names)[i]));
    }
    co_return co_await reads.join();
  }

  Task<Status> read_object(Id name) {
    auto read = [this, &name]() -> Result<std::size_t> {
      ASSIGN_OR_RETURN(const Object object, repository_.read(name));
      return object.content.size();
    };
    auto size = co_await env_.pool().run(read);
    ++result_.objects;
    if (size.ok()) {
      result_.bytes += *size;
      progress_.moved(*size);
      co_return Status();
    }
    if (!size.is(Code::damaged)) co_return size.error();
    if (damaged_.size() == kDamagedObjectsMax)
      co_return Error(Code::damaged, "more than a million objects are damaged");
    result_.damaged_objects.add(repository_.path_of(name), size.error());
    damaged_.insert(name);
    if (remove_damaged_) CO_RETURN_IF_ERROR(repository_.remove(name));
    co_return Status();
  }

  Status check_backup(std::uint32_t number) {
    ASSIGN_OR_RETURN(const Summary summary, repository_.summary(number));
    result_.left_out = summary.left_out;
    Status whole;
    auto check = [this, &whole](const ObjectKey& key) {
      const Id name = repository_.name_of(key);
      const Result<std::uint64_t> size = repository_.size_of(name);
      if (!size.ok()) whole = size.error();
      if (damaged_.contains(name) || size.is(Code::not_found))
        whole = Error(Code::damaged, repository_.path_of(name) + " is damaged or missing");
    };
    for (const Id& chunk : summary.administration.ledger) check({ObjectKind::chunk, chunk});
    if (!whole.ok() && !whole.is(Code::damaged)) return whole;
    if (!whole.ok()) result_.damaged_files.add(std::to_string(number) + ":ledger", whole.error());
    EntryReader entries(repository_, summary);
    while (true) {
      ASSIGN_OR_RETURN(const std::optional<EntryReader::Found> found, entries.next());
      if (!found) return Status();
      whole = Status();
      const Status visited = visit_objects(repository_, found->entry, check);
      if (whole.ok()) whole = visited;
      if (!whole.ok() && !whole.is(Code::damaged)) return whole;
      if (!whole.ok())
        result_.damaged_files.add(std::to_string(number) + ":" + path_below(summary.path, found->path), whole.error());
    }
  }

  Env& env_;
  const Repository& repository_;
  const bool remove_damaged_;
  remote::Progress& progress_;
  std::set<Id> damaged_;
  Verified result_;
};

}  // namespace

Task<Result<Verified>> verify_backups(Env& env, const Repository& repository, bool remove_damaged,
                                      remote::Progress& progress) {
  Verifier verifier(env, repository, remove_damaged, progress);
  co_return co_await verifier.run();
}

}  // namespace vnetfs::backup
