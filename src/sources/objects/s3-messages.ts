/**
 * The messages between an `S3Store` (sources/objects/s3-store.ts) and the worker thread in which
 * the AWS SDK runs (sources/objects/s3-worker.ts).
 */
import type { MessagePort } from 'node:worker_threads'
import type { StoredObject } from './store.ts'

/**
 * The S3 settings that a command or a library call can give. All others come from the environment
 * and from `~/.aws`.
 */
export interface S3Options {
  /**
   * The URL of the server. If undefined, AWS is used, or the endpoint that its environment
   * variables name.
   */
  readonly s3Endpoint?: string | undefined
  /** Whether requests are sent without credentials. */
  readonly noSignRequest?: boolean | undefined
}

/** The data with which the worker thread is started. */
export interface S3WorkerData {
  readonly bucket: string
  readonly options: S3Options
  readonly port: MessagePort
  /**
   * A single shared counter that wakes the waiting thread. The worker increments it after each
   * response, and every second to show that it is alive.
   */
  readonly signal: Int32Array
}

export type S3Request =
  | { readonly kind: 'list'; readonly prefix: string }
  | {
      readonly kind: 'read'
      readonly key: string
      readonly position: number
      readonly length: number
    }

export interface S3Listing {
  readonly objects: readonly StoredObject[]
  /** The full keys of the subdirectories, each ending in `/`. */
  readonly prefixes: readonly string[]
}

export interface S3Range {
  /** The bytes, or undefined if the server has sent a different range from the requested one. */
  readonly bytes: ArrayBuffer | undefined
  readonly etag: string | undefined
  /** The size of the whole object in bytes, if the server has stated it. */
  readonly size: number | undefined
}

/** The `name` of the failure for a listing that the server has cut short. */
export const INCOMPLETE_LISTING = 'IncompleteListing'

export interface S3Failure {
  /** S3's error code, such as `NoSuchKey`, or the name of an error of the SDK. */
  readonly name: string
  readonly message: string
  /** The error code from Node or OpenSSL, if there is one. */
  readonly code?: string | undefined
  /** The HTTP status, or undefined if no response has arrived. */
  readonly status: number | undefined
}

export type S3Outcome = { readonly result: S3Listing | S3Range } | { readonly failure: S3Failure }

/**
 * A message from the worker: the outcome of the request with an id, or the text of a note for the
 * user.
 */
export type S3Message = readonly [id: number, outcome: S3Outcome] | string
