#include "tools/backup/backup_commands.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <nlohmann/json.hpp>
#include <string>

#include "base/task_group.h"
#include "base/units.h"
#include "node/client/remote/change_feed.h"
#include "node/model/schema/file_description.h"
#include "node/model/schema/path.h"
#include "node/model/schema/snapshot.h"
#include "tools/backup/create.h"
#include "tools/backup/prune.h"
#include "tools/backup/restore.h"
#include "tools/backup/saved_ledger.h"
#include "tools/backup/verify.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/cli/s3_options.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/remote/temporary_snapshot.h"

namespace vnetfs::backup {
namespace {

using remote::printable;
using remote::Remote;
using remote::TemporarySnapshot;
using Use = Repository::Use;

constexpr std::size_t kPassphraseMax = 4 * kKiB;

// The first line of a file or pipe.
Result<std::string> read_passphrase(const std::string& path) {
  ASSIGN_OR_RETURN(const remote::Descriptor file, remote::open_to_read(path));
  std::string line;
  while (line.size() <= kPassphraseMax) {
    char letter = 0;
    const ssize_t got = ::read(file.number(), &letter, 1);
    if (got < 0) return remote::local_error(errno, "read", file.name());
    if (got == 0 || letter == '\n') break;
    line += letter;
  }
  if (line.empty() || line.size() > kPassphraseMax)
    return Error(Code::invalid_argument, "the first line of " + file.name() + " must be a passphrase of 1 to " +
                                             std::to_string(kPassphraseMax) + " bytes");
  return line;
}

Result<std::unique_ptr<Repository>> open_repository(Env& env, const cli::Invocation& invocation,
                                                    const std::string& directory, Use use) {
  std::optional<std::string> passphrase;
  if (const auto file = invocation.text("--passphrase-file")) {
    ASSIGN_OR_RETURN(passphrase, read_passphrase(*file));
  }
  // A mistyped URL must not leave the backup on this machine.
  const bool is_url = directory.starts_with("s3:") || directory.contains("://");
  if (!is_url && !invocation.has("--endpoint"))
    return Repository::open(local_storage(directory), use, passphrase, env.random());
  ASSIGN_OR_RETURN(const s3_client::Location location, cli::s3_location(invocation, directory));
  ASSIGN_OR_RETURN(const Duration timeout, cli::timeout_of(invocation));
  ASSIGN_OR_RETURN(std::unique_ptr<Storage> storage, s3_storage(location, timeout));
  return Repository::open(std::move(storage), use, passphrase, env.random());
}

Result<std::string> normal_path(const std::string& text) {
  auto path = node::Path::parse(text);
  if (!path.ok()) return remote::about(printable(text), path.error());
  return path->to_string();
}

// All summaries that can be read, without their pages and accounts. The others are added to `damaged`.
Result<std::vector<Summary>> read_summaries(const Repository& repository, Problems& damaged) {
  ASSIGN_OR_RETURN(const std::vector<std::uint32_t> numbers, repository.numbers());
  std::vector<Summary> all;
  for (const std::uint32_t number : numbers) {
    auto summary = repository.summary(number);
    if (!summary.ok() && !summary.is(Code::damaged)) return summary.error();
    if (!summary.ok()) damaged.add("backup " + std::to_string(number), summary.error());
    if (!summary.ok()) continue;
    summary->administration = {.follows_rollback = summary->administration.follows_rollback};
    all.emplace_back(std::move(*summary)).pages = std::vector<Id>();
  }
  return all;
}

nlohmann::json summary_json(const Summary& summary) {
  return {{"backup", summary.number},
          {"time", node::time_text(summary.time)},
          {"path", summary.path},
          {"cluster_id", summary.cluster.hex()},
          {"consistent", summary.from_snapshot},
          {"files", summary.files},
          {"directories", summary.directories},
          {"bytes", summary.bytes},
          {"files_left_out", summary.left_out}};
}

std::string totals_text(std::uint64_t files, std::uint64_t directories, std::uint64_t bytes) {
  return counted(files, "file", "files") + ", " + counted(directories, "directory", "directories") + ", " +
         human_size(bytes);
}

void show_problems(const Problems& problems, const std::string& field, cli::Output& out) {
  nlohmann::json all = nlohmann::json::array();
  for (const auto& [path, why] : problems.listed) {
    all.push_back({{"path", path}, {"why", why}});
    out.warn(printable(why.starts_with(path) ? why : path + ": " + why));
  }
  if (problems.count > all.size()) out.warn(std::to_string(problems.count - all.size()) + " more are not listed");
  out.put(field, std::move(all));
}

// The summary of the next backup, without its totals.
Result<Summary> next_summary(Remote& at, const Repository& repository, const std::string& path) {
  ASSIGN_OR_RETURN(const std::vector<std::uint32_t> numbers, repository.numbers());
  Summary summary{.cluster = at.session.members().cluster, .path = path};
  summary.number = numbers.empty() ? 1 : numbers.back() + 1;
  if (summary.number == 0) return Error(Code::too_large, repository.directory() + " has no numbers for backups left");
  for (auto number = numbers.rbegin(); number != numbers.rend(); ++number) {
    auto latest = repository.summary(*number);
    if (!latest.ok()) continue;
    if (latest->path == path) break;
    // Pruning would remove the backups of one path in favour of the other.
    return at.with_hint(Error(Code::exists, repository.directory() + " holds backups of " + printable(latest->path)),
                        "use a directory of its own for each path");
  }
  return summary;
}

// Returns false if the access key does not permit it.
Task<Result<bool>> take_snapshot(TemporarySnapshot& snapshot, std::string path, cli::Output& out) {
  auto taken = co_await snapshot.create();
  if (taken.ok() && node::is_unconfirmed(*taken)) out.warn(std::string(node::kUnconfirmedSnapshot));
  if (taken.ok() || taken.is(Code::permission_denied)) co_return taken.ok();
  out.hint("try again, or use --no-snapshot if the backup need not be point-in-time");
  co_return remote::about("cannot take a snapshot of " + printable(path), taken.error());
}

Task<Status> save_tree(Remote& at, const Repository& repository, TemporarySnapshot& snapshot, CreateOptions options,
                       bool wants_snapshot, Created& created, cli::Output& out) {
  Summary& summary = created.summary;
  options.read_at = summary.path;
  summary.from_snapshot = node::snapshot_path_in(summary.path, 0).has_value();
  if (wants_snapshot && !summary.from_snapshot) {
    // The first reader starts the journals, which must be older than the snapshot.
    node::ChangeFeed feed(at.env, at.files, at.timeout);
    (void)(co_await feed.read(summary.path, std::string())).ok();
    CO_ASSIGN_OR_RETURN(summary.from_snapshot, co_await take_snapshot(snapshot, summary.path, out));
    if (summary.from_snapshot) options.read_at = snapshot.path();
    if (!summary.from_snapshot)
      out.warn(
          "this backup will not be point-in-time: a snapshot needs an administration key (rwa:/). Files that are "
          "renamed meanwhile may be missing or appear twice");
  }
  summary.time = at.env.clock().wall_now().time_since_epoch().count();
  remote::Progress progress(at.env.clock(), !out.json());
  Status done = co_await create_backup(at, repository, std::move(options), progress, created);
  if (done.is(Code::stale))
    done = Error(Code::failed, "the temporary snapshot was deleted, or expired after 15 s without a connection");
  if (!done.ok() && !at.explained) out.hint("run the same command again to continue; saved data is not read again");
  co_return done;
}

Task<Status> run_create(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const std::string path, normal_path(invocation.arguments[0]));
  CreateOptions options{.full = invocation.has("--full")};
  CO_ASSIGN_OR_RETURN(options.rate, parse_size(invocation.text("--rate").value_or("0")));
  auto top = co_await at.names.stat(path, true, at.timeout);
  if (top.ok() && top->type != node::FileType::directory) top = Error(Code::not_directory);
  if (top.is(Code::not_found))
    co_return at.with_hint(Error(Code::not_found, "cannot back up " + printable(path) + ": not found in the cluster"),
                           "give the path in the cluster first, then the local backup directory");
  if (!top.ok()) co_return at.failed(remote::Attempt::list, path, top.error());
  CO_ASSIGN_OR_RETURN(const auto repository, open_repository(at.env, invocation, invocation.arguments[1], Use::add));
  Created created;
  CO_ASSIGN_OR_RETURN(created.summary, next_summary(at, *repository, path));
  auto adopt = [&repository] { return repository->adopt_staged(); };
  CO_RETURN_IF_ERROR(co_await at.env.pool().run(adopt));
  TemporarySnapshot snapshot(at, path, "vortex backup");
  const bool wants_snapshot = !invocation.has("--no-snapshot");
  const Status done = co_await save_tree(at, *repository, snapshot, std::move(options), wants_snapshot, created, out);
  co_await snapshot.stop();
  CO_RETURN_IF_ERROR(done);
  const Summary& summary = created.summary;
  const nlohmann::json fields = summary_json(summary);
  for (const auto& field : fields.items()) out.put(field.key(), field.value());
  out.put("bytes_read", created.bytes_read);
  out.put("bytes_written", created.bytes_written);
  out.put("entries_unchanged", created.unchanged);
  out.text("backup " + std::to_string(summary.number) + ": " +
           totals_text(summary.files, summary.directories, summary.bytes) + "; read " + human_size(created.bytes_read) +
           ", wrote " + human_size(created.bytes_written) + "\n");
  show_problems(created.left_out, "left_out", out);
  if (summary.administration.access_unknown && summary.left_out == 0)
    out.warn("without an administration key, the backup has no users, groups, tenants, bucket policies or ledger");
  if (summary.left_out == 0) co_return Status();
  auto is_denial = [](const auto& problem) { return problem.second.starts_with("permission denied"); };
  const bool denied = std::ranges::all_of(created.left_out.listed, is_denial);
  if (!denied) out.hint("'vortex doctor' tells whether nodes or chunks are missing");
  co_return Error(denied ? Code::permission_denied : Code::damaged,
                  "the backup is incomplete: " + counted(summary.left_out, "file", "files") + " could not be read");
}

Task<Status> run_list(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto repository, open_repository(env, invocation, invocation.arguments[0], Use::read));
  Problems damaged;
  CO_ASSIGN_OR_RETURN(const std::vector<Summary> backups, read_summaries(*repository, damaged));
  TextTable table{"BACKUP", "TIME", "PATH", "CLUSTER", ">FILES", ">SIZE", "STATE"};
  nlohmann::json all = nlohmann::json::array();
  for (const Summary& backup : backups) {
    all.push_back(summary_json(backup));
    std::string state = backup.from_snapshot ? "consistent" : "not point-in-time";
    if (backup.left_out > 0) state += ", " + std::to_string(backup.left_out) + " left out";
    table.row({std::to_string(backup.number), node::time_text(backup.time), printable(backup.path),
               backup.cluster.short_hex(), std::to_string(backup.files), human_size(backup.bytes), state});
  }
  out.text(table.to_text());
  out.put("backups", std::move(all));
  out.put("encrypted", repository->encrypted());
  show_problems(damaged, "damaged", out);
  if (damaged.count == 0) co_return Status();
  co_return Error(Code::damaged, counted(damaged.count, "backup", "backups") + " cannot be read");
}

