// The accepting side of Hello.
#include <algorithm>

#include "net/hello_io.h"
#include "net/secure_handshaker.h"

namespace vnetfs::net {

namespace {
constexpr std::uint32_t kLookupRetryMs = 500;

// The peer is not authenticated, so it does not learn the cause.
Error lookup_failed(const Error& cause, const std::string& what) {
  if (cause.is(Code::cancelled)) return Code::cancelled;
  return Error(Code::busy, what + " are temporarily unavailable").with_retry_after(kLookupRetryMs);
}

// The key with which the initiator has proven its role. The acceptor proves itself with the same key.
struct Admitted {
  ClusterKey key;
  std::shared_ptr<const AccessRights> rights;
  bool unconfirmed = false;
};

class Acceptor {
 public:
  Acceptor(Random& random, const LocalEndpoint& local, Credentials& credentials, HelloStream over)
      : random_(random), local_(local), credentials_(credentials), over_(over) {}

  Task<Result<PeerInfo>> run() {
    CO_ASSIGN_OR_RETURN(ByteVector hello_message, co_await io_.read(HelloKind::hello));
    CO_ASSIGN_OR_RETURN(hello_, parse_hello<Hello>(hello_body(hello_message)));
    transcript_.add(hello_message);
    if (has_identity()) peer_id_ = node_id_of(hello_.public_key);

    // With TLS the proof has arrived already. It is read before a refusal is sent: closing a connection with unread
    // data could destroy the refusal.
    ByteVector proof_message;
    if (!plain()) {
      CO_ASSIGN_OR_RETURN(proof_message, co_await io_.read(HelloKind::proof));
    }
    CO_RETURN_IF_ERROR(check_hello());
    ByteVector out;
    if (plain()) {
      CO_RETURN_IF_ERROR(co_await io_.write(make_answer()));
      CO_ASSIGN_OR_RETURN(proof_message, co_await io_.read(HelloKind::proof));
    }
    CO_ASSIGN_OR_RETURN(Proof proof, parse_hello<Proof>(hello_body(proof_message)));
    CO_ASSIGN_OR_RETURN(Admitted admission, co_await check_proof(std::move(proof)));
    transcript_.add(proof_message);
    if (!plain()) out = make_answer();
    ByteVector welcome = make_welcome(admission);
    out.insert(out.end(), welcome.begin(), welcome.end());
    CO_RETURN_IF_ERROR(co_await io_.write(std::move(out)));
    co_return peer_info(admission);
  }

  // Nothing is sent if the peer has disconnected or does not speak the protocol.
  Task<void> refuse(const Error& error) {
    for (Code silent : {Code::cancelled, Code::closed, Code::timed_out, Code::io_error, Code::unreachable})
      if (error.is(silent)) co_return;
    ByteVector message = make_hello(make_refusal(error));
    Status told = co_await io_.write(std::move(message));
  }

 private:
  bool plain() const { return !over_.binding; }
  bool has_identity() const { return hello_.public_key != PublicKey(); }

  ByteVector make_answer() {
    Answer answer{.version_min = local_.version_min,
                  .version_max = local_.version_max,
                  .cluster = credentials_.cluster(),
                  .public_key = local_.identity->public_key(),
                  .boot_epoch = local_.boot_epoch,
                  .address = local_.advertised,
                  .extensions = encode(local_.levels)};
    random_.fill(answer.nonce);
    ByteVector message = make_hello(answer);
    transcript_.add(message);
    return message;
  }

  Status check_hello() const {
    ClusterId cluster = credentials_.cluster();
    // Nodes look for a cluster at all their peers, including themselves.
    const bool searches = hello_.credential_kind == CredentialKind::join_token &&
                          hello_.credential == kPeersCredential && hello_.cluster.is_zero();
    if (!local_.identity || (cluster.is_zero() && !searches))
      return Error(Code::busy, "this node has not joined a cluster yet");
    if (plain() && local_.transport == Transport::tls && !over_.stream.is_private())
      return Error(Code::unauthenticated, "this cluster requires TLS");
    if (plain() && needs_encryption(hello_.credential_kind))
      return Error(Code::unauthenticated, "joining requires TLS");
    if (!common_version(hello_.version_min, hello_.version_max, local_.version_min, local_.version_max))
      return Error(Code::unsupported_version, "this node supports versions " + std::to_string(local_.version_min) +
                                                  " to " + std::to_string(local_.version_max) + " of the protocol");
    bool any_cluster = hello_.credential_kind == CredentialKind::access_key && hello_.cluster.is_zero();
    if (!any_cluster && !searches && hello_.cluster != cluster)
      return Error(Code::wrong_cluster, "this node belongs to another cluster");
    if (needs_identity(hello_.credential_kind) && !has_identity())
      return Error(Code::unauthenticated, "a node identity is required");
    if (has_identity() && !plain() && over_.tls_peer != peer_id_)
      return Error(Code::unauthenticated, "the node id does not match the TLS certificate");
    if (peer_id_ == local_.identity->id() && !searches)
      return Error(Code::invalid_argument, "the node has connected to itself");
    return check_peer_levels(hello_.credential_kind, hello_.extensions, credentials_.format_level());
  }

  // Checks that the peer has proven its id and was not evicted.
  Status check_identity(const Proof& proof) const {
    if (proof.signature.has_value() != (plain() && has_identity()))
      return Error(Code::bad_message, "handshake: invalid fields");
    if (!has_identity()) return Status();
    if (plain() && !transcript_.verify(Transcript::Side::initiator, hello_.public_key, *proof.signature))
      return Error(Code::unauthenticated, "the node id was not proven");
    if (credentials_.member_status(peer_id_) == MemberStatus::evicted)
      return Error(Code::permission_denied, "this node was evicted from the cluster");
    return Status();
  }

