import { Metadata, ServiceError, status } from "@grpc/grpc-js";

/** The most common reasons. */
export type ErrorCode =
  | "not_found" | "exists" | "precondition_failed" | "not_empty" | "is_directory" | "not_directory" | "invalid_path"
  | "unauthenticated" | "permission_denied" | "in_use" | "expired" | "no_space" | "quota_exceeded"
  | "busy" | "unreachable" | "outcome_unknown" | (string & {});

export class VortexError extends Error {
  override name = "VortexError";

  /** `transient`: nothing was changed, and the same call may succeed later. */
  constructor(readonly code: ErrorCode, readonly path: string, message: string, readonly transient = false) {
    super(`${path}: ${message}`);
  }
}

const LOST = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED, status.INTERNAL, status.UNKNOWN];

/** Converts an error of gRPC; undefined for others. */
export function errorOf(thrown: unknown, path: string): VortexError | undefined {
  const { metadata, details, code } = thrown as ServiceError;
  if (!(metadata instanceof Metadata)) return undefined;
  const [name] = metadata.get("vortex-error");
  if (name) return new VortexError(String(name), path, details, code === status.UNAVAILABLE);
  return new VortexError(LOST.includes(code) ? "unreachable" : "failed", path, details, LOST.includes(code));
}
