// Streams, for files that do not fit in memory.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>

#include "files.h"
#include "result.h"

#pragma GCC visibility push(default)
namespace vortex {

// Reads one version of a file sequentially, with read-ahead. May be used by one thread at a time. When the Client is
// destroyed, a waiting call ends with `cancelled` and later ones with `closed`; the same applies to a Writer.
class Reader {
 public:
  Reader(Reader&&) noexcept = default;
  Reader& operator=(Reader&&) = delete;
  ~Reader();
  const FileInfo& info() const;
  // Reads into the front of `into` and returns the number of bytes; 0 at the end of the file.
  Result<std::size_t> read(std::span<std::byte> into);

 private:
  friend class Client;
  struct State;
  explicit Reader(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

// Writes a file sequentially. The file changes only when commit() succeeds; without commit() the data is discarded. May
// be used by one thread at a time.
class Writer {
 public:
  Writer(Writer&&) noexcept = default;
  Writer& operator=(Writer&&) = delete;
  ~Writer();
  // After an error, all further calls fail. The error may concern earlier data.
  Status write(std::span<const std::byte> bytes);
  Status write(std::string_view text) { return write(as_bytes(text)); }
  // Gives the file its new content, atomically and durably.
  Result<Version> commit();

 private:
  friend class Client;
  struct State;
  explicit Writer(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace vortex
#pragma GCC visibility pop
