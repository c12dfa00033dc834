// Failover and retries, by the rules in the README of the SDKs.
import * as grpc from "@grpc/grpc-js";
import { loadSync, ServiceDefinition } from "@grpc/proto-loader";
import { randomUUID } from "node:crypto";
import { isIP } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkServerIdentity } from "node:tls";

import { errorOf, VortexError } from "./errors";
import type { ProtoGrpcType } from "./generated/vortex";
import type { FilesClient } from "./generated/vortex/v1/Files";

export interface ClientOptions {
  /** The gRPC addresses of some nodes. */
  addresses: string[];
  key: string;
  /** Encrypt nothing. */
  plaintext?: boolean;
  /** PEM; by default those of Node.js. */
  rootCertificates?: Buffer;
  /** For a short call, and for retries after the first failure; 30 s by default, at most 2 minutes. */
  timeoutMs?: number;
}

const PING_AFTER_MS = 1000, PING_TIMEOUT_MS = 5000, TIMEOUT_MAX_MS = 120_000;
const CHANNEL_OPTIONS = {
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 10_000,
  "grpc.max_reconnect_backoff_ms": 1000,
  "grpc.max_receive_message_length": 64 << 20,
  "grpc.enable_retries": 0,
  "grpc-node.flow_control_window": 4 << 20,
};

const definition = loadSync(join(__dirname, "vortex.proto"), { longs: String, enums: String, defaults: true });
const { Files } = (grpc.loadPackageDefinition(definition) as unknown as ProtoGrpcType).vortex.v1;
export const methods = { ...definition["vortex.v1.Files"], ...definition["vortex.v1.Admin"] } as ServiceDefinition;

function connect(address: string, { plaintext, rootCertificates }: ClientOptions): FilesClient {
  if (plaintext) return new Files(address, grpc.credentials.createInsecure(), CHANNEL_OPTIONS);
  const host = address.replace(/:\d+$/, "").replace(/^\[(.*)\]$/, "$1");
  if (!isIP(host)) return new Files(address, grpc.credentials.createSsl(rootCertificates), CHANNEL_OPTIONS);
  // grpc-js always sends a server name, and Node.js refuses an IP address as one. The certificate must still have it.
  const credentials = grpc.credentials.createSsl(rootCertificates, null, null, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
  const names = { "grpc.ssl_target_name_override": "address.invalid", "grpc.default_authority": address };
  return new Files(address, credentials, { ...CHANNEL_OPTIONS, ...names });
}

export class Attempt {
  /** A complete change may have reached the node. */
  sent = false;

  constructor(readonly files: FilesClient, readonly metadata: grpc.Metadata) {}

  /** A stream of responses becomes an array. */
  invoke(method: string, request: object, timeoutMs: number): Promise<unknown> {
    const { path, requestSerialize, responseDeserialize, responseStream } = methods[method];
    const options = { deadline: Date.now() + timeoutMs };
    const call = [path, requestSerialize, responseDeserialize, request, this.metadata, options] as const;
    if (responseStream) return this.files.makeServerStreamRequest(...call).toArray();
    return new Promise((resolve, reject) =>
      this.files.makeUnaryRequest(...call, (error, response) => (error ? reject(error) : resolve(response))));
  }
}

export class Nodes {
  readonly timeoutMs: number;
  readonly #key: string;
  readonly #all: { files: FilesClient; answered: number }[];
  #current = 0;

  constructor(options: ClientOptions) {
    const { addresses, key, timeoutMs = 30_000 } = options;
    if (addresses.length === 0 || !(timeoutMs > 0 && timeoutMs <= TIMEOUT_MAX_MS))
      throw new RangeError("a client needs an address, and a timeout of at most 2 minutes");
    this.#all = addresses.map((each) => ({ files: connect(each, options), answered: -Infinity }));
    this.#key = key.trim();
    this.timeoutMs = timeoutMs;
  }

  close(): void {
    for (const node of this.#all) node.files.close();
  }

  /** Repeats the action until a node answers. */
  async run<T>(path: string, action: (attempt: Attempt) => Promise<T>): Promise<T> {
    const metadata = new grpc.Metadata();
    metadata.set("authorization", `Bearer ${this.#key}`);
    metadata.set("vortex-operation-id", randomUUID());
    let inDoubt = false, deadline = Infinity, last: unknown;
    for (let pause = 10; performance.now() < deadline; pause = Math.min(2 * pause, 1000)) {
      const index = this.#current, node = this.#all[index], attempt = new Attempt(node.files, metadata);
      try {
        if (performance.now() - node.answered >= PING_AFTER_MS) await attempt.invoke("Ping", {}, PING_TIMEOUT_MS);
        const result = await action(attempt);
        node.answered = performance.now();
        return result;
      } catch (thrown) {
        const error = errorOf(thrown, path);
        if (error?.code === "precondition_failed") throw error;
        last = error ?? thrown;
        if (!error?.transient) break;
        inDoubt ||= attempt.sent && error.code !== "busy";
      }
      if (inDoubt) metadata.set("vortex-retry", "1");
      node.answered = -Infinity;
      this.#current = (index + 1) % this.#all.length;
      deadline = Math.min(deadline, performance.now() + this.timeoutMs);
      await sleep((pause * (1 + Math.random())) / 2);
    }
    if (!inDoubt) throw last;
    throw new VortexError("outcome_unknown", path, `the change may have been made; the last attempt: ${last}`);
  }
}
