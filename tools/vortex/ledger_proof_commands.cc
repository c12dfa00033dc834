// Commands that export the ledger, and verify and prove its entries without a cluster.
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "base/hash.h"
#include "net/messages/ledger.h"
#include "node/client/transfer/fetcher.h"
#include "node/model/access/tenant_names.h"
#include "node/model/ledger/content_digest.h"
#include "node/model/schema/path.h"
#include "tools/cli/text.h"
#include "tools/cli/text_table.h"
#include "tools/commands/ledger_view.h"
#include "tools/remote/file_text.h"
#include "tools/remote/remote.h"
#include "tools/vortex/commands.h"

namespace vnetfs {

namespace {

using node::SignedCheckpoint;

struct EvidenceFile {
  std::string path;
  std::ifstream stream;
  std::uint64_t size = 0;
  std::optional<node::LedgerGap> last_gap;  // that read_export() has passed

  static Result<EvidenceFile> open(const std::string& name) {
    std::error_code error;
    const std::uint64_t bytes = std::filesystem::file_size(name, error);
    if (error) return Error(Code::invalid_argument, "cannot read " + name + ": " + error.message());
    EvidenceFile file{name, std::ifstream(name, std::ios::binary), bytes};
    if (!file.stream) return Error(Code::invalid_argument, "cannot read " + name + ": " + std::strerror(errno));
    return file;
  }
  std::istream& from_start() {
    stream.clear();
    return stream.seekg(0);
  }
  Result<SignedCheckpoint> read_export(const node::VisitEntry& visit) {
    last_gap.reset();
    auto checkpoint = node::read_export(from_start(), visit, [this](const node::LedgerGap& gap) {
      last_gap = gap;
      return Status();
    });
    if (!checkpoint.ok()) return std::move(checkpoint).error().with_context(path);
    return checkpoint;
  }
  // An open file that was moved is changed under a path that it does not have any more.
  bool is_content_in(const node::LedgerEvent& event) {
    return !event.action.ends_with(" moved") && node::has_content(stream, size, event.content);
  }
};

Error cannot_write_evidence(const std::string& path) {
  return Error(Code::failed, "cannot write " + path + ": " + std::strerror(errno));
}

Task<Status> write_export(node::RemoteLedger ledger, SignedCheckpoint checkpoint, std::string path, cli::Output& out) {
  std::ofstream file(path, std::ios::binary);
  const node::VisitEntry write = [&](const std::string& entry, const node::MerkleTree&) {
    return file << entry << '\n' ? Status() : cannot_write_evidence(path);
  };
  ledger.visit_gap = [&](const node::LedgerGap& gap) {
    out.warn(gap.to_text());
    return write(gap.to_line(), gap.tree);
  };
  if (!file) co_return cannot_write_evidence(path);
  CO_ASSIGN_OR_RETURN(const node::MerkleTree tree, co_await ledger.read(0, checkpoint.size, write));
  if (tree.root() != checkpoint.root)
    co_return Error(Code::damaged, "the entries in the cluster are not those that its checkpoint covers");
  co_return file << '\n' << checkpoint.text << std::flush ? Status() : cannot_write_evidence(path);
}

Task<Status> ledger_export(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  // An earlier export may be the only evidence of what the ledger was.
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) co_return Error(Code::exists, path + " exists; choose another name");
  node::RemoteLedger ledger(at.session, at.timeout);
  CO_ASSIGN_OR_RETURN(const SignedCheckpoint checkpoint, co_await fresh_checkpoint(ledger, out));
  CO_RETURN_IF_ERROR(co_await write_export(ledger, checkpoint, path, out));
  out.text("exported " + counted(checkpoint.size, "entry", "entries") + " to " + path + "\n");
  co_return Status();
}

struct AttestingSink final : node::ByteSink {
  Task<Status> write(std::uint64_t, Buffer bytes) override {
    hash.update(bytes.view());
    co_return Status();
  }
  Task<Status> hole(std::uint64_t, std::uint64_t length) override {
    for (ByteVector zeros; length > 0; length -= zeros.size()) {
      zeros.resize(std::min<std::uint64_t>(length, kMiB), 0);
      hash.update(zeros);
    }
    co_return Status();
  }
  Sha256 hash;
};

Task<Status> ledger_attest(remote::Remote& at, const cli::Invocation& invocation, cli::Output& out) {
  const std::string& path = invocation.arguments[0];
  AttestingSink sink;
  node::Fetcher fetcher(at.env, at.files, at.holders);
  const auto file = co_await fetcher.fetch(path, sink, node::FetchOptions());
  if (!file.ok()) co_return at.failed(remote::Attempt::read, path, file.error());
  const net::AttestFileRequest request{path, file->etag, sink.hash.finish()};
  CO_RETURN_IF_ERROR(co_await at.session.ask<net::AttestFile>(request, at.timeout));
  out.put("sha256", request.sha256.hex());
  out.text("recorded the SHA-256 " + request.sha256.hex() + "\n");
  co_return Status();
}

// Checkpoints that the user trusts, with the names of their files.
using TrustedCheckpoints = std::multimap<std::uint64_t, std::pair<std::string, SignedCheckpoint>>;

Result<SignedCheckpoint> verify_export(EvidenceFile& file, const TrustedCheckpoints& trusted) {
  return file.read_export([&trusted](const std::string&, const node::MerkleTree& before) -> Status {
    for (auto [each, end] = trusted.equal_range(before.size); each != end; ++each)
      if (each->second.second.root != before.root()) return history_rewritten(each->second.first);
    return Status();
  });
}

Result<SignedCheckpoint> verify_proof(const std::string& text, const std::optional<std::string>& copy,
                                      std::vector<ShownEntry>& proven) {
  ASSIGN_OR_RETURN(const node::EntryProof proof, node::EntryProof::parse(text));
  ASSIGN_OR_RETURN(const node::LedgerEvent event, node::LedgerEvent::parse(proof.entry));
  proven.push_back({proof.index, event});
  if (!copy) return proof.checkpoint;
  ASSIGN_OR_RETURN(EvidenceFile file, EvidenceFile::open(*copy));
  if (!file.is_content_in(event))
    return Error(Code::damaged, *copy + " does not have the content that the proof names");
  return proof.checkpoint;
}

Status ledger_verify(const cli::Invocation& invocation, cli::Output& out) {
  TrustedCheckpoints trusted;
  for (const std::string& path : invocation.texts("--checkpoint")) {
    ASSIGN_OR_RETURN(const SignedCheckpoint checkpoint, read_checkpoint_file(path));
    trusted.emplace(checkpoint.size, std::pair(path, checkpoint));
  }
  ASSIGN_OR_RETURN(EvidenceFile file, EvidenceFile::open(invocation.arguments[0]));
  const std::string text = node::read_signed_text(file.stream);
  const bool is_proof = text.starts_with(node::EntryProof::kFirstLine);
  const std::optional<std::string> copy = invocation.text("--content"), signer = invocation.text("--signer");
  if (copy && !is_proof)
    return Error(Code::invalid_argument, "--content needs a proof; 'vortex ledger prove' makes one");
  std::vector<ShownEntry> proven;
  ASSIGN_OR_RETURN(const SignedCheckpoint own,
                   is_proof ? verify_proof(text, copy, proven) : verify_export(file, trusted));
  if (signer && signer != own.signer()) return Error(Code::damaged, file.path + " is signed by another key");
  for (const auto& [size, named] : trusted) {
    if (is_proof && size != own.size)
      return Error(Code::invalid_argument, "the proof is for another checkpoint than " + named.first +
                                               "; use --signer, or make it with 'ledger prove --checkpoint'");
    if (named.second.key != own.key || size > own.size || (size == own.size && named.second.root != own.root))
      return history_rewritten(named.first);
  }
  if (file.last_gap)
    return Error(Code::damaged, file.last_gap->to_text() + ". The later ones match the checkpoint of " + file.path +
                                    "; only an older export can prove earlier ones");
  out.put_all({{"size", own.size}, {"signer", own.signer()}, {"trusted", signer || !trusted.empty()}});
  if (is_proof) out.put("entry", ledger_entry_json(proven.front()));
  out.text(is_proof ? ledger_table(proven) + "the proof is valid\n"
                    : counted(own.size, "entry is", "entries are") + " intact\n");
  if (!signer && trusted.empty())
    out.warn("anyone could have signed this; use --checkpoint or --signer to verify who did");
  return Status();
}

// Whether the path may have another content after the event, or none.
bool may_replace(const node::LedgerEvent& event, const std::string& path) {
  if (event.action == "policy set" && event.detail.contains("audit=off")) return node::is_at_or_below(path, event.path);
  if (event.action == "rename" && node::is_at_or_below(path, event.from)) return true;
  if (event.action.starts_with("rename") || event.action.starts_with("exchange"))
    return node::is_at_or_below(path, event.path);
  return event.path == path && (event.action == "write" || event.action == "remove" || !event.content.empty());
}

// The first entry that gives the path this content; with a time, only one that is still valid then.
class ContentSearch {
 public:
  ContentSearch(std::string path, EvidenceFile& copy, std::optional<std::string> time)
      : path_(std::move(path)), copy_(copy), time_(std::move(time)) {}