Task<Status> run_verify(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  const bool removes = invocation.has("--remove-damaged");
  const Use use = removes ? Use::remove : Use::read;
  CO_ASSIGN_OR_RETURN(const auto repository, open_repository(env, invocation, invocation.arguments[0], use));
  remote::Progress progress(env.clock(), !out.json());
  CO_ASSIGN_OR_RETURN(const Verified found, co_await verify_backups(env, *repository, removes, progress));
  progress.end();
  out.put("backups", found.backups);
  out.put("objects", found.objects);
  out.put("bytes", found.bytes);
  out.put("damaged_backups", found.damaged_backups);
  show_problems(found.damaged_objects, "damaged_objects", out);
  show_problems(found.damaged_files, "damaged_files", out);
  if (found.backups == 0) co_return Error(Code::not_found, repository->directory() + " has no backup");
  const bool intact = found.damaged_objects.count == 0 && found.damaged_backups.empty();
  out.text(counted(found.backups, "backup", "backups") + ", " + counted(found.objects, "object", "objects") + ", " +
           human_size(found.bytes) + (intact ? ": no damage found\n" : "\n"));
  out.put("files_left_out", found.left_out);
  if (intact && found.left_out > 0)
    co_return Error(Code::damaged, "the latest backup lacks " + counted(found.left_out, "file", "files") +
                                       " that could not be read when it was made");
  if (intact) co_return Status();
  out.hint(!removes ? "use --remove-damaged, so that the next backup saves what the cluster still has of these objects"
                    : "the next backup saves what the cluster still has of the missing objects");
  co_return Error(Code::damaged, counted(found.damaged_objects.count, "object is", "objects are") + " damaged, and " +
                                     counted(found.damaged_backups.size(), "backup", "backups") +
                                     " cannot be restored completely");
}

