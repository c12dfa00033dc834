#include "node/model/ledger/signed_checkpoint.h"

#include "base/base64.h"
#include "base/hash.h"
#include "node/model/ledger/text_fields.h"

namespace vnetfs::node {

namespace {

constexpr std::string_view kOriginPrefix = "vortex-ledger/";
constexpr std::size_t kKeyIdBytes = 4;

std::string origin_of(const net::PublicKey& key) { return std::string(kOriginPrefix) + to_hex(key); }
std::string typed_key(const net::PublicKey& key) { return std::string("\x01").append(as_text(key)); }
std::string signature_prefix(const net::PublicKey& key) { return "— " + origin_of(key) + " "; }

ByteVector key_id_of(const net::PublicKey& key) {
  const Id hash = sha256(as_bytes(origin_of(key) + "\n" + typed_key(key)));
  return to_vector(ByteView(hash.bytes).first(kKeyIdBytes));
}

std::string signed_part(const SignedCheckpoint& of) {
  return origin_of(of.key) + "\n" + std::to_string(of.size) + "\n" + to_base64(of.root.bytes) + "\n";
}

bool read_base64(std::string_view text, MutableBytes into) {
  const std::optional<ByteVector> bytes = from_base64(text);
  if (!bytes || bytes->size() != into.size() || to_base64(*bytes) != text) return false;
  std::ranges::copy(*bytes, into.begin());
  return true;
}

bool is_signature_of(const SignedCheckpoint& checkpoint, std::string_view line) {
  net::Signature signature;
  std::array<std::uint8_t, kKeyIdBytes + sizeof(signature)> bytes;
  if (!take_prefix(line, signature_prefix(checkpoint.key)) || !read_base64(line, bytes)) return false;
  std::copy(bytes.begin() + kKeyIdBytes, bytes.end(), signature.begin());
  return to_vector(ByteView(bytes).first(kKeyIdBytes)) == key_id_of(checkpoint.key) &&
         net::verify_signature(checkpoint.key, as_bytes(signed_part(checkpoint)), signature);
}

std::string hash_lines(const std::vector<Id>& hashes) {
  std::string lines;
  for (const Id& hash : hashes) lines += to_base64(hash.bytes) + "\n";
  return lines;
}

}  // namespace

SignedCheckpoint SignedCheckpoint::sign(const net::Identity& signer, const MerkleTree& tree) {
  SignedCheckpoint made{signer.public_key(), tree.size, tree.root()};
  made.text = signed_part(made);
  ByteVector signature = key_id_of(made.key);
  std::ranges::copy(signer.sign(as_bytes(made.text)), std::back_inserter(signature));
  made.text += "\n" + signature_prefix(made.key) + to_base64(signature) + "\n";
  return made;
}

Result<SignedCheckpoint> SignedCheckpoint::parse(std::string_view text) {
  SignedCheckpoint read{.text = std::string(text)};
  std::string_view rest = text;
  const bool named = take_prefix(rest, kOriginPrefix) && from_hex(take_field(rest, '\n'), read.key);
  read.size = decimal_field(take_field(rest, '\n')).value_or(0);
  if (!named || !read_base64(take_field(rest, '\n'), read.root.bytes) || !take_prefix(text, signed_part(read) + "\n"))
    return Error(Code::damaged, "the checkpoint is missing or malformed");
  while (!text.empty())
    if (is_signature_of(read, take_field(text, '\n'))) return read;
  return Error(Code::damaged, "the checkpoint has no valid signature");
}

std::string SignedCheckpoint::signer() const {
  return origin_of(key) + "+" + to_hex(key_id_of(key)) + "+" + to_base64(as_bytes(typed_key(key)));
}

std::string SignedCheckpoint::witness_request(std::uint64_t old_size, const std::vector<Id>& consistency) const {
  return "old " + std::to_string(old_size) + "\n" + hash_lines(consistency) + "\n" + text;
}

std::string EntryProof::to_text() const {
  return std::string(kFirstLine) + "\nextra " + to_base64(as_bytes(entry)) + "\nindex " + std::to_string(index) + "\n" +
         hash_lines(hashes) + "\n" + checkpoint.text;
}

Result<EntryProof> EntryProof::parse(std::string_view text) {
  const Error malformed(Code::damaged, "the proof is malformed");
  if (take_field(text, '\n') != kFirstLine || !take_prefix(text, "extra ")) return malformed;
  const std::optional<ByteVector> extra = from_base64(take_field(text, '\n'));
  const auto number = take_prefix(text, "index ") ? decimal_field(take_field(text, '\n')) : std::nullopt;
  if (!extra || !number) return malformed;
  EntryProof proof{std::string(as_text(*extra)), *number};
  for (std::string_view line = take_field(text, '\n'); !line.empty(); line = take_field(text, '\n'))
    if (!read_base64(line, proof.hashes.emplace_back().bytes)) return malformed;
  ASSIGN_OR_RETURN(proof.checkpoint, SignedCheckpoint::parse(text));
  if (proves_inclusion(proof.hashes, leaf_hash(proof.entry), proof.index, proof.checkpoint.size, proof.checkpoint.root))
    return proof;
  return Error(Code::damaged, "the proof does not lead from its entry to its checkpoint");
}

}  // namespace vnetfs::node
