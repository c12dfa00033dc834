// Adds a numbered line to a file that several programs share. README.md explains how to build it.
#include <vortex/vortex.h>

#include <algorithm>
#include <iostream>

namespace {

vortex::Status add_line(vortex::File& file, const std::string& text) {
  // If this program dies, the lock is released with its session.
  if (auto locked = file.lock(vortex::LockMode::exclusive); !locked) return locked;
  auto info = file.stat();
  if (!info) return info.error();
  vortex::Bytes lines(info->size);
  if (auto read = file.read_at(0, lines); !read) return read.error();
  const auto number = std::ranges::count(vortex::as_text(lines), '\n') + 1;
  if (auto added = file.append(vortex::as_bytes(std::to_string(number) + " " + text + "\n")); !added) return added;
  return file.close();  // stores the line, and releases the lock
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) {
    std::cerr << "Usage: journal HOST:PORT KEY_FILE TEXT\n";
    return 2;
  }
  // Using the value of an error prints it, and aborts.
  vortex::Client client = *vortex::Client::connect({.addresses = {argv[1]}, .key_file = argv[2]});
  vortex::Session session = *client.open_session({.name = "journal"});
  vortex::File file = *session.open("/journal.txt", {.create = true});
  const vortex::Status added = add_line(file, argv[3]);
  if (!added) std::cerr << added.error().message << "\n";
  return added ? 0 : 1;
}
