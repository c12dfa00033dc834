import { Readable, Writable } from "node:stream";

import { VortexError } from "./errors";
import type { AdminDefinition } from "./generated/vortex/v1/Admin";
import type { FileInfo__Output } from "./generated/vortex/v1/FileInfo";
import type { FilesDefinition } from "./generated/vortex/v1/Files";
import type { WriteTarget } from "./generated/vortex/v1/WriteTarget";
import { ClientOptions, methods, Nodes } from "./nodes";
import { byteCount, Content, download, ReadRange, Spool, upload } from "./streams";

/** As in vortex.proto. The version is a string, like all numbers of 64 bits but the size. */
export type FileInfo = Omit<FileInfo__Output, "size" | "modified"> & { size: number; modified: Date };

export interface Conditions {
  /** Or else the call fails with "exists". */
  ifAbsent?: boolean;
  /** Or else it fails with "precondition_failed". */
  ifVersion?: string;
}

type Named<T> = { [K in keyof T as string extends K ? never : number extends K ? never : K]: T[K] };
type Methods = Omit<Named<FilesDefinition> & Named<AdminDefinition>, "Read" | "Write" | "Open">;
type Request<M extends keyof Methods> = Parameters<Methods[M]["requestSerialize"]>[0];
type Message<M extends keyof Methods> = ReturnType<Methods[M]["responseDeserialize"]>;
type Response<M extends keyof Methods> = M extends "ListTrash" ? Message<M>[] : Message<M>;

const WITHOUT_DEADLINE = ["Changes", "Copy", "RemoveTree", "ListTrash", "RestoreTrash", "EmptyTrash"];

function describe(info: FileInfo__Output): FileInfo {
  const { seconds, nanos } = info.modified!;
  return { ...info, size: Number(info.size), modified: new Date(Number(seconds) * 1000 + nanos / 1e6) };
}

/** A connection to a cluster. Paths are absolute, and calls fail with a VortexError. */
export class Client {
  readonly #nodes: Nodes;

  constructor(options: ClientOptions) {
    this.#nodes = new Nodes(options);
  }

  close(): void {
    this.#nodes.close();
  }

  /** Calls a method of vortex.proto: `call("SetAttributes", { path: "/a", mode: 0o600 })`. */
  call<M extends keyof Methods>(method: M, request: Request<M>): Promise<Response<M>> {
    const timeoutMs = WITHOUT_DEADLINE.includes(method) ? Infinity : this.#nodes.timeoutMs;
    return this.#nodes.run((request as { path?: string }).path ?? method, (attempt) => {
      attempt.sent = methods[method].options.idempotency_level !== "NO_SIDE_EFFECTS";
      return attempt.invoke(method, request, timeoutMs) as Promise<Response<M>>;
    });
  }

  async #write(target: WriteTarget, content: Content): Promise<FileInfo> {
    return describe(await this.#nodes.run(target.path!, (attempt) => upload(attempt, target, content)));
  }

  /** Creates or replaces a file atomically. */
  store(path: string, content: Content, conditions?: Conditions): Promise<FileInfo> {
    return this.#write({ ...conditions, path }, content);
  }

  /** Appends in one piece, and creates a missing file. */
  append(path: string, content: Content, conditions?: Conditions): Promise<FileInfo> {
    return this.#write({ ...conditions, path, append: true }, content);
  }

  async writeAt(path: string, offset: number, content: Content, conditions?: Conditions): Promise<FileInfo> {
    return this.#write({ ...conditions, path, offset: byteCount(offset, path) }, content);
  }

  async resize(path: string, size: number): Promise<FileInfo> {
    return describe(await this.call("Resize", { path, size: byteCount(size, path) }));
  }

  async fetch(path: string, range?: ReadRange): Promise<Buffer> {
    return Buffer.concat(await this.createReadStream(path, range).toArray());
  }

  /** All bytes are from one content. */
  createReadStream(path: string, range: ReadRange = {}): Readable {
    return Readable.from(download(this.#nodes, path, range), { objectMode: false });
  }

  /** The file is stored when the stream finishes, and stays unchanged if it is destroyed before its end. */
  createWriteStream(path: string, conditions?: Conditions): Writable {
    return new Spool((content) => this.store(path, content, conditions));
  }

  async stat(path: string, { follow = true } = {}): Promise<FileInfo> {
    return describe(await this.call("Stat", { path, noFollow: !follow }));
  }

  async *list(path: string): AsyncGenerator<FileInfo & { name: string }> {
    for (let after = "", more = true; more; ) {
      const page = await this.call("List", { path, after });
      for (const entry of page.entries) yield { ...describe(entry.info!), name: (after = entry.name) };
      more = page.more;
    }
  }

  async makeDirectory(path: string, { parents = false } = {}): Promise<void> {
    await this.call("MakeDirectory", { path, parents });
  }

  async rename(path: string, to: string, { replace = true } = {}): Promise<void> {
    await this.call("Rename", { path, to, mode: replace ? "RENAME_MODE_REPLACE" : "RENAME_MODE_NO_REPLACE" });
  }

  async exchange(path: string, other: string): Promise<void> {
    await this.call("Rename", { path, to: other, mode: "RENAME_MODE_EXCHANGE" });
  }

  /** Copies a file without transferring data. */
  async copy(path: string, to: string): Promise<FileInfo> {
    return describe(await this.call("Copy", { path, to }));
  }

  async remove(path: string): Promise<void> {
    await this.call("Remove", { path });
  }

  async removeDirectory(path: string): Promise<void> {
    await this.call("RemoveDirectory", { path });
  }

  async removeTree(path: string): Promise<void> {
    await this.call("RemoveTree", { path });
  }

  /** Takes an advisory lock, and creates a missing file. `release` fails with "expired" if the lock was lost. */
  lock(path: string, { shared = false, wait = true } = {}): Promise<{ release(): Promise<void> }> {
    return this.#nodes.run(path, async ({ files, metadata }) => {
      const call = files.Open(metadata), responses = call[Symbol.asyncIterator]();
      const ended = new Promise<number>((resolve) => call.on("status", ({ code }) => resolve(code)));
      const release = async () => {
        call.end();
        if ((await ended) !== 0) throw new VortexError("expired", path, "the lock was lost");
      };
      call.write({ open: { path, create: true } });
      call.write({ lock: { shared, wait } });
      await responses.next();
      if ((await responses.next()).value.locked) return { release };
      call.cancel();
      throw new VortexError("in_use", path, "the file is locked");
    });
  }
}
