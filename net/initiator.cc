// The connecting side of Hello.
#include <algorithm>

#include "net/hello_io.h"
#include "net/secure_handshaker.h"

namespace vnetfs::net {

namespace {

class Initiator {
 public:
  Initiator(Random& random, const LocalEndpoint& local, Credentials& credentials, PresentedCredential presented,
            HelloStream over, std::optional<NodeId> expected)
      : local_(local), credentials_(credentials), presented_(std::move(presented)), over_(over), expected_(expected) {
    random.fill(hello_.nonce);
  }

  Task<Result<PeerInfo>> run(Purpose purpose) {
    CO_RETURN_IF_ERROR(prepare(purpose));
    ByteVector first = make_hello(hello_);
    transcript_.add(first);
    if (!plain()) {
      // TLS has made this connection unique already, so the proof need not wait for the peer's nonce.
      ByteVector proof = make_proof();
      first.insert(first.end(), proof.begin(), proof.end());
    }
    CO_RETURN_IF_ERROR(co_await io_.write(std::move(first)));
    CO_ASSIGN_OR_RETURN(ByteVector answer_message, co_await io_.read(HelloKind::answer));
    CO_ASSIGN_OR_RETURN(Answer answer, parse_hello<Answer>(hello_body(answer_message)));
    CO_RETURN_IF_ERROR(check(answer));
    transcript_.add(answer_message);
    if (plain()) CO_RETURN_IF_ERROR(co_await io_.write(make_proof()));
    CO_ASSIGN_OR_RETURN(ByteVector welcome_message, co_await io_.read(HelloKind::welcome));
    CO_ASSIGN_OR_RETURN(Welcome welcome, parse_hello<Welcome>(hello_body(welcome_message)));
    co_return conclude(answer, welcome);
  }

 private:
  bool plain() const { return !over_.binding; }

  Status prepare(Purpose purpose) {
    bool member = presented_.credential_kind == CredentialKind::cluster_secret;
    bool known = member || presented_.credential_kind == CredentialKind::identity;
    hello_.version_min = local_.version_min;
    hello_.version_max = local_.version_max;
    hello_.cluster = known ? credentials_.cluster() : presented_.cluster;
    hello_.credential_kind = presented_.credential_kind;
    hello_.purpose = purpose;
    hello_.credential = presented_.credential;
    if (local_.identity) hello_.public_key = local_.identity->public_key();
    hello_.boot_epoch = local_.boot_epoch;
    hello_.address = local_.advertised;
    hello_.extensions = encode(local_.levels);
    if (member) {
      keys_ = credentials_.cluster_keys();
      if (keys_.size() > kClusterKeysMax) keys_.resize(kClusterKeysMax);
      if (keys_.empty()) return Error(Code::unauthenticated, "this node has no cluster secret yet");
    } else {
      keys_.emplace_back();
      if (presented_.credential_kind != CredentialKind::identity) keys_.back().secret = presented_.secret;
    }
    if (needs_identity(presented_.credential_kind) && !local_.identity)
      return Error(Code::invalid_argument, "a node needs an identity to connect as a member or joiner");
    return Status();
  }

  ByteVector make_proof() {
    Proof proof;
    for (const ClusterKey& key : keys_)
      proof.keyed.push_back({key.epoch, transcript_.mac(Transcript::Side::initiator, key.secret.view())});
    if (plain() && local_.identity) proof.signature = transcript_.sign(Transcript::Side::initiator, *local_.identity);
    ByteVector message = make_hello(proof);
    transcript_.add(message);
    return message;
  }

  Status check(const Answer& answer) const {
    if (!common_version(hello_.version_min, hello_.version_max, answer.version_min, answer.version_max))
      return Error(Code::unsupported_version, "no common protocol version");
    if (!hello_.cluster.is_zero() && answer.cluster != hello_.cluster)
      return Error(Code::wrong_cluster, "the peer belongs to cluster " + answer.cluster.short_hex() + ", expected " +
                                            hello_.cluster.short_hex());
    NodeId id = node_id_of(answer.public_key);
    if (over_.binding && over_.tls_peer != id)
      return Error(Code::unauthenticated, "the peer's id does not match its TLS certificate");
    // A new disk takes over the address of the old one. Clients then ask another node: their key is not at fault.
    const bool is_client = presented_.credential_kind == CredentialKind::access_key;
    if (expected_ && *expected_ != id)
      return Error(is_client ? Code::unreachable : Code::unauthenticated,
                   "the peer is " + id.short_hex() + ", expected " + expected_->short_hex());
    MemberStatus status = credentials_.member_status(id);
    if (status == MemberStatus::evicted) return Error(Code::permission_denied, "the peer was evicted from the cluster");
    // No secret is proven here, so the peer must be a known member.
    if (presented_.credential_kind == CredentialKind::identity && status != MemberStatus::member)
      return Error(Code::unauthenticated, "the peer is not a known member");
    return check_peer_levels(presented_.credential_kind, answer.extensions, credentials_.format_level());
  }

  // Verifies the peer's proofs. Nothing that it said is trusted before this.
  Result<PeerInfo> conclude(const Answer& answer, const Welcome& welcome) const {
    NodeId id = node_id_of(answer.public_key);
    auto key = std::ranges::find(keys_, welcome.keyed.epoch, &ClusterKey::epoch);
    if (key == keys_.end() ||
        !transcript_.verify_mac(Transcript::Side::acceptor, key->secret.view(), welcome.keyed.mac))
      return Error(Code::unauthenticated, "the peer could not prove that it belongs to the cluster");
    // Evicted nodes know the previous secret; known members may not have the new one yet.
    if (key != keys_.begin() && credentials_.member_status(id) != MemberStatus::member)
      return Error(Code::unauthenticated, "the peer has only proven a replaced cluster secret");
    if (welcome.signature.has_value() != plain()) return Error(Code::bad_message, "handshake: invalid fields");
    if (plain() && !transcript_.verify(Transcript::Side::acceptor, answer.public_key, *welcome.signature))
      return Error(Code::unauthenticated, "the peer could not prove its id");
    PeerInfo peer;
    peer.id = id;
    peer.role = Role::member;
    peer.version =
        common_version(hello_.version_min, hello_.version_max, answer.version_min, answer.version_max).value_or(0);
    peer.cluster = answer.cluster;
    peer.advertised = answer.address;
    peer.boot_epoch = answer.boot_epoch;
    peer.purpose = hello_.purpose;
    peer.cluster_key_epoch = key->epoch;
    peer.levels = levels_in(answer.extensions);
    return peer;
  }

  const LocalEndpoint& local_;
  Credentials& credentials_;
  PresentedCredential presented_;
  HelloStream over_;
  std::optional<NodeId> expected_;
  HelloIo io_{over_.stream};
  Transcript transcript_{over_.binding};
  Hello hello_;
  std::vector<ClusterKey> keys_;  // keys that prove the role of this side, newest first
};

}  // namespace

Task<Result<PeerInfo>> initiate_hello(Random& random, const LocalEndpoint& local, Credentials& credentials,
                                      PresentedCredential presented, HelloStream over, std::optional<NodeId> expected,
                                      Purpose purpose) {
  Initiator initiator(random, local, credentials, std::move(presented), over, expected);
  co_return co_await initiator.run(purpose);
}

}  // namespace vnetfs::net
