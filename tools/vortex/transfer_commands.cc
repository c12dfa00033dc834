// Commands that transfer data: store, fetch, cat, verify.
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/units.h"
#include "tools/cli/output.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"
#include "tools/remote/local_tree.h"
#include "tools/remote/remote.h"
#include "tools/remote/target.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using remote::Attempt;
using remote::Remote;
using remote::Transfer;

Result<remote::StoreParameters> store_parameters(const cli::Invocation& invocation) {
  remote::StoreParameters parameters{.if_absent = invocation.has("--if-absent"), .resume = invocation.has("--resume")};
  ASSIGN_OR_RETURN(parameters.if_version, invocation.whole_number("--if-version"));
  if (invocation.has("--replicas")) {
    ASSIGN_OR_RETURN(double replicas, invocation.number("--replicas", 0, 1));
    if (replicas > node::kReplicasMax)
      return Error(Code::invalid_argument, "--replicas must be at most " + std::to_string(node::kReplicasMax));
    parameters.replicas = static_cast<std::uint8_t>(replicas);
  }
  if (invocation.has("--append") && invocation.has("--offset"))
    return Error(Code::invalid_argument, "--append and --offset cannot be used together");
  if (invocation.has("--append")) parameters.offset = remote::StoreParameters::kAtEnd;
  if (auto text = invocation.text("--offset")) {
    ASSIGN_OR_RETURN(parameters.offset, parse_size(*text));
  }
  if (parameters.if_absent && parameters.if_version)
    return Error(Code::invalid_argument, "--if-absent and --if-version cannot be used together");
  return parameters;
}

// The bytes to store. Unreadable files are ignored here; storing them reports the error.
std::uint64_t local_size(const std::string& path) {
  std::error_code error;
  if (std::filesystem::is_regular_file(path, error)) return std::filesystem::file_size(path, error);
  std::uint64_t size = 0;
  if (!std::filesystem::is_directory(path, error)) return size;
  auto options = std::filesystem::directory_options::skip_permission_denied;
  for (std::filesystem::recursive_directory_iterator each(path, options, error), end; !error && each != end;
       each.increment(error)) {
    std::error_code unknown;
    if (each->is_regular_file(unknown) && !each->is_symlink(unknown)) size += each->file_size(unknown);
  }
  return size;
}

void report(const Transfer& done, cli::Output& out) {
  out.put("files", done.files);
  if (done.skipped > 0) out.text("skipped " + counted(done.skipped, "file", "files") + " without changes\n");
  out.put("skipped", done.skipped);
  out.put("left_out", done.special_files);
  if (done.xattrs_left_out > 0)
    out.warn("extended attributes were left out of " + counted(done.xattrs_left_out, "file", "files") +
             ": the local file system has refused them, or they are neither user.* nor access control lists");
  out.put("xattrs_left_out", done.xattrs_left_out);
  out.put("bytes_sent", done.bytes_sent);
  out.put("copies_found", done.copies_found);
  out.put("bytes", done.bytes);
  out.put("directories", done.directories);
}

// Lists what was not transferred. An error if there is any.
Status report_failures(const Transfer& done, const char* verb, cli::Output& out) {
  if (!done.keep_going) return Status();
  out.put("failures", done.failures);
  for (const std::string& failure : done.failures) out.warn(remote::printable(failure));
  if (done.failures.empty()) return Status();
  return Error(Code::failed,
               counted(done.failures.size(), "file or directory was", "files or directories were") + " not " + verb);
}

Task<Status> store_one(Remote& to, std::string source, std::string path, bool recursive,
                       remote::StoreParameters parameters, Transfer& done) {
  std::error_code error;
  if (source == "-" || !std::filesystem::is_directory(source, error))
    co_return co_await remote::store_file(to, source, path, parameters, done);
  if (recursive) co_return co_await remote::store_tree(to, source, path, parameters, done);
  co_return to.with_hint(Error(Code::is_directory, "cannot store " + source + ": is a directory"),
                         "'vortex store -r' stores a directory and its contents");
}

Task<Status> store(Remote& to, const cli::Invocation& invocation, cli::Output& out) {
  CO_ASSIGN_OR_RETURN(remote::StoreParameters parameters, store_parameters(invocation));
  const std::size_t sources = invocation.arguments.size() - 1;
  CO_ASSIGN_OR_RETURN(remote::Target target, co_await remote::find_target(to, invocation.arguments.back(), sources));
  const bool recursive = invocation.has("--recursive");
  remote::Progress progress(to.env.clock(), !out.json());
  Transfer done{.progress = &progress, .keep_going = recursive};
  for (std::size_t i = 0; i < sources && progress.shown(); ++i) progress.expect(local_size(invocation.arguments[i]));
  Status stored;
  for (std::size_t i = 0; i < sources && stored.ok(); ++i) {
    const std::string& source = invocation.arguments[i];
    std::string path = target.path;
    if (source != "-") path = target.for_source(source);
    stored = co_await store_one(to, source, std::move(path), recursive, parameters, done);
  }
  progress.end();
  Status complete = report_failures(done, "stored", out);
  CO_RETURN_IF_ERROR(stored);
  if (done.last) out.put("version", std::to_string(done.last->version));
  if (done.last) out.put("etag", to_hex(done.last->etag));
  report(done, out);
  co_return complete;
}

