#include "net/http/digest.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "base/check.h"

namespace vnetfs::http {

namespace {

class OpensslDigest final : public Digest {
 public:
  explicit OpensslDigest(const EVP_MD* algorithm) : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
    CHECK(context_ && EVP_DigestInit_ex(context_.get(), algorithm, nullptr) == 1);
  }
  void update(ByteView bytes) override { CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1); }
  ByteVector finish() override {
    ByteVector out(EVP_MAX_MD_SIZE);
    unsigned size = 0;
    CHECK(EVP_DigestFinal_ex(context_.get(), out.data(), &size) == 1);
    out.resize(size);
    return out;
  }

 private:
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context_;
};

struct CrcKind {
  std::string_view header;
  std::uint64_t polynomial;  // reflected: the highest bit is the coefficient of x^0
  std::size_t bytes;
};
constexpr std::array<CrcKind, 3> kCrcs = {{{"x-amz-checksum-crc32", 0xedb88320, 4},
                                           {"x-amz-checksum-crc32c", 0x82f63b78, 4},
                                           {"x-amz-checksum-crc64nvme", 0x9a6c9329ac4bc9b5, 8}}};

std::uint64_t number_of(ByteView bytes) {
  std::uint64_t number = 0;
  for (std::uint8_t byte : bytes) number = number << 8 | byte;
  return number;
}

ByteVector bytes_of(std::uint64_t number, std::size_t size) {
  ByteVector out(size);
  for (std::size_t i = 0; i < size; ++i) out[i] = static_cast<std::uint8_t>(number >> (8 * (size - 1 - i)));
  return out;
}

// The product of two polynomials modulo that of the CRC.
std::uint64_t multiply(std::uint64_t a, std::uint64_t b, const CrcKind& crc) {
  std::uint64_t product = 0;
  for (std::uint64_t bit = std::uint64_t(1) << (8 * crc.bytes - 1); bit != 0; bit >>= 1) {
    if ((a & bit) != 0) product ^= b;
    b = (b >> 1) ^ ((b & 1) != 0 ? crc.polynomial : 0);
  }
  return product;
}

// A reflected CRC of up to 64 bits, eight bytes at a time: table I holds the CRC of a byte that is followed by I zeros.
struct CrcTables {
  explicit CrcTables(std::uint64_t polynomial) {
    for (std::uint64_t byte = 0; byte < 256; ++byte) {
      std::uint64_t crc = byte;
      for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? polynomial : 0);
      rows[0][byte] = crc;
    }
    for (std::size_t row = 1; row < rows.size(); ++row)
      for (std::size_t byte = 0; byte < 256; ++byte) {
        const std::uint64_t before = rows[row - 1][byte];
        rows[row][byte] = (before >> 8) ^ rows[0][before & 255];
      }
  }
  std::array<std::array<std::uint64_t, 256>, 8> rows{};
};

class Crc final : public Digest {
 public:
  Crc(const CrcTables& tables, std::size_t bytes)
      : tables_(tables), bytes_(bytes), ones_(~std::uint64_t(0) >> (64 - 8 * bytes)), crc_(ones_) {}
  void update(ByteView bytes) override {
    for (; bytes.size() >= 8; bytes = bytes.subspan(8)) {
      std::uint64_t word = 0;
      for (std::size_t i = 0; i < 8; ++i) word |= std::uint64_t(bytes[i]) << (8 * i);
      word ^= crc_;
      crc_ = 0;
      for (std::size_t i = 0; i < 8; ++i) crc_ ^= tables_.rows[7 - i][word >> (8 * i) & 255];
    }
    for (std::uint8_t byte : bytes) crc_ = (crc_ >> 8) ^ tables_.rows[0][(crc_ ^ byte) & 255];
  }
  ByteVector finish() override { return bytes_of(crc_ ^ ones_, bytes_); }

 private:
  const CrcTables& tables_;
  const std::size_t bytes_;
  const std::uint64_t ones_;
  std::uint64_t crc_;
};

}  // namespace

std::unique_ptr<Digest> make_md5() { return std::make_unique<OpensslDigest>(EVP_md5()); }

std::unique_ptr<Digest> make_checksum(std::string_view header) {
  static const std::array<CrcTables, kCrcs.size()> tables = {
      CrcTables(kCrcs[0].polynomial), CrcTables(kCrcs[1].polynomial), CrcTables(kCrcs[2].polynomial)};
  for (std::size_t i = 0; i < kCrcs.size(); ++i)
    if (header == kCrcs[i].header) return std::make_unique<Crc>(tables[i], kCrcs[i].bytes);
  if (header == "x-amz-checksum-sha1") return std::make_unique<OpensslDigest>(EVP_sha1());
  if (header == "x-amz-checksum-sha256") return std::make_unique<OpensslDigest>(EVP_sha256());
  if (header == "x-amz-checksum-sha512") return std::make_unique<OpensslDigest>(EVP_sha512());
  if (header == "x-amz-checksum-md5") return make_md5();
  return nullptr;
}

bool is_checksum(std::string_view header) {
  return header.starts_with("x-amz-checksum-") && header != "x-amz-checksum-algorithm" &&
         header != "x-amz-checksum-mode" && header != "x-amz-checksum-type";
}

ByteVector join_crcs(std::string_view header, ByteView first, ByteView second, std::uint64_t second_size) {
  const auto crc = std::ranges::find(kCrcs, header, &CrcKind::header);
  if (crc == kCrcs.end() || first.size() != crc->bytes || second.size() != crc->bytes) return ByteVector();
  // The first piece is followed by as many zeros as the second one has bits: multiply by that power of x.
  const std::uint64_t one = std::uint64_t(1) << (8 * crc->bytes - 1);
  std::uint64_t power = one, square = one >> 8;
  for (; second_size != 0; second_size >>= 1) {
    if ((second_size & 1) != 0) power = multiply(power, square, *crc);
    square = multiply(square, square, *crc);
  }
  return bytes_of(multiply(power, number_of(first), *crc) ^ number_of(second), crc->bytes);
}

ByteVector hmac_sha1(ByteView key, ByteView message) {
  ByteVector digest(EVP_MAX_MD_SIZE);
  unsigned size = 0;
  CHECK(
      HMAC(EVP_sha1(), key.data(), static_cast<int>(key.size()), message.data(), message.size(), digest.data(), &size));
  digest.resize(size);
  return digest;
}

}  // namespace vnetfs::http
