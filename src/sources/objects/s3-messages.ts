import type { MessagePort } from 'node:worker_threads'
import type { StoredObject } from './store.ts'

/** What a command or a call says about S3. All else comes from the environment and `~/.aws`. */
export interface S3Options {
  /** Undefined for AWS, or for what its environment variables name. */
  readonly s3Endpoint?: string | undefined
  /** Sends requests without credentials. */
  readonly noSignRequest?: boolean | undefined
}

/** What the thread of the S3 client is started with. */
export interface S3WorkerData {
  readonly bucket: string
  readonly options: S3Options
  readonly port: MessagePort
  /** One counter, which the thread raises after each response, and every second to show that it lives. */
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
  /** Whole keys, each with a `/` at its end. */
  readonly prefixes: readonly string[]
}

export interface S3Range {
  /** Undefined if the server has sent another range than the one that was asked for. */
  readonly bytes: ArrayBuffer | undefined
  readonly etag: string | undefined
  /** Of the whole object. */
  readonly size: number | undefined
}

/** The name of the failure of a listing that the server has cut short. */
export const INCOMPLETE_LISTING = 'IncompleteListing'

export interface S3Failure {
  /** S3's error code, such as `NoSuchKey`, or the name of an error of the SDK. */
  readonly name: string
  readonly message: string
  /** The code of an error of Node or OpenSSL. */
  readonly code?: string | undefined
  /** Undefined if no response has come. */
  readonly status: number | undefined
}

export type S3Outcome = { readonly result: S3Listing | S3Range } | { readonly failure: S3Failure }

/** The thread posts the outcome of each request, and notes for the user. */
export type S3Message = readonly [id: number, outcome: S3Outcome] | string
