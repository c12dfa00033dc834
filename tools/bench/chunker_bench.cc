#include <lz4.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <memory>

#include "base/aead.h"
#include "base/asio.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/real/os_random.h"
#include "base/real/thread_pool.h"
#include "base/task_group.h"
#include "chunker/compress.h"
#include "chunker/cutter.h"
#include "chunker/galois.h"
#include "chunker/pipeline.h"
#include "chunker/shard.h"
#include "tools/bench/bench.h"

namespace vnetfs::bench {
namespace {

using namespace vnetfs::chunker;

constexpr std::size_t kChunk = 4 * kMiB;
constexpr double kChunkerMega = 1e6;

// Repeats `step`, which processes `bytes` bytes, for the duration of a measurement. Returns MB/s.
template <class Step>
Measurement rate(const Options& options, std::size_t bytes, Step step) {
  return [seconds = options.seconds, bytes, step]() mutable -> Result<double> {
    Stopwatch watch;
    std::size_t rounds = 0;
    do {
      step();
      ++rounds;
    } while (watch.seconds() < seconds);
    return static_cast<double>(rounds * bytes) / watch.seconds() / kChunkerMega;
  };
}

// Each step processes one chunk.
template <class Ours, class Bare>
Result<Row> compare_steps(const Options& options, const std::string& name, Ours ours, Bare bare) {
  return compare(options, name, "MB/s", rate(options, kChunk, ours), rate(options, kChunk, bare),
                 Goal::ratio_at_least(0.9));
}

ByteVector random_content(std::size_t size) {
  ByteVector bytes(size);
  OsRandom random;
  random.fill(bytes);
  return bytes;
}

// Random words of a small vocabulary, which LZ4 compresses to about half, like prose.
ByteVector text_content(std::size_t size) {
  OsRandom random;
  std::vector<std::string> words;
  for (int i = 0; i < 2000; ++i) {
    std::string word(2 + random.below(8), ' ');
    for (char& letter : word) letter = static_cast<char>('a' + random.below(26));
    words.push_back(word + ' ');
  }
  ByteVector bytes;
  while (bytes.size() < size) {
    const std::string& word = words[std::min(random.below(words.size()), random.below(words.size()))];
    bytes.insert(bytes.end(), word.begin(), word.end());
  }
  bytes.resize(size);
  return bytes;
}

// Prevents the compiler from removing the computation of a result.
template <class T>
void keep(const T& value) {
  asm volatile("" : : "r"(&value) : "memory");
}

// The baseline: direct calls of the libraries.
struct BareSha256 {
  std::shared_ptr<EVP_MD> algorithm{EVP_MD_fetch(nullptr, "SHA256", nullptr), &EVP_MD_free};
  std::shared_ptr<EVP_MD_CTX> context{EVP_MD_CTX_new(), &EVP_MD_CTX_free};
  void operator()(ByteView bytes) {
    std::array<unsigned char, 32> digest;
    EVP_DigestInit_ex2(context.get(), algorithm.get(), nullptr);
    EVP_DigestUpdate(context.get(), bytes.data(), bytes.size());
    EVP_DigestFinal_ex(context.get(), digest.data(), nullptr);
    keep(digest);
  }
};

Result<Row> identity(const Options& options, const std::string& name) {
  ByteVector bytes = random_content(kChunk);
  auto ours = [&bytes] { keep(content_hash(bytes)); };
  auto bare = [&bytes, sha = BareSha256()]() mutable { sha(bytes); };
  return compare_steps(options, name, ours, bare);
}

Result<Row> cutting(const Options& options, const std::string& name) {
  ByteVector bytes = random_content(options.scaled(16) * kChunk);
  auto ours = [&bytes] {
    Cutter cutter(CutPolicy::content(1 * kMiB));
    for (std::size_t at = 0; at < bytes.size(); at += Pipeline::kPieceMax) {
      ByteView piece = ByteView(bytes).subspan(at, Pipeline::kPieceMax);
      while (auto end = cutter.scan(piece)) piece = piece.subspan(*end);
    }
  };
  return measure(options, name, "MB/s", rate(options, bytes.size(), ours), Goal::at_least(3000));
}

Result<Row> compressing_text(const Options& options, const std::string& name) {
  ByteVector bytes = text_content(kChunk), out(packed_max(kChunk)),
             bare_out(static_cast<std::size_t>(LZ4_compressBound(kChunk)));
  auto ours = [&] { keep(compress(Compression::lz4, bytes, out)); };
  auto bare = [&] {
    keep(LZ4_compress_default(reinterpret_cast<const char*>(bytes.data()), reinterpret_cast<char*>(bare_out.data()),
                              static_cast<int>(bytes.size()), static_cast<int>(bare_out.size())));
  };
  return compare_steps(options, name, ours, bare);
}

Result<Row> declining_random(const Options& options, const std::string& name) {
  ByteVector bytes = random_content(kChunk), out(packed_max(kChunk));
  auto ours = [&] { keep(compress(Compression::lz4, bytes, out)); };
  return measure(options, name, "MB/s", rate(options, kChunk, ours), Goal::at_least(20000));
}

Result<Row> unpacking_text(const Options& options, const std::string& name) {
  ByteVector bytes = text_content(kChunk), packed(packed_max(kChunk)), out(kChunk);
  packed.resize(compress(Compression::lz4, bytes, packed));
  if (packed.empty()) return Error(Code::failed, "the text is not compressible");
  auto ours = [&] { keep(decompress(packed, out).ok()); };
  auto bare = [&] {
    keep(LZ4_decompress_safe(reinterpret_cast<const char*>(packed.data()), reinterpret_cast<char*>(out.data()),
                             static_cast<int>(packed.size()), static_cast<int>(out.size())));
  };
  return compare_steps(options, name, ours, bare);
}

// The multiplication alone, from k buffers to m. Its time does not depend on the coefficients.
struct BareCode {
  std::vector<chunker::galois::ProductTable> tables;
  std::vector<const std::uint8_t*> in;
  std::vector<std::uint8_t*> out;

