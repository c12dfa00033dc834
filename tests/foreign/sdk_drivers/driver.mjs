// The commands of sdk_cases.py, through the TypeScript SDK.
import { createReadStream, createWriteStream, statSync } from "node:fs";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream/promises";
import { Client, VortexError } from "vortexnetfs";

const addresses = process.env.VORTEX_ADDRESSES.split(",");
const client = new Client({ addresses, key: process.env.VORTEX_ACCESS_KEY, plaintext: !process.env.VORTEX_TLS });
const text = (word) => Buffer.from(word, "hex").toString();
const large = { highWaterMark: 1 << 20 };
let lock;

const commands = {
  async store(path, local, condition) {
    const conditions = { any: {}, absent: { ifAbsent: true } }[condition] ?? { ifVersion: condition };
    const content = () => createReadStream(text(local), large);
    if (statSync(text(local)).isFile()) return [(await client.store(path, content, conditions)).version];
    await pipeline(content(), client.createWriteStream(path, conditions));
    return [(await client.stat(path)).version];
  },
  async storeonce(path, local) {
    const stream = (async function* () { yield* createReadStream(text(local), large); })();
    await client.store(path, () => stream);
  },
  async stat(path) {
    const { type, size, version } = await client.stat(path);
    return [type === "FILE_TYPE_DIRECTORY" ? "directory" : "file", size, version];
  },
  async list(path) {
    const names = [];
    for await (const { name } of client.list(path)) names.push(Buffer.from(name).toString("hex"));
    return names;
  },
  fetch: (path, local) => pipeline(client.createReadStream(path), createWriteStream(text(local), large)),
  read: async (path, offset, length) => [(await client.fetch(path, { offset: +offset, length: +length })).toString("hex")],
  append: (path, data) => client.append(path, text(data)),
  write: (path, offset, data) => client.writeAt(path, +offset, text(data)),
  resize: (path, size) => client.resize(path, +size),
  mkdir: (path) => client.makeDirectory(path),
  rename: (path, to, mode) =>
    mode === "exchange" ? client.exchange(path, text(to)) : client.rename(path, text(to), { replace: mode === "replace" }),
  copy: (path, to) => client.copy(path, text(to)),
  remove: (path) => client.remove(path),
  rmdir: (path) => client.removeDirectory(path),
  rmtree: (path) => client.removeTree(path),
  snapshot: (path, name) => client.call("CreateSnapshot", { path, name: text(name) }),
  trylock: async (path) => (lock = await client.lock(path, { wait: false })),
  unlock: () => lock.release(),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, path = "", ...words] = line.split(" ");
  try {
    const result = await commands[command](text(path), ...words);
    console.log("ok", ...(Array.isArray(result) ? result.map(String) : []));
  } catch (error) {
    if (!(error instanceof VortexError)) throw error;
    console.log("error", error.code);
  }
}
client.close();