  Status visit(const std::string& entry, const node::MerkleTree& before) {
    ASSIGN_OR_RETURN(node::LedgerEvent event, node::LedgerEvent::parse(entry));
    if (time_ ? event.time.substr(0, time_->size()) > *time_ : found.has_value()) return Status();
    // The file may be written through another name. The detail begins with its inode.
    const bool same_file = found && event.action.starts_with("write") && inode_in(event) == inode_in(found->event);
    if (!same_file && (event.action.ends_with(" moved") || !may_replace(event, path_))) return Status();
    if (event.path != path_ || !copy_.is_content_in(event)) {
      found.reset();
    } else if (!found || inode_in(event) != inode_in(found->event)) {
      found = ShownEntry{before.size, std::move(event)};
    }
    return Status();
  }
  std::optional<ShownEntry> found;

 private:
  static std::string inode_in(const node::LedgerEvent& event) { return event.detail.substr(0, event.detail.find(' ')); }

  const std::string path_;
  EvidenceFile& copy_;
  const std::optional<std::string> time_;
};

bool is_ledger_time(std::string text) {
  std::ranges::replace_if(text, [](char c) { return c >= '0' && c <= '9'; }, '0');
  return text == "0000-00-00" || text == "0000-00-00 00:00:00" || text == "0000-00-00 00:00:00.000000";
}

Result<std::string> proof_of(EvidenceFile& file, std::uint64_t index, SignedCheckpoint checkpoint) {
  if (index >= checkpoint.size)
    return Error(Code::not_found, "the checkpoint is older than the entry with this content");
  node::EntryProof proof{.index = index, .checkpoint = std::move(checkpoint)};
  std::optional<node::MerkleProver> prover;
  RETURN_IF_ERROR(file.read_export([&](const std::string& entry, const node::MerkleTree& before) {
    if (before.size == index) prover = node::MerkleProver::inclusion(before, proof.checkpoint.size);
    if (before.size == index) proof.entry = entry;
    if (prover) prover->add(node::leaf_hash(entry));
    return Status();
  }));
  if (prover) proof.hashes = prover->proof();
  RETURN_IF_ERROR(node::EntryProof::parse(proof.to_text()));
  return proof.to_text();
}

Status ledger_prove(const cli::Invocation& invocation, cli::Output& out) {
  const std::optional<std::string> time = invocation.text("--at");
  if (time && !is_ledger_time(*time))
    return cli::invalid_value("--at", *time, "a time in UTC, such as '2026-11-20 10:26:37'");
  ASSIGN_OR_RETURN(EvidenceFile file, EvidenceFile::open(invocation.arguments[0]));
  ASSIGN_OR_RETURN(const node::Path path, node::Path::parse(invocation.arguments[1]));
  ASSIGN_OR_RETURN(EvidenceFile copy, EvidenceFile::open(invocation.arguments[2]));
  ContentSearch search(path.to_string(), copy, time);
  ASSIGN_OR_RETURN(SignedCheckpoint checkpoint, file.read_export(std::bind_front(&ContentSearch::visit, &search)));
  if (const auto gap = file.last_gap; gap && search.found && search.found->index < gap->first) {
    search.found.reset();
    RETURN_IF_ERROR(file.read_export([&](const std::string& entry, const node::MerkleTree& before) {
      return before.size < gap->first ? Status() : search.visit(entry, before);
    }));
    if (!search.found) return Error(Code::damaged, gap->to_text() + ", so only an older export can prove earlier ones");
  }
  if (!search.found) {
    out.hint(
        "for files that are very large, changed in place or not audited, 'vortex ledger attest' records the content");
    return Error(Code::not_found, "no entry says that " + remote::printable(path.to_string()) + " had the content of " +
                                      copy.path + (time ? " at " + *time : ""));
  }
  if (const std::optional<std::string> other = invocation.text("--checkpoint")) {
    ASSIGN_OR_RETURN(checkpoint, read_checkpoint_file(*other));
  }
  ASSIGN_OR_RETURN(const std::string proof, proof_of(file, search.found->index, std::move(checkpoint)));
  out.put_all({{"entry", ledger_entry_json(*search.found)}, {"proof", proof}});
  out.text(proof);
  return Status();
}

}  // namespace

std::vector<cli::Command> ledger_proof_commands() {
  return {
      cli::declare("Administration", "ledger export", "FILE", "write the ledger and its checkpoint to a new file",
                   remote::with_cluster(ledger_export)),
      cli::declare("Administration", "ledger attest", "PATH", "read a file, and record its SHA-256 in the ledger",
                   remote::with_files(ledger_attest)),
      cli::declare("Administration", "ledger verify", "FILE", "verify an export or a proof, without a cluster",
                   ledger_verify,
                   {{"--checkpoint", "FILE", "require that it agrees with this checkpoint; can be repeated"},
                    {"--signer", "KEY", "require that it is signed by this key, from 'ledger checkpoint --json'"},
                    {"--content", "FILE", "require that the proof is about the content of this local file"}}),
      cli::declare(
          "Administration", "ledger prove", "EXPORT PATH FILE",
          "print a proof that a path had the content of a local file", ledger_prove,
          {{"--at", "TIME", "require that it had the content at this time, such as '2026-11-20 10:26:37' (UTC)"},
           {"--checkpoint", "FILE", "prove it for this checkpoint (default: that of the export)"}},
          "It needs no cluster. The proof contains one entry, and reveals nothing about the others but their number.")};
}

}  // namespace vnetfs
