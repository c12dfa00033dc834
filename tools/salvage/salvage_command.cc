#include "tools/salvage/salvage_command.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <nlohmann/json.hpp>

#include "base/real/key_sources.h"
#include "tools/cli/event_loop.h"
#include "tools/cli/output.h"
#include "tools/cli/text_table.h"
#include "tools/remote/file_text.h"
#include "tools/salvage/salvage.h"

namespace vnetfs::salvage {

namespace {

namespace fs = std::filesystem;
using remote::printable;

// Limits the lists of files that are not whole, and of damage, in JSON. The report has all.
constexpr std::size_t kListedInJsonMax = 1000;

// Returns its absolute path.
Result<std::string> prepare_output(const std::string& given, const std::vector<std::string>& sources) {
  std::error_code error;
  std::string top = fs::weakly_canonical(fs::absolute(given, error), error).string();
  if (error) return remote::local_error(error.value(), "create", "local directory " + given);
  for (const std::string& source : sources)
    if ((top + "/").starts_with(remote::below(fs::weakly_canonical(source, error).string(), "")))
      return Error(Code::invalid_argument, given + " is in " + source + ", to which nothing is written");
  if (::mkdir(top.c_str(), 0700) == 0) return top;
  if (errno != EEXIST) return remote::local_error(errno, "create", "local directory " + given);
  if (!fs::is_directory(top, error) || !fs::is_empty(top, error))
    return Error(Code::not_empty, given + " exists and is not an empty directory");
  // Other users must not reach device files and set-user-ID programs. Some file systems have no modes.
  fs::permissions(top, fs::perms::owner_all, error);
  return top;
}

// The report gets its name when everything is durable.
Status finish_output(const std::string& top) {
  const remote::Descriptor directory(::open(top.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC), true, top);
  const bool done = ::syncfs(directory.number()) == 0 &&
                    ::rename((top + "/report.unfinished").c_str(), (top + "/report.txt").c_str()) == 0;
  return done ? Status() : remote::local_error(errno, "write", "local directory " + top);
}

std::string counts_text(const Report::Counts& counts) {
  return std::to_string(counts[0]) + " whole, " + std::to_string(counts[1]) + " partial, " + std::to_string(counts[2]) +
         " lost";
}

nlohmann::json counts_json(const Report::Counts& counts) {
  return {{"whole", counts[0]}, {"partial", counts[1]}, {"lost", counts[2]}};
}

std::string summary_text(const Report& report, const Metadata& metadata, const DamageList& damage) {
  std::string text = "partitions  " + std::to_string(metadata.partitions()) + ": " +
                     std::to_string(metadata.missing().size()) + " missing, " +
                     std::to_string(metadata.incomplete().size()) + " incomplete\n";
  if (!metadata.recovered().empty())
    text += "            " + std::to_string(metadata.recovered().size()) + " rebuilt by 'vortex recover'\n";
  text += "files       " + counts_text(report.files) + ", in " +
          counted(report.directories, "directory", "directories") + "\n";
  if (report.unattached > 0)
    text += "            " + counted(report.unattached, "directory", "directories") + " in lost+found\n";
  if (report.trash != Report::Counts()) text += "trash       " + counts_text(report.trash) + "\n";
  text +=
      "chunks      " + std::to_string(report.chunks) + ": " + std::to_string(report.chunks_in_files) + " in files\n";
  text += "unnamed     " + counts_text(report.unnamed) + "\n";
  text += "size        " + human_size(report.bytes) + "\n";
  if (report.attributes_lost > 0)
    text += "attributes  not all could be set for " + counted(report.attributes_lost, "file", "files") + "\n";
  return text + "damage      " +
         (damage.listed().empty() ? "none found" : counted(damage.listed().size(), "place", "places")) + "\n";
}

void put_summary(const Report& report, const Metadata& metadata, const DamageList& damage, cli::Output& out) {
  out.put("partitions", metadata.partitions());
  out.put("partitions_missing", metadata.missing());
  out.put("partitions_incomplete", metadata.incomplete());
  std::vector<std::uint32_t> recovered;
  for (const auto& partition : metadata.recovered()) recovered.push_back(partition.first);
  out.put("partitions_recovered", recovered);
  out.put("trash", counts_json(report.trash));
  out.put("files", counts_json(report.files));
  out.put("unnamed", counts_json(report.unnamed));
  out.put("directories", report.directories);
  out.put("directories_unattached", report.unattached);
  out.put("chunks", report.chunks);
  out.put("chunks_in_files", report.chunks_in_files);
  out.put("bytes", report.bytes);
  nlohmann::json places = nlohmann::json::array();
  // One missing file of values must not crowd out the other files. The report has all places.
  constexpr std::size_t kPlacesOfFileMax = 20;
  std::map<std::string, std::size_t> places_of;
  for (const Damage& place : damage.listed())
    if (++places_of[place.file] <= kPlacesOfFileMax && places.size() < kListedInJsonMax)
      places.push_back({{"file", place.file}, {"offset", place.offset}, {"what", place.what}});
  out.put("damage", std::move(places));
}

Status verdict(const Report& report, const Metadata& metadata, cli::Output& out) {
  if (!metadata.missing().empty() || !metadata.incomplete().empty()) {
    out.hint("add the directories of more nodes, and those that were given as --meta-dir");
    return Error(Code::damaged, "the metadata is incomplete: files may be missing, outdated or without their names");
  }
  std::uint64_t harmed = 0;
  for (const Report::Counts& counts : {report.files, report.trash, report.unnamed}) harmed += counts[1] + counts[2];
  if (harmed == 0) return Status();
  out.hint("add the directories of more nodes, if there are any");
  return Error(Code::damaged, counted(harmed, "file is", "files are") + " partial or lost");
}

// What salvage does not write, even if it is intact.
std::string left_out_text(bool as_backup, cli::Output& out) {
  std::vector<std::string> kinds{"access keys", "passwords", "cluster settings", "snapshots", "the ledger"};
  auto listed = [](const std::vector<std::string>& names) {
    std::string text;
    for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
    return text;
  };
  std::string text = "left out    " + listed(kinds) + "\n";
  if (!as_backup) {
    const std::vector<std::string> more{"object locks", "policies", "quotas", "bucket settings",
                                        "users",        "groups",   "tenants"};
    text += "            without --backup also " + listed(more) + "\n";
    kinds.insert(kinds.end(), more.begin(), more.end());
  }
  out.put("left_out", kinds);
  return text;
}

// /tmp is often in memory.
std::string directory_for_scratch() {
  const char* chosen = std::getenv("TMPDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/var/tmp";
}

Task<Status> salvage_as_backup(Env& env, Remains remains, OutputTree& tree, std::string directory, ClusterId cluster,
                               remote::Progress& progress, Report& report) {
  CO_ASSIGN_OR_RETURN(const auto repository,
                      backup::Repository::open(backup::local_storage(directory), backup::Repository::Use::add,
                                               std::nullopt, env.random()));
  BackupOutput saved(env, *repository, cluster);
  const Outputs outputs{&tree, &saved};
  CO_RETURN_IF_ERROR(co_await salvage_files(env, remains, outputs, progress, report));
  // How many files are missing with their metadata is unknown.
  const bool in_doubt = !remains.metadata.missing().empty() || !remains.metadata.incomplete().empty();
  co_return co_await saved.finish(
      std::max<std::uint64_t>(report.files[1] + report.files[2] + report.unattached, in_doubt));
}

Task<Status> run_salvage(Env& env, const cli::Invocation& invocation, cli::Output& out) {
  if (!invocation.has("--list") && !invocation.has("--to"))
    co_return Error(Code::invalid_argument, "say where to write the files with --to, or use --list");
  const bool as_backup = invocation.has("--backup");
  if (as_backup && invocation.has("--list"))
    co_return Error(Code::invalid_argument, "--backup and --list cannot be used together");
  CO_ASSIGN_OR_RETURN(const UserKeys keys, read_key_files(invocation.texts("--encryption-key")));
  DamageList damage;
  CO_ASSIGN_OR_RETURN(const Sources sources, find_sources(invocation.arguments, damage, keys));
  const Cipher temporary(SecretKey::generate(env.random()), env.random());
  ScratchSpace scratch{directory_for_scratch(), invocation.has("--encryption-key") ? &temporary : nullptr};
  Report report;
  std::string top;
  std::optional<OutputTree> output;
  std::ofstream file;
  if (!invocation.has("--list")) {
    CO_ASSIGN_OR_RETURN(top, prepare_output(*invocation.text("--to"), invocation.arguments));
    scratch.directory = top;
    output.emplace(top, scratch, report, invocation.has("--privileged"));
    file.open(top + "/report.unfinished");
  }
  auto print = [&](const std::string& line) { output ? static_cast<void>(file << line) : out.text(line); };
  nlohmann::json entries = nlohmann::json::array();
  report.on_file = [&](const std::string& path, const Outcome& outcome) {
    print(std::string(name_of(outcome.state)) + "\t" + std::to_string(outcome.size) + "\t" + printable(path) +
          (outcome.detail.empty() ? "" : "\t" + printable(outcome.detail)) + "\n");
    if (out.json() && (!output || (outcome.state != State::whole && entries.size() < kListedInJsonMax)))
      entries.push_back(
          {{"path", path}, {"state", name_of(outcome.state)}, {"size", outcome.size}, {"detail", outcome.detail}});
  };
  Metadata metadata(scratch, damage);
  ChunkCopies chunks(scratch);
  CO_RETURN_IF_ERROR(co_await metadata.load(env, sources));
  CO_RETURN_IF_ERROR(co_await chunks.load(env, sources, damage));
  TieredChunks tiers;
  co_await tiers.load(env, sources, invocation.texts("--tier"), damage);
  remote::Progress progress(env.clock(), output && !out.json());
  const Remains remains{metadata, chunks, tiers, damage, scratch};
  if (as_backup) {
    CO_RETURN_IF_ERROR(
        co_await salvage_as_backup(env, remains, *output, top + "/backup", sources.cluster, progress, report));
  } else {
    const Outputs outputs{output ? &*output : nullptr};
    CO_RETURN_IF_ERROR(co_await salvage_files(env, remains, outputs, progress, report));
  }
  progress.end();
  for (const Damage& place : damage.listed())
    print("damage\t" + std::to_string(place.offset) + "\t" + printable(place.file) + "\t" + printable(place.what) +
          "\n");
  const std::string summary = summary_text(report, metadata, damage) + (output ? left_out_text(as_backup, out) : "");
  out.text(summary);
  put_summary(report, metadata, damage, out);
  out.put("entries", std::move(entries));
  if (output) {
    file << "\n" << summary;
    file.close();
    if (!file) co_return Error(Code::io_error, "cannot write the report in " + top);
    CO_RETURN_IF_ERROR(finish_output(top));
    out.text("report      " + top + "/report.txt\n");
  }
  co_return verdict(report, metadata, out);
}

}  // namespace

cli::Command salvage_command() {
  cli::Command command{.name = "salvage", .group = "Disaster", .arguments = "--from DIR...", .arguments_min = 1};
  command.arguments_max = cli::Command::kAny;
  command.summary = "extract files from the disks of a dead cluster";
  command.flags = {{"--from", "", "precedes the data directories, raw devices, and directories given as --meta-dir"},
                   {"--to", "OUT", "write to this new or empty local directory"},
                   {"--backup", "", "write a backup for 'vortex restore', with object locks, settings and users"},
                   {"--privileged", "", "create devices, and keep the set-user-ID and set-group-ID bits of files"},
                   {"--encryption-key", "FILE", "decrypt with this key; can be repeated"},
                   {"--tier", "DIR", "read a tier from this copy instead of its store; can be repeated"},
                   {"--list", "", "only list what the disks have, without verifying chunks"}};
  command.details =
      "Needs no running node and no access key, and never writes to the sources. Give as many disks as there are: "
      "what\n"
      "is damaged on one is taken from the others.\n"
      "\n"
      "OUT/files        the files that are whole, under their full names\n"
      "OUT/backup       the same with --backup; it is not encrypted\n"
      "OUT/trash        the files that were in the trash, under their former names\n"
      "OUT/partial      files of which parts are missing; these are zeros\n"
      "OUT/lost+found   directories, files and chunks whose names are lost, and deleted data that was not erased yet\n"
      "OUT/report.txt   each file as whole, partial or lost, and the damage that was found\n"
      "\n"
      "Temporary files take up to 3 KiB for each file, in OUT, or with --list in $TMPDIR (default: /var/tmp).\n"
      "The exit status is 7 unless all metadata was found and all files are whole.";
  command.run = cli::with_event_loop(run_salvage);
  return command;
}

}  // namespace vnetfs::salvage