  Task<Result<Admitted>> check_proof(Proof proof) {
    CO_RETURN_IF_ERROR(check_identity(proof));
    bool one_of_many = hello_.credential_kind == CredentialKind::cluster_secret;
    if (!one_of_many && (proof.keyed.size() != 1 || proof.keyed.front().epoch != 0))
      co_return Error(Code::bad_message, "handshake: invalid fields");
    switch (hello_.credential_kind) {
      case CredentialKind::cluster_secret:
        co_return check_cluster_secret(proof);
      case CredentialKind::access_key:
        co_return co_await check_access_key(std::move(proof));
      case CredentialKind::join_token:
        co_return co_await check_join_token(std::move(proof));
      case CredentialKind::identity:
        break;
    }
    // TLS has proven the id. This proof uses a public key (zeros) and only shows that both sides have the same
    // transcript.
    if (credentials_.member_status(peer_id_) != MemberStatus::member || !is_proven(proof, Secret()))
      co_return Error(Code::unauthenticated, "not a member of this cluster");
    co_return Admitted();
  }

  Result<Admitted> check_cluster_secret(const Proof& proof) const {
    bool member = credentials_.member_status(peer_id_) == MemberStatus::member;
    std::vector<ClusterKey> keys = credentials_.cluster_keys();
    for (const ClusterKey& key : keys) {
      auto given = std::ranges::find(proof.keyed, key.epoch, &KeyedProof::epoch);
      if (given == proof.keyed.end()) continue;
      bool good = transcript_.verify_mac(Transcript::Side::initiator, key.secret.view(), given->mac);
      // Evicted nodes know the previous secret, so it is only accepted from known members.
      bool replaced = key.epoch != keys.front().epoch;
      if (!good || (replaced && !member)) return Error(Code::unauthenticated, "wrong cluster secret");
      return Admitted{key, nullptr};
    }
    if (member) return Error(Code::secret_replaced, "the cluster secret has been replaced");
    return Error(Code::unauthenticated, "wrong cluster secret");
  }

  // Neither the response nor its computation time reveals whether an id exists: an unknown one is checked against a
  // random key.
  Task<Result<Admitted>> check_access_key(Proof proof) {
    auto found = co_await credentials_.find_access_key(hello_.credential);
    bool unknown = found.is(Code::not_found);
    if (!found.ok() && !unknown) co_return lookup_failed(found.error(), "access keys");
    Admitted admission;
    admission.key.secret = unknown ? Secret::random(random_) : found->secret;
    bool good = is_proven(proof, admission.key.secret);
    if (unknown || !good) co_return Error(Code::unauthenticated, "wrong access key");
    if (found->expired)
      co_return Error(Code::expired, Reason::key_expired,
                      "the access key has expired, or its user or tenant is disabled");
    admission.rights = found->rights;
    admission.unconfirmed = found->unconfirmed;
    co_return admission;
  }

  Task<Result<Admitted>> check_join_token(Proof proof) {
    auto found = co_await credentials_.find_join_token(hello_.credential);
    bool unknown = found.is(Code::not_found);
    if (!found.ok() && !unknown) co_return lookup_failed(found.error(), "join tokens");
    Admitted admission;
    admission.key.secret = unknown ? Secret::random(random_) : *found;
    bool good = is_proven(proof, admission.key.secret);
    if (unknown || !good) co_return Error(Code::unauthenticated, "wrong join token");
    Status redeemed = co_await credentials_.redeem_join_token(hello_.credential, peer_id_);
    if (redeemed.is(Code::expired)) co_return Error(Code::expired, "the join token has expired or was used up");
    if (!redeemed.ok()) co_return lookup_failed(redeemed.error(), "join tokens");
    co_return admission;
  }

  bool is_proven(const Proof& proof, const Secret& secret) const {
    return transcript_.verify_mac(Transcript::Side::initiator, secret.view(), proof.keyed.front().mac);
  }

  ByteVector make_welcome(const Admitted& admission) {
    Welcome welcome{{admission.key.epoch, transcript_.mac(Transcript::Side::acceptor, admission.key.secret.view())}};
    if (plain()) welcome.signature = transcript_.sign(Transcript::Side::acceptor, *local_.identity);
    return make_hello(welcome);
  }

  PeerInfo peer_info(const Admitted& admission) const {
    PeerInfo peer;
    peer.id = peer_id_;
    peer.role = role_of(hello_.credential_kind);
    peer.version =
        common_version(hello_.version_min, hello_.version_max, local_.version_min, local_.version_max).value_or(0);
    peer.cluster = credentials_.cluster();
    peer.credential = hello_.credential;
    peer.advertised = hello_.address;
    peer.boot_epoch = hello_.boot_epoch;
    peer.purpose = hello_.purpose;
    peer.cluster_key_epoch = admission.key.epoch;
    peer.levels = levels_in(hello_.extensions);
    peer.rights = admission.rights;
    peer.unconfirmed = admission.unconfirmed;
    return peer;
  }

  Random& random_;
  const LocalEndpoint& local_;
  Credentials& credentials_;
  HelloStream over_;
  HelloIo io_{over_.stream, over_.first};
  Transcript transcript_{over_.binding};
  Hello hello_;
  NodeId peer_id_;  // zero if it has none
};

}  // namespace

Task<Result<PeerInfo>> accept_hello(Random& random, const LocalEndpoint& local, Credentials& credentials,
                                    HelloStream over) {
  Acceptor acceptor(random, local, credentials, over);
  auto peer = co_await acceptor.run();
  if (!peer.ok()) co_await acceptor.refuse(peer.error());
  co_return std::move(peer);
}

}  // namespace vnetfs::net
