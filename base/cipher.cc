#include "base/cipher.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <atomic>
#include <limits>
#include <list>
#include <mutex>

#include "base/check.h"
#include "base/endian.h"

namespace vnetfs {
namespace {

// GCM weakens with the amount of data under one key. So many blocks of a chunk are 64 GiB.
constexpr std::uint64_t kMessagesPerKey = 1 << 20;
// Deriving a key and expanding it takes as long as decrypting some KiB, so recent ones are cached.
constexpr std::size_t kCachedKeysMax = 64;
// With four rounds, a Feistel network is a strong pseudorandom permutation (Luby and Rackoff).
constexpr std::size_t kIdRounds = 4;
constexpr std::size_t kIdHalf = Id::kSize / 2;

struct FreeEvpContext {
  void operator()(EVP_CIPHER_CTX* context) const { EVP_CIPHER_CTX_free(context); }
};
using EvpContext = std::unique_ptr<EVP_CIPHER_CTX, FreeEvpContext>;

EvpContext expand_key(const EVP_CIPHER* mode, const SecretKey& key) {
  EvpContext context(EVP_CIPHER_CTX_new());
  CHECK(context && EVP_EncryptInit_ex2(context.get(), mode, key.bytes().data(), nullptr, nullptr) == 1);
  return context;
}

// Without `out`, the bytes are only authenticated.
void evp_update(EVP_CIPHER_CTX* context, ByteView in, std::uint8_t* out) {
  CHECK(in.size() <= std::size_t(std::numeric_limits<int>::max()));
  int size = 0;
  CHECK(in.empty() || EVP_CipherUpdate(context, out, &size, in.data(), static_cast<int>(in.size())) == 1);
}

}  // namespace

struct Cipher::State {
  struct MessageKey {
    std::array<std::uint8_t, sizeof(SaltedNonce)> name;  // the salt, and the number of the key
    EvpContext context;
  };

  // Takes the key out of the cache, since a context serves one thread at a time. The list has one element.
  std::list<MessageKey> take_key(const SaltedNonce& nonce) {
    const auto name =
        std::bit_cast<decltype(MessageKey::name)>(SaltedNonce{nonce.salt, nonce.counter / kMessagesPerKey});
    std::list<MessageKey> taken;
    {
      const std::lock_guard lock(mutex);
      const auto found = std::ranges::find(cached, name, &MessageKey::name);
      if (found != cached.end()) taken.splice(taken.end(), cached, found);
    }
    if (taken.empty()) taken.push_back({name, expand_key(EVP_aes_256_gcm(), data_key.derive("vortex message", name))});
    return taken;
  }

  // Writes or verifies the tag.
  bool gcm(bool encrypt, const SaltedNonce& nonce, ByteView associated, ByteView in, MutableBytes out, void* tag) {
    std::list<MessageKey> key = take_key(nonce);
    EVP_CIPHER_CTX* context = key.front().context.get();
    Nonce iv{};
    store_le(iv.data(), nonce.counter);
    CHECK(EVP_CipherInit_ex2(context, nullptr, nullptr, iv.data(), encrypt, nullptr) == 1);
    evp_update(context, associated, nullptr);
    evp_update(context, in, out.data());
    if (!encrypt) CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, kTagSize, tag) == 1);
    int size = 0;
    const bool ok = EVP_CipherFinal_ex(context, out.data() + out.size(), &size) == 1;
    if (encrypt) CHECK(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, kTagSize, tag) == 1);
    const std::lock_guard lock(mutex);
    cached.splice(cached.begin(), key);
    if (cached.size() > kCachedKeysMax) cached.pop_back();
    return ok;
  }

  Id permute(Id id, bool forward) {
    const std::lock_guard lock(mutex);
    for (std::size_t step = 0; step < kIdRounds; ++step) {
      const std::size_t round = forward ? step : kIdRounds - 1 - step, from = round % 2 * kIdHalf;
      std::uint8_t mask[2 * kIdHalf];  // OpenSSL asks for a spare block
      evp_update(id_rounds[round].get(), ByteView(id.bytes).subspan(from, kIdHalf), mask);
      for (std::size_t i = 0; i < kIdHalf; ++i) id.bytes[kIdHalf - from + i] ^= mask[i];
    }
    return id;
  }

  SecretKey data_key;
  std::uint64_t key_id = 0;
  SaltedNonce first_nonce;
  std::atomic<std::uint64_t> nonces_used = 0;
  std::mutex mutex;              // guards what follows
  std::list<MessageKey> cached;  // most recently used first
  std::array<EvpContext, kIdRounds> id_rounds;
};

