import { randomUUID } from "node:crypto";
import { FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Writable } from "node:stream";

import { errorOf, VortexError } from "./errors";
import type { FileInfo__Output } from "./generated/vortex/v1/FileInfo";
import type { WriteTarget } from "./generated/vortex/v1/WriteTarget";
import type { Attempt, Nodes } from "./nodes";

const PIECE = 1 << 20, SPOOL_MEMORY = 8 << 20;

/** A function, such as `() => fs.createReadStream(name)`, is called for each attempt. */
export type Content = string | Uint8Array | (() => AsyncIterable<Uint8Array>);

export interface ReadRange {
  offset?: number;
  length?: number;
}

const usedStreams = new WeakSet<object>();

/** A stream that an earlier attempt has read would give only the rest of the content. */
function unused<T extends object>(stream: T, path: string): T {
  if (usedStreams.has(stream))
    throw new VortexError("invalid_argument", path, "the content is a used stream; open a new one, or use createWriteStream()");
  usedStreams.add(stream);
  return stream;
}

/** The encoder would send 0 for NaN and for negative numbers. */
export function byteCount(value: number, path: string): number {
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new VortexError("invalid_argument", path, `${value} is not a size or an offset`);
}

export async function upload(attempt: Attempt, target: WriteTarget, content: Content): Promise<FileInfo__Output> {
  let call!: ReturnType<Attempt["files"]["Write"]>, ended = false, wake = () => {};
  const result = new Promise<FileInfo__Output>((resolve, reject) => {
    call = attempt.files.Write(attempt.metadata, (error, info) => (error ? reject(error) : resolve(info!)));
  });
  result.catch(() => {
    ended = true;
    wake();
  });
  try {
    const bytes = typeof content === "string" ? Buffer.from(content) : content;
    if (bytes instanceof Uint8Array && bytes.length <= PIECE) {
      call.end({ target, data: bytes, commit: true });
    } else {
      call.write({ target });
      for await (const part of typeof bytes === "function" ? unused(bytes(), target.path!) : [bytes]) {
        if (!(part instanceof Uint8Array))
          throw new TypeError("the content must be a string, bytes, or a function that opens a stream");
        for (let at = 0; at < part.length && !ended; at += PIECE)
          await new Promise<void>((resolve) => call.write({ data: part.subarray(at, at + PIECE) }, (wake = resolve)));
        if (ended) return result;
      }
      call.end({ commit: true });
    }
  } catch (error) {
    call.cancel();
    throw error;
  }
  attempt.sent = true;
  return result;
}

/** Yields the pieces of one content. After a failure it continues at another node. */
export async function* download(nodes: Nodes, path: string, { offset = 0, length }: ReadRange): AsyncGenerator<Buffer> {
  for (const count of [offset, length ?? 0]) byteCount(count, path);
  for (let ifEtag = ""; ; ) {
    const { call, responses, first } = await nodes.run(path, async ({ files, metadata }) => {
      const call = files.Read({ path, range: { offset, length }, ifEtag }, metadata);
      const responses = call[Symbol.asyncIterator]();
      ifEtag = (await responses.next()).value.info.etag;
      return { call, responses, first: await responses.next() };
    });
    try {
      for (let next = first; !next.done; next = await responses.next()) {
        offset += next.value.data.length;
        if (length !== undefined) length -= next.value.data.length;
        yield next.value.data;
      }
      return;
    } catch (thrown) {
      if (!errorOf(thrown, path)) throw thrown;
    } finally {
      call.cancel();
    }
  }
}

type Done = (error?: Error | null) => void;

/** Collects data so that they can be sent again, and stores them when it ends. */
export class Spool extends Writable {
  #head: Buffer[] = [];
  #size = 0;
  #tail?: Promise<FileHandle>;

  constructor(private readonly store: (content: Content) => Promise<unknown>) {
    super();
  }

  override _write(data: Buffer, _: string, done: Done): void {
    this.#size += data.length;
    if (this.#size <= SPOOL_MEMORY) {
      this.#head.push(Buffer.from(data));
      done();
    } else {
      (this.#tail ??= unnamedFile()).then((file) => file.appendFile(data)).then(() => done(), done);
    }
  }

  override _final(done: Done): void {
    this.store(this.#tail ? () => this.#replay() : Buffer.concat(this.#head)).then(() => done(), done);
  }

  override _destroy(error: Error | null, done: Done): void {
    Promise.resolve(this.#tail).then((file) => file?.close()).then(() => done(error), done);
  }

  async *#replay(): AsyncGenerator<Buffer> {
    yield Buffer.concat(this.#head);
    const file = await this.#tail!;
    for (let position = 0; ; ) {
      const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(PIECE), 0, PIECE, position);
      if (bytesRead === 0) return;
      position += bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  }
}

async function unnamedFile(): Promise<FileHandle> {
  const name = join(tmpdir(), `vortex-${randomUUID()}`);
  const file = await open(name, "ax+", 0o600);
  await unlink(name);
  return file;
}
