#include "base/aead.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <memory>

#include "base/check.h"
#include "base/limits.h"

namespace vnetfs {
namespace {

// Fetched once, since the lookup takes longer than encrypting a small message.
const EVP_CIPHER* algorithm() {
  static const EVP_CIPHER* const cipher = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  CHECK(cipher != nullptr);
  return cipher;
}

int int_size(ByteView bytes) {
  CHECK(bytes.size() <= kChunkStoredMax);
  return static_cast<int>(bytes.size());
}

// Borrows the context of this thread, and erases the key from it after the use.
using Context = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_reset)>;

// Encrypts or decrypts all of `in`. The tag remains to be computed or verified.
Context apply_cipher(bool encrypt, const SecretKey& key, const Nonce& nonce, ByteView associated_data, ByteView in,
                     MutableBytes out) {
  thread_local std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(EVP_CIPHER_CTX_new(),
                                                                                       &EVP_CIPHER_CTX_free);
  CHECK(context != nullptr);
  int size = 0;
  CHECK(EVP_CipherInit_ex2(context.get(), algorithm(), key.bytes().data(), nonce.data(), encrypt, nullptr) == 1);
  CHECK(EVP_CipherUpdate(context.get(), nullptr, &size, associated_data.data(), int_size(associated_data)) == 1);
  CHECK(EVP_CipherUpdate(context.get(), out.data(), &size, in.data(), int_size(in)) == 1);
  return Context(context.get(), EVP_CIPHER_CTX_reset);
}

}  // namespace

void aead_seal(const SecretKey& key, const Nonce& nonce, ByteView associated_data, ByteView plain, MutableBytes out,
               MutableBytes tag) {
  CHECK(out.size() == plain.size() && tag.size() == kTagSize);
  const Context context = apply_cipher(true, key, nonce, associated_data, plain, out);
  int size = 0;
  CHECK(EVP_EncryptFinal_ex(context.get(), out.data() + out.size(), &size) == 1);
  CHECK(EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_GET_TAG, static_cast<int>(kTagSize), tag.data()) == 1);
}

bool aead_open(const SecretKey& key, const Nonce& nonce, ByteView associated_data, ByteView sealed, ByteView tag,
               MutableBytes out) {
  CHECK(out.size() == sealed.size() && tag.size() == kTagSize);
  const Context context = apply_cipher(false, key, nonce, associated_data, sealed, out);
  int size = 0;
  auto* expected = const_cast<std::uint8_t*>(tag.data());
  CHECK(EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_AEAD_SET_TAG, static_cast<int>(kTagSize), expected) == 1);
  if (EVP_DecryptFinal_ex(context.get(), out.data() + out.size(), &size) == 1) return true;
  OPENSSL_cleanse(out.data(), out.size());
  return false;
}

}  // namespace vnetfs