  BareCode(int k, int m) : tables(static_cast<std::size_t>(k * m)) {}
  void operator()(std::size_t size) { chunker::galois::multiply_buffers(tables, in, out, size); }
};

Result<Row> coding(const Options& options, const std::string& name, int k, int m) {
  ErasureCode code(CodePolicy{static_cast<std::uint8_t>(k), static_cast<std::uint8_t>(m)});
  Buffer data = Buffer::copy_of(random_content(kChunk));
  const std::size_t full = code.shard_size(kChunk);
  Buffer padded = Buffer::allocate(full * static_cast<std::size_t>(k));
  std::fill(padded.writable().begin(), padded.writable().end(), std::uint8_t(0));
  std::copy(data.view().begin(), data.view().end(), padded.writable().begin());
  BareCode bare_code(k, m);
  std::vector<Buffer> parity;
  std::vector<MutableBytes> outs;
  for (int i = 0; i < m; ++i) {
    parity.push_back(Buffer::allocate(full));
    outs.push_back(parity.back().writable());
    bare_code.out.push_back(outs.back().data());
  }
  for (int i = 0; i < k; ++i) bare_code.in.push_back(padded.writable().data() + full * static_cast<std::size_t>(i));
  std::vector<ByteView> ins;
  for (int i = 0; i < k; ++i)
    ins.push_back(data.view().subspan(full * static_cast<std::size_t>(i), code.shard_size(data.size(), i)));
  auto ours = [&] { code.encode(ins, outs); };
  auto bare = [&] { bare_code(full); };
  return compare_steps(options, name, ours, bare);
}

// The first m data shards are lost.
Result<Row> decoding(const Options& options, const std::string& name, int k, int m) {
  CodePolicy policy{static_cast<std::uint8_t>(k), static_cast<std::uint8_t>(m)};
  ErasureCode code(policy);
  StoredChunk chunk = pack(ChunkBuffer::copy_of(random_content(kChunk - kHeaderSize)), PackOptions());
  const std::vector<Buffer> shards = make_shards(policy, chunk.id, chunk.stored);
  const std::size_t full = code.shard_size(kChunk);
  std::vector<int> indexes, wanted;
  std::vector<ByteView> sources;
  std::vector<Buffer> made;
  std::vector<MutableBytes> outs;
  BareCode bare_code(k, m);  // the same amount of work as decoding: k in, m out
  for (int i = 0; i < m; ++i) {
    wanted.push_back(i);
    made.push_back(Buffer::allocate(full));
    outs.push_back(made.back().writable());
    bare_code.out.push_back(outs.back().data());
  }
  std::vector<Buffer> padded;
  for (int i = m; i < k + m; ++i) {
    indexes.push_back(i);
    sources.push_back(shards[static_cast<std::size_t>(i)].view().subspan(kHeaderSize));
    padded.push_back(Buffer::allocate(full));
    std::fill(padded.back().writable().begin(), padded.back().writable().end(), std::uint8_t(0));
    std::copy(sources.back().begin(), sources.back().end(), padded.back().writable().begin());
    bare_code.in.push_back(padded.back().writable().data());
  }
  auto ours = [&] { code.reconstruct(indexes, sources, wanted, outs); };
  auto bare = [&] { bare_code(full); };
  return compare_steps(options, name, ours, bare);
}

// A pool that runs jobs immediately, on the calling thread.
class InlinePool final : public Pool {
 public:
  explicit InlinePool(Loop& loop) : Pool(loop) {}
  void submit(std::move_only_function<void()> work, std::move_only_function<void()> done) override {
    work();
    auto shared = std::make_shared<std::move_only_function<void()>>(std::move(done));
    asio::post(loop_.context(), [shared] { (*shared)(); });
  }
};

Task<void> feed(Pipeline& pipeline, ByteView bytes, Status& status) {
  status = co_await pipeline.write(bytes);
  if (status.ok()) status = co_await pipeline.finish();
}

Task<void> drain(Pipeline& pipeline, std::size_t& taken, Status& status) {
  while (true) {
    auto next = co_await pipeline.next();
    if (!next.ok()) status = std::move(next).error();
    if (!next.ok() || !next->has_value()) break;
    taken += (*next)->chunk.header.plain_size;
  }
  co_await pipeline.stop();
}

// Measures the pipeline with `threads` pool threads; 0 runs everything on one thread.
Result<double> pipeline_rate(const Options& options, const Policy& policy, ByteView bytes, std::size_t threads) {
  asio::io_context context;
  auto guard = asio::make_work_guard(context);
  Loop loop(context);
  std::unique_ptr<Pool> pool = std::make_unique<InlinePool>(loop);
  if (threads > 0) pool = std::make_unique<ThreadPool>(loop, threads);
  Stopwatch watch;
  std::size_t total = 0;
  do {
    Pipeline::Options how;
    Pipeline pipeline(loop, *pool, policy, how);
    Status fed, drained;
    std::size_t taken = 0;
    TaskGroup group(loop);
    group.spawn(feed(pipeline, bytes, fed));
    group.spawn(drain(pipeline, taken, drained));
    while (group.size() > 0) context.run_one();
    RETURN_IF_ERROR(std::move(fed));
    RETURN_IF_ERROR(std::move(drained));
    if (taken != bytes.size()) return Error(Code::internal, "the pipeline lost data");
    total += taken;
  } while (watch.seconds() < options.seconds);
  return static_cast<double>(total) / watch.seconds() / kChunkerMega;
}

// Half of the data is compressible.
Result<Row> whole(const Options& options, const std::string& name, const Policy& policy) {
  ByteVector bytes = text_content(options.scaled(64) * kMiB), noise = random_content(bytes.size());
  bytes.insert(bytes.end(), noise.begin(), noise.end());
  auto two = [&] { return pipeline_rate(options, policy, bytes, 2); };
  auto one = [&] { return pipeline_rate(options, policy, bytes, 0); };
  return compare(options, name, "MB/s", two, one, Goal::ratio_at_least(1.7));
}

}  // namespace

Status bench_chunker(const Options& options, Report& report) {
  using namespace std::placeholders;
  Policy plain, content;
  content.cut = CutPolicy::content(1 * kMiB);
  using Case = std::pair<const char*, std::function<Result<Row>(const Options&, const std::string&)>>;
  const std::vector<Case> cases = {
      {"identity, compared with SHA-256 of OpenSSL", identity},
      {"split by content, 1 MiB on average", cutting},
      {"compress text, compared with LZ4", compressing_text},
      {"skip compression of random data", declining_random},
      {"decompress text, compared with LZ4", unpacking_text},
      {"encode 4+2, compared with the multiplication", std::bind(coding, _1, _2, 4, 2)},
      {"encode 10+4, compared with the multiplication", std::bind(coding, _1, _2, 10, 4)},
      {"recover 2 of 4+2, compared with the multiplication", std::bind(decoding, _1, _2, 4, 2)},
      {"recover 4 of 10+4, compared with the multiplication", std::bind(decoding, _1, _2, 10, 4)},
      {"pipeline, default policy: 2 threads compared with 1", std::bind(whole, _1, _2, plain)},
      {"pipeline, split by content: 2 threads compared with 1", std::bind(whole, _1, _2, content)},
  };
  for (const auto& [name, run] : cases)
    if (options.wanted(name)) RETURN_IF_ERROR(report.add(run(options, name)));
  return Status();
}

}  // namespace vnetfs::bench
