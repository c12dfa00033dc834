// Streams: stores standard input in a file of any size, or writes a file to standard output.
#include <vortex/vortex.h>

#include <unistd.h>

#include <cerrno>
#include <iostream>

namespace {

int fail(const vortex::Error& error) {
  std::cerr << "pipe: " << error.message << "\n";
  return 1;
}

int put(vortex::Client& client, const std::string& path) {
  auto writer = client.open_writer(path, {.if_absent = true});
  if (!writer) return fail(writer.error());
  vortex::Bytes into(1 << 20);
  while (true) {
    ssize_t got = ::read(STDIN_FILENO, into.data(), into.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return 1;  // nothing is stored without a commit
    if (got == 0) break;
    if (auto written = writer->write(std::span(into).first(static_cast<std::size_t>(got))); !written)
      return fail(written.error());
  }
  auto version = writer->commit();  // makes the file visible
  return version ? 0 : fail(version.error());
}

int get(vortex::Client& client, const std::string& path) {
  auto reader = client.open_reader(path);
  if (!reader) return fail(reader.error());
  vortex::Bytes into(1 << 20);
  while (true) {
    auto got = reader->read(into);
    if (!got) return fail(got.error());
    if (*got == 0) return 0;
    for (std::span<const std::byte> rest = std::span(into).first(*got); !rest.empty();) {
      ssize_t written = ::write(STDOUT_FILENO, rest.data(), rest.size());
      if (written < 0) return 1;
      rest = rest.subspan(static_cast<std::size_t>(written));
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  std::string what = argc == 5 ? argv[3] : "";
  if (what != "put" && what != "get") {
    std::cerr << "Usage: pipe HOST:PORT KEY_FILE put|get PATH\n";
    return 2;
  }
  auto client = vortex::Client::connect({.addresses = {argv[1]}, .key_file = argv[2]});
  if (!client) return fail(client.error());
  return what == "put" ? put(*client, argv[4]) : get(*client, argv[4]);
}