Result<KeptBackups> kept_backups_of(const cli::Invocation& invocation) {
  KeptBackups wanted;
  for (const auto& [flag, count] : {std::pair("--keep-last", &wanted.last),
                                    {"--keep-daily", &wanted.daily},
                                    {"--keep-weekly", &wanted.weekly},
                                    {"--keep-monthly", &wanted.monthly}}) {
    ASSIGN_OR_RETURN(const std::optional<std::uint64_t> given, invocation.whole_number(flag));
    *count = given.value_or(0);
  }
  if ((wanted.last | wanted.daily | wanted.weekly | wanted.monthly) != 0) return wanted;
  return Error(Code::invalid_argument, "specify which backups to keep, for example with --keep-last 10");
}

Task<Status> run_prune(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const KeptBackups wanted, kept_backups_of(invocation));
  const bool dry_run = invocation.has("--dry-run");
  const std::string& directory = invocation.arguments[0];
  CO_ASSIGN_OR_RETURN(const auto repository,
                      open_repository(env, invocation, directory, dry_run ? Use::read : Use::remove));
  Problems damaged;
  CO_ASSIGN_OR_RETURN(const std::vector<Summary> backups, read_summaries(*repository, damaged));
  const std::vector<std::uint32_t> expired = expired_backups(backups, wanted);
  auto prune = [&]() -> Result<Pruned> { return dry_run ? Pruned() : prune_backups(*repository, expired); };
  auto pruned = co_await env.pool().run(prune);
  if (pruned.is(Code::damaged)) out.hint("to give this backup up, remove its file in " + directory + "/backups");
  if (!pruned.ok()) co_return pruned.error();
  for (const std::uint32_t number : expired)
    out.text((dry_run ? "would remove backup " : "removed backup ") + std::to_string(number) + "\n");
  out.text(counted(backups.size() - expired.size(), "backup stays", "backups stay") +
           (dry_run ? "\n" : "; " + human_size(pruned->bytes) + " freed\n"));
  out.put("removed", expired);
  out.put("objects_removed", pruned->objects);
  out.put("bytes_freed", pruned->bytes);
  co_return Status();
}