// Makes a directory of the cluster equal to a local one.
Task<Status> sync(Remote& to, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& source = invocation.arguments[0];
  const std::string& path = invocation.arguments[1];
  std::error_code error;
  if (!std::filesystem::is_directory(source, error))
    co_return Error(Code::not_directory, "cannot synchronize " + source + ": it is not a local directory");
  remote::StoreParameters parameters{.resume = true, .remove_others = invocation.has("--delete")};
  nlohmann::json changes = nlohmann::json::array();
  auto preview = [&](const std::string& action, const std::string& of) {
    out.text(action + " " + remote::printable(of) + "\n");
    if (out.json()) changes.push_back({{"action", action}, {"path", of}});
  };
  if (invocation.has("--dry-run")) parameters.preview = preview;
  remote::Progress progress(to.env.clock(), !out.json() && !parameters.preview);
  Transfer done{.progress = &progress, .keep_going = true};
  Status stored = co_await remote::store_tree(to, source, path, parameters, done);
  progress.end();
  Status complete = report_failures(done, "stored", out);
  CO_RETURN_IF_ERROR(stored);
  if (parameters.preview) out.put("changes", changes);
  out.put("removed", done.removed);
  out.text(counted(done.files, "file", "files") + (parameters.preview ? " to store, " : " stored, ") +
           std::to_string(done.skipped) + " unchanged, " + std::to_string(done.removed) +
           (parameters.preview ? " to remove\n" : " removed\n"));
  out.put("files", done.files);
  out.put("skipped", done.skipped);
  out.put("bytes", done.bytes);
  co_return complete;
}

// "FIRST-LAST", "FIRST-" or "-COUNT", as in HTTP.
Result<remote::Range> parse_range(const std::string& text) {
  std::size_t dash = text.find('-');
  const Error wrong = cli::invalid_value("--range", text, "FIRST-LAST, FIRST- or -COUNT");
  if (dash == std::string::npos) return wrong;
  const std::string before = text.substr(0, dash), after = text.substr(dash + 1);
  // With more digits, sums could overflow.
  if (std::max(before.size(), after.size()) > 18) return wrong;
  const auto first = cli::number_in<std::uint64_t>(before), last = cli::number_in<std::uint64_t>(after);
  if (before.empty() && last) return remote::Range{.from_end = last};
  if (first && after.empty()) return remote::Range{.offset = *first};
  if (!first || !last || *last < *first) return wrong;
  return remote::Range{.offset = *first, .length = *last - *first + 1};
}

Task<Status> fetch(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  remote::FetchParameters parameters{.resume = invocation.has("--resume")};
  if (auto text = invocation.text("--range")) {
    CO_ASSIGN_OR_RETURN(parameters.range, parse_range(*text));
    if (invocation.has("--recursive") || parameters.resume)
      co_return Error(Code::invalid_argument, "--range cannot be used together with -r or --resume");
  }
  const std::string& target = invocation.arguments.back();
  const std::size_t sources = invocation.arguments.size() - 1;
  std::error_code error;
  const bool stream = remote::is_stream(target), directory = !stream && std::filesystem::is_directory(target, error);
  if (sources > 1 && !directory && target != "-")
    co_return Error(Code::not_directory, "local target " + target + " is not a directory");
  remote::Progress progress(from.env.clock(), !out.json());
  Transfer done{.progress = &progress,
                .keep_going = invocation.has("--recursive") && !stream,
                .privileged = invocation.has("--privileged")};
  for (std::size_t i = 0; i < sources; ++i) {
    const std::string& source = invocation.arguments[i];
    std::string path = directory ? remote::below(target, remote::last_name(source)) : target;
    CO_ASSIGN_OR_RETURN(node::Inode inode, co_await from.lookup(source));
    bool is_tree = inode.type == node::FileType::directory;
    if (!is_tree) progress.expect(inode.size);
    if (is_tree && (stream || !invocation.has("--recursive"))) {
      if (!stream) out.hint("'vortex fetch -r' fetches a directory and its contents");
      co_return Error(Code::is_directory, "cannot fetch " + remote::printable(source) + ": is a directory");
    }
    if (is_tree) {
      CO_RETURN_IF_ERROR(co_await remote::fetch_tree(from, source, path, parameters.resume, done));
    } else if (stream) {
      CO_RETURN_IF_ERROR(co_await remote::fetch_to_stream(from, source, target, parameters.range, done));
    } else {
      CO_RETURN_IF_ERROR(co_await remote::fetch_file(from, source, path, parameters, done));
    }
  }
  progress.end();
  if (stream) {
    out.reserve_for_contents();
  } else {
    report(done, out);
    if (done.set_id_left_out > 0)
      out.warn("set-user-ID and set-group-ID bits were left out of " + counted(done.set_id_left_out, "file", "files") +
               " (use --privileged)");
    out.put("set_id_left_out", done.set_id_left_out);
  }
  co_return report_failures(done, "fetched", out);
}

