// The C API: stores a text under a temporary name, renames it, and lists the directory.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <vortex/vortex_c.h>

static void check(vortex_error* error) {
  if (error == NULL) return;
  fprintf(stderr, "%s: %s\n", error->name, error->message);
  vortex_free(error);
  exit(1);
}

int main(int argc, char** argv) {
  if (argc != 4) {
    fprintf(stderr, "usage: publish HOST:PORT KEY_FILE TEXT\n");
    return 2;
  }
  const vortex_connect_options options = {.struct_size = sizeof options, .addresses = argv[1], .key_file = argv[2]};
  vortex_client* client;
  check(vortex_connect(&options, &client));

  uint64_t version;
  check(vortex_make_directory(client, "/news", true));
  check(vortex_store(client, "/news/draft", argv[3], strlen(argv[3]), NULL, &version));
  // Fails if another client has changed the draft meanwhile.
  check(vortex_rename(client, "/news/draft", "/news/today", false, version));

  vortex_listing* listing;
  check(vortex_list(client, "/news", NULL, 100, &listing));
  for (size_t i = 0; i < listing->count; ++i) puts(listing->entries[i]->name);
  vortex_free(listing);
  vortex_free(client);
  return 0;
}