// An unreadable backup is never passed over: an older one would be restored unnoticed.
Result<Summary> chosen_backup(const Repository& repository, const cli::Invocation& invocation) {
  ASSIGN_OR_RETURN(const std::optional<std::uint64_t> wanted, invocation.whole_number("--backup"));
  std::optional<node::FileTime> limit;
  if (const auto text = invocation.text("--at")) {
    ASSIGN_OR_RETURN(limit, parse_time_limit(*text));
  }
  if (wanted && limit) return Error(Code::invalid_argument, "--at and --backup cannot be used together");
  ASSIGN_OR_RETURN(const std::vector<std::uint32_t> numbers, repository.numbers());
  for (auto number = numbers.rbegin(); number != numbers.rend(); ++number) {
    if (wanted && *wanted != *number) continue;
    ASSIGN_OR_RETURN(Summary summary, repository.summary(*number));
    if (!limit || summary.time <= *limit) return summary;
  }
  std::string which;
  if (wanted) which = " " + std::to_string(*wanted);
  if (limit) which = " from " + node::time_text(*limit) + " or earlier";
  return Error(Code::not_found, repository.directory() + " has no backup" + which);
}

Task<Status> run_ledger(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto repository, open_repository(env, invocation, invocation.arguments[0], Use::read));
  CO_ASSIGN_OR_RETURN(const Summary summary, chosen_backup(*repository, invocation));
  CO_RETURN_IF_ERROR(export_saved_ledger(*repository, summary, invocation.arguments[1]));
  out.put("backup", summary.number);
  out.text("exported the ledger of backup " + std::to_string(summary.number) + " to " + invocation.arguments[1] + "\n");
  co_return Status();
}