Task<Status> cat(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  out.reserve_for_contents();
  Transfer done;
  for (const std::string& path : invocation.arguments)
    CO_RETURN_IF_ERROR(co_await remote::fetch_to_stream(from, path, "-", remote::Range(), done));
  co_return Status();
}

Task<Status> verify(Remote& from, const cli::Invocation& invocation, cli::Output& out) {
  remote::Progress progress(from.env.clock(), !out.json());
  remote::Verified seen{.progress = &progress};
  for (const std::string& path : invocation.arguments)
    CO_RETURN_IF_ERROR(co_await remote::verify_tree(from, path, seen));
  progress.end();
  for (const std::string& path : seen.damaged) out.text("damaged: " + remote::printable(path) + "\n");
  for (const std::string& path : seen.unreadable) out.text("unavailable: " + remote::printable(path) + "\n");
  out.text(counted(seen.checked, "file", "files") + " checked, " + std::to_string(seen.damaged.size()) + " damaged, " +
           std::to_string(seen.unreadable.size()) + " unavailable\n");
  out.put("checked", seen.checked);
  out.put("damaged", seen.damaged);
  out.put("unreadable", seen.unreadable);
  if (!seen.damaged.empty())
    co_return Error(Code::damaged, counted(seen.damaged.size(), "file is", "files are") + " damaged");
  if (!seen.unreadable.empty()) {
    out.hint("'vortex doctor' shows which are down");
    co_return Error(Code::unreachable, counted(seen.unreadable.size(), "file is", "files are") +
                                           " unavailable: the nodes or tiers that have the data do not respond");
  }
  co_return Status();
}

}  // namespace

std::vector<cli::Command> transfer_commands() {
  std::vector<cli::Command> all;
  all.push_back(cli::declare(
      "Files", "store", "SRC... DST", "store files, or standard input (-)", remote::with_files(store),
      {{"--recursive", "", "store directories and their contents", 'r'},
       {"--if-absent", "", "fail if the file already exists"},
       {"--if-version", "N", "replace the file only if it has version N"},
       {"--replicas", "N", "keep N copies of the data (default: by the policy of the directory)"},
       {"--resume", "", "skip files already stored with the same size and time"},
       {"--append", "", "append to an existing file"},
       {"--offset", "SIZE", "overwrite an existing file from this offset on"}},
      "If DST is a directory, each SRC is stored in it under its own name. Modes, owners, times, access control\n"
      "lists and the extended attributes user.* are kept, and with -r also links and special files.\n"
      "With -r, local files that cannot be read are listed at the end, and the exit status is 1.\n"
      "Chunks of 64 KiB and more that the cluster already has are not sent again, so repeating an interrupted store\n"
      "is fast. For a file of a single chunk, this usually holds only within its top directory."));
  all.push_back(cli::declare(
      "Files", "fetch", "SRC... DST", "fetch files, or write them to standard output (-)", remote::with_files(fetch),
      {{"--recursive", "", "fetch directories and their contents", 'r'},
       {"--privileged", "", "create devices, and keep the set-user-ID and set-group-ID bits of files"},
       {"--range", "FIRST-LAST", "fetch only these bytes; also FIRST- and -COUNT, as in HTTP"},
       {"--resume", "", "skip files that exist with the same size and time, and continue interrupted ones"}},
      "Modes, times, access control lists and the extended attributes user.* are kept, and the superuser also gets "
      "the\n"
      "owners. With --resume, what was fetched of an interrupted file is kept beside it under a name that begins with\n"
      ".vortex-part-. With -r, files that cannot be read are listed at the end, and the exit status is not 0.\n"
      "Use --privileged only if you trust all keys that can write to SRC: they choose modes and owners freely."));
  all.push_back(cli::declare(
      "Files", "sync", "DIR PATH", "store what has changed in a local directory", remote::with_files(sync),
      {{"--delete", "", "remove files and extended attributes below PATH that DIR does not have"},
       {"--dry-run", "", "show what would be done", 'n'}},
      "Stores the files of DIR, and of all directories below, that PATH does not have with the same size and time.\n"
      "'vortex fetch -r --resume' does the same in the other direction."));
  all.push_back(cli::declare("Files", "cat", "PATH...", "print the contents of files", remote::with_files(cat)));
  all.push_back(cli::declare(
      "Files", "verify", "PATH...", "read files or directory trees and verify every byte", remote::with_files(verify),
      {},
      "Of erasure-coded data, every available shard is read, including parity. A file counts as damaged if a shard\n"
      "does not match its content. Missing copies and shards are not reported while the file can be read.\n"
      "Of objects with SSE-C, the ciphertext is verified, which needs no key."));
  return all;
}

}  // namespace vnetfs
