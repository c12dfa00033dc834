export { Client } from "./client";
export type { Conditions, FileInfo } from "./client";
export { VortexError } from "./errors";
export type { ErrorCode } from "./errors";
export type { ClientOptions } from "./nodes";
export type { Content, ReadRange } from "./streams";