Cipher::Cipher(const SecretKey& data_key, Random& random) : state_(std::make_unique<State>()) {
  state_->data_key = data_key;
  state_->key_id = load_le<std::uint64_t>(data_key.derive("vortex key id", ByteView()).bytes().data()) | 1;
  random.fill(state_->first_nonce.salt);
  for (std::uint8_t round = 0; round < kIdRounds; ++round)
    state_->id_rounds[round] = expand_key(EVP_aes_256_ecb(), data_key.derive("vortex id", ByteView(&round, 1)));
}

Cipher::Cipher(Cipher&&) noexcept = default;
Cipher& Cipher::operator=(Cipher&&) noexcept = default;
Cipher::~Cipher() = default;

ByteVector Cipher::seal(ByteView context, ByteView plain) const {
  ByteVector bytes(kSealBytes + plain.size());
  std::ranges::copy(plain, bytes.begin() + kSealBytes);
  seal_in_place(context, bytes);
  return bytes;
}

Result<ByteVector> Cipher::open(ByteView context, ByteView sealed) const {
  ByteVector bytes = to_vector(sealed);
  if (!open_in_place(context, bytes)) return Error(Code::damaged, "the encrypted data does not match its tag");
  bytes.erase(bytes.begin(), bytes.begin() + kSealBytes);
  return bytes;
}

void Cipher::seal_in_place(ByteView context, MutableBytes bytes) const {
  CHECK(bytes.size() >= kSealBytes);
  const SaltedNonce nonce = reserve_nonces(1);
  std::memcpy(bytes.data(), &nonce, sizeof nonce);
  encrypt(nonce, context, bytes.subspan(kSealBytes), bytes.subspan(kSealBytes), bytes.subspan(sizeof nonce, kTagSize));
}

bool Cipher::open_in_place(ByteView context, MutableBytes bytes) const {
  if (bytes.size() < kSealBytes) return false;
  SaltedNonce nonce;
  std::memcpy(&nonce, bytes.data(), sizeof nonce);
  return decrypt(nonce, context, bytes.subspan(kSealBytes), bytes.subspan(sizeof nonce, kTagSize));
}

SaltedNonce Cipher::reserve_nonces(std::uint64_t count) const {
  return state_->first_nonce.plus(state_->nonces_used.fetch_add(count, std::memory_order_relaxed));
}

void Cipher::encrypt(const SaltedNonce& nonce, ByteView context, ByteView plain, MutableBytes out,
                     MutableBytes tag) const {
  CHECK(out.size() == plain.size() && tag.size() == kTagSize);
  CHECK(nonce.salt == state_->first_nonce.salt && nonce.counter < state_->nonces_used);
  CHECK(state_->gcm(true, nonce, context, plain, out, tag.data()));
}

bool Cipher::decrypt(const SaltedNonce& nonce, ByteView context, MutableBytes bytes, ByteView tag) const {
  CHECK(tag.size() == kTagSize);
  if (state_->gcm(false, nonce, context, bytes, bytes, const_cast<std::uint8_t*>(tag.data()))) return true;
  OPENSSL_cleanse(bytes.data(), bytes.size());
  return false;
}

Id Cipher::encipher(const Id& id) const { return state_->permute(id, true); }
Id Cipher::decipher(const Id& id) const { return state_->permute(id, false); }
std::uint64_t Cipher::key_id() const { return state_->key_id; }

Status check_key_id(std::uint64_t key_id, const Cipher* cipher, std::string_view path) {
  if (key_id == key_id_of(cipher)) return Status();
  const char* why = " is encrypted with another key; use the key of the node that wrote it";
  if (!cipher) why = " is encrypted, but no key was given; use the key of the node that wrote it";
  if (key_id == 0) why = " is not encrypted, but a key was given; existing data cannot be encrypted in place";
  return Error(Code::bad_config, std::string(path) + why);
}

}  // namespace vnetfs