Result<RestoreOptions> restore_options(const cli::Invocation& invocation, const Summary& summary) {
  RestoreOptions options;
  ASSIGN_OR_RETURN(options.target, normal_path(invocation.arguments[1]));
  if (invocation.has("--resume") && invocation.has("--overwrite"))
    return Error(Code::invalid_argument, "--resume and --overwrite cannot be used together");
  if (invocation.has("--resume")) options.existing = Existing::keep;
  if (invocation.has("--overwrite")) options.existing = Existing::replace;
  ASSIGN_OR_RETURN(const std::string only, normal_path(invocation.text("--only").value_or(summary.path)));
  const std::string top = summary.path == "/" ? "" : summary.path;
  if (only != summary.path && !only.starts_with(top + "/"))
    return Error(Code::not_found,
                 "the backup is one of " + printable(summary.path) + ", and " + printable(only) + " is not below that");
  if (only != summary.path) options.part = only.substr(top.size());
  return options;
}

Task<Status> run_restore(Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(const auto repository, open_repository(at.env, invocation, invocation.arguments[0], Use::read));
  auto summary = chosen_backup(*repository, invocation);
  if (!summary.ok()) out.hint("'vortex backup list' shows the backups, and --backup selects one");
  if (!summary.ok()) co_return summary.error();
  CO_ASSIGN_OR_RETURN(RestoreOptions options, restore_options(invocation, *summary));
  if (summary->left_out > 0)
    out.warn("this backup lacks " + counted(summary->left_out, "file", "files") + " that could not be read");
  remote::Progress progress(at.env.clock(), !out.json());
  const bool whole = options.part.empty();
  if (whole) progress.expect(summary->bytes);
  Restored restored;
  const Status done = co_await restore_backup(at, *repository, *summary, std::move(options), progress, restored);
  progress.end();
  show_problems(restored.problems, "problems", out);
  show_problems(restored.caveats, "caveats", out);
  if (!done.ok() && !done.is(Code::damaged) && restored.files > 0)
    out.hint("correct the cause, then run the command again with --resume");
  CO_RETURN_IF_ERROR(done);
  out.put("backup", summary->number);
  out.put("time", node::time_text(summary->time));
  out.put("files", restored.files);
  out.put("directories", restored.directories);
  out.put("bytes", restored.bytes);
  out.put("kept", restored.kept);
  out.text("restored " + totals_text(restored.files, restored.directories, restored.bytes) + " from backup " +
           std::to_string(summary->number) + " of " + node::time_text(summary->time) +
           (restored.kept > 0 ? "; kept " + counted(restored.kept, "existing file", "existing files") : "") + "\n");
  out.put("accounts", restored.accounts);
  out.put("bucket_policies", restored.bucket_policies);
  if (restored.bucket_policies > 0)
    out.text("restored " + counted(restored.bucket_policies, "bucket policy", "bucket policies") + "\n");
  if (restored.accounts > 0)
    out.text("restored " + counted(restored.accounts, "account", "accounts") +
             " of users, groups and tenants; create their access keys and passwords again\n");
  out.put("files_left_out", summary->left_out);
  if (restored.problems.count == 0 && whole && summary->left_out > 0)
    co_return Error(Code::damaged, "everything in the backup was restored, but the backup is incomplete");
  if (restored.problems.count == 0) co_return Status();
  co_return Error(restored.damaged ? Code::damaged : Code::failed,
                  counted(restored.problems.count, "item was", "items were") + " not restored completely");
}

cli::Command backup_command(std::string name, std::string arguments, std::string summary, cli::Command::Run run,
                            std::vector<cli::Flag> flags, std::string details) {
  flags.push_back({"--passphrase-file", "FILE", "encrypt or decrypt with the first line of FILE"});
  details += "\n\nDIR can be s3://BUCKET/PREFIX, with credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.";
  return cli::declare("Disaster", std::move(name), std::move(arguments), std::move(summary), std::move(run),
                      cli::s3_options(std::move(flags)), std::move(details));
}

}  // namespace

std::vector<cli::Command> backup_commands() {
  return {
      backup_command(
          "backup create", "PATH DIR", "back up a directory tree to a local directory or an S3 store",
          remote::with_cluster_for_backup(run_create, remote::Subject::files),
          {{"--no-snapshot", "", "read the files as they change, without a snapshot"},
           {"--full", "", "list the whole tree, instead of asking the change feed"},
           {"--rate", "SIZE", "read at most SIZE per second, such as 50MiB (default: no limit)"}},
          "DIR is created if it does not exist. Content that it has already is not read again, so later backups are\n"
          "incremental, and the same command continues an interrupted one. The first backup decides whether DIR is\n"
          "encrypted.\n"
          "\n"
          "With an administration key (rwa:/) the backup is point-in-time, through a temporary snapshot.\n"
          "It then has the tenants and bucket policies of PATH, and for / also the users, groups and the ledger.\n"
          "It never has access keys or passwords.\n"
          "Files that cannot be read are listed and left out; then the exit status is 7, or 6 if they were denied."),
      backup_command("backup list", "DIR", "list the backups in a local directory or an S3 store",
                     cli::with_event_loop(run_list), {}, "This needs no cluster. Times are in UTC."),
      backup_command("backup verify", "DIR", "check that backups can be restored", cli::with_event_loop(run_verify),
                     {{"--remove-damaged", "", "remove damaged objects, so that the next backup saves them again"}},
                     "Reads everything in DIR and needs no cluster. The exit status is 7 if something is damaged."),
      backup_command(
          "backup ledger", "DIR FILE", "write the ledger of a backup to a new file", cli::with_event_loop(run_ledger),
          {{"--at", "TIME", "use the latest backup up to TIME in UTC"},
           {"--backup", "N", "use the backup with this number (default: the latest)"}},
          "The file is an export for 'vortex ledger verify' and 'vortex ledger prove'. This needs no cluster."),
      backup_command("backup prune", "DIR", "remove old backups and free their space", cli::with_event_loop(run_prune),
                     {{"--keep-last", "N", "keep the N latest backups"},
                      {"--keep-daily", "N", "keep the latest backup of each of N days"},
                      {"--keep-weekly", "N", "keep the latest backup of each of N weeks"},
                      {"--keep-monthly", "N", "keep the latest backup of each of N months"},
                      {"--dry-run", "", "only show which backups would be removed"}},
                     "A backup stays if any rule keeps it. Only days, weeks and months with a backup count, in UTC.\n"
                     "Backups with files left out do not take the place of complete ones."),
      backup_command(
          "restore", "DIR PATH", "restore a backup into the cluster",
          remote::with_cluster_for_backup(run_restore, remote::Subject::files),
          {{"--at", "TIME", "use the latest backup up to TIME in UTC, such as 2026-12-22 or '2026-12-22 02:08'"},
           {"--backup", "N", "use the backup with this number (default: the latest)"},
           {"--only", "SOURCE", "restore only this file or directory, by the path that it had in the cluster"},
           {"--resume", "", "keep files that exist, and add the missing ones"},
           {"--overwrite", "", "replace files that exist"}},
          "Restores a backup from the directory DIR to PATH, with owners, modes, times, links, holes, extended\n"
          "attributes and policies. With --only, PATH is the new path of SOURCE, not the directory to put it in.\n"
          "Without --resume or --overwrite, PATH must be missing or an empty directory. Files that are not in the\n"
          "backup are never removed. Quotas and schedules of snapshots are set last, and need an administration key.\n"
          "At their former path, buckets get their policies, but do not become public. Another cluster also gets the\n"
          "users, groups and tenants that it lacks. Without --only, the exit status is 7 if the backup is incomplete.\n"
          "\n"
          "For files that were removed recently, see 'vortex help trash restore'.")};
}

}  // namespace vnetfs::backup
