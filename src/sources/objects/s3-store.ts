import { once } from 'node:events'
import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from 'node:worker_threads'
import { CorruptObjectError, type KafkatsError, StoreError } from '../../base/errors.ts'
import { isUntrusted } from '../../base/platform/system-authorities.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { workerEntry } from '../../base/platform/worker-entry.ts'
import { mayBlock, WouldBlock } from '../../storage/index.ts'
import {
  INCOMPLETE_LISTING,
  type S3Failure,
  type S3Listing,
  type S3Message,
  type S3Options,
  type S3Outcome,
  type S3Range,
  type S3Request,
  type S3WorkerData,
} from './s3-messages.ts'
import {
  AccessDeniedError,
  objectChangedError,
  type Listing,
  type PendingResult,
  type ObjectStore,
  type StoredObject,
} from './store.ts'

const SLICE_MS = 500
/**
 * The number of waits of `SLICE_MS` in a row without a signal after which the worker counts as
 * dead. A dead thread cannot wake this one, and a live one signals every second.
 */
const MAX_SILENT_SLICES = 120

const LOGIN_FAILURES = [
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
  'ExpiredToken',
  'InvalidToken',
]
const CREDENTIALS_HINT =
  'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or name a profile of ~/.aws with AWS_PROFILE; a public bucket needs only --no-sign-request'

interface S3StoreOptions extends S3Options {
  readonly onNote: (text: string) => void
}

interface Call {
  outcome: S3Outcome | undefined
  readonly arrival: Promise<void>
  readonly arrive: () => void
}

/**
 * An S3 bucket as a synchronous {@link ObjectStore}. The AWS SDK runs in a worker thread, where it also
 * finds the credentials. This thread posts a request, sleeps in `Atomics.wait` when it needs the
 * response, and then takes the response from the port.
 */
export class S3Store implements ObjectStore {
  readonly isOverNetwork = true
  readonly #bucket: string
  readonly #options: S3StoreOptions
  readonly #worker: Worker
  readonly #port: MessagePort
  readonly #signal = new Int32Array(new SharedArrayBuffer(4))
  /** The requests that have no response yet, keyed by id. */
  readonly #calls = new Map<number, Call>()
  #lastId = 0
  /** The failure with which all requests end once the worker has ended. */
  #death: S3Outcome | undefined

  private constructor(bucket: string, options: S3StoreOptions) {
    const { s3Endpoint, noSignRequest } = options
    const { port1, port2 } = new MessageChannel()
    const workerData: S3WorkerData = {
      bucket,
      options: { s3Endpoint, noSignRequest },
      port: port2,
      signal: this.#signal,
    }
    const entry = workerEntry('s3')
    this.#bucket = bucket
    this.#options = options
    this.#port = port1.on('message', (message: S3Message) => this.#receive(message))
    this.#worker = new Worker(entry, { name: 's3', workerData, transferList: [port2] })
    this.#worker.on('error', (error) => this.#die(messageOf(error)))
  }

  /** Starts the worker thread, without making a request. The caller must close the store. */
  static async open(bucket: string, options: S3StoreOptions): Promise<S3Store> {
    const store = new S3Store(bucket, options)
    try {
      await once(store.#worker, 'message')
    } catch (cause) {
      store.close()
      throw new StoreError(`the S3 client does not start: ${messageOf(cause)}`, { cause })
    }
    return store
  }

  nameOf(key: string): string {
    return key === '' ? `s3://${this.#bucket}` : `s3://${this.#bucket}/${key}`
  }

  list(dir: string): PendingResult<Listing> {
    const prefix = dir === '' ? '' : `${dir}/`
    const pending = this.#send<S3Listing>({ kind: 'list', prefix }, dir)
    return () => {
      const { objects, prefixes } = pending()
      const named = objects.map((object) => [object.key.slice(prefix.length), object] as const)
      const directories = prefixes.map((each) => each.slice(prefix.length).replace(/\/$/, ''))
      return {
        objects: new Map(named.filter(([name]) => isFileName(name))),
        directories: new Set(directories.filter(isFileName)),
      }
    }
  }

  read(object: StoredObject, position: number, length: number): PendingResult<Buffer> {
    const { key } = object
    const pending = this.#send<S3Range>({ kind: 'read', key, position, length }, key)
    return () => {
      const { bytes, etag, size = object.size } = pending()
      const file = this.nameOf(key)
      // The ETags are compared here because some servers ignore If-Match.
      if (size !== object.size || etagsDiffer(etag, object.etag)) throw objectChangedError(file)
      if (bytes !== undefined) return Buffer.from(bytes)
      throw new StoreError(`cannot read ${file}: the server does not send parts of objects`, {
        file,
      })
    }
  }

  close(): void {
    this.#die('it was closed')
    this.#port.close()
    void this.#worker.terminate()
  }

  #send<T extends S3Listing | S3Range>(request: S3Request, key: string): PendingResult<T> {
    let arrive = (): void => undefined
    const arrival = new Promise<void>((resolve) => (arrive = resolve))
    const call: Call = { outcome: this.#death, arrival, arrive }
    if (call.outcome === undefined) {
      this.#calls.set(++this.#lastId, call)
      this.#port.postMessage([this.#lastId, request])
    }
    return () => {
      const outcome = this.#waitFor(call)
      if ('failure' in outcome)
        throw errorOf(request.kind, this.nameOf(key), outcome.failure, this.#options)
      return outcome.result as T
    }
  }

  #waitFor(call: Call): S3Outcome {
    for (let silentSlices = 0; call.outcome === undefined;) {
      const seen = Atomics.load(this.#signal, 0)
      const received = receiveMessageOnPort(this.#port)
      if (received !== undefined) this.#receive(received.message as S3Message)
      else if (!mayBlock()) throw new WouldBlock(call.arrival)
      else if (Atomics.wait(this.#signal, 0, seen, SLICE_MS) !== 'timed-out') silentSlices = 0
      else if (++silentSlices === MAX_SILENT_SLICES) this.#die('it does not respond')
    }
    return call.outcome
  }

  #receive(message: S3Message): void {
    if (typeof message === 'string') this.#options.onNote(message)
    else this.#settle(...message)
  }

  #settle(id: number, outcome: S3Outcome): void {
    const call = this.#calls.get(id)
    if (call === undefined) return
    this.#calls.delete(id)
    call.outcome = outcome
    call.arrive()
  }

  #die(reason: string): void {
    const message = `the thread of the S3 client has ended: ${reason}`
    this.#death ??= { failure: { name: 'ThreadEnded', message, status: undefined } }
    for (const id of this.#calls.keys()) this.#settle(id, this.#death)
  }
}

/**
 * Whether a part of a key can be a file name. A key may have empty parts, `.` and `..`, which no
 * path can name. S3 consoles mark a directory with an object whose name is empty.
 */
function isFileName(name: string): boolean {
  return !['', '.', '..'].includes(name) && !name.includes('/')
}

/**
 * Whether two ETags are both present and differ. Servers differ in whether they quote an ETag, and
 * some send none.
 */
function etagsDiffer(...etags: readonly (string | undefined)[]): boolean {
  const [a, b] = etags.map((etag = '') => etag.replace(/^W\/|"/g, ''))
  return a !== '' && b !== '' && a !== b
}

function errorOf(
  action: string,
  file: string,
  failure: S3Failure,
  { noSignRequest }: S3Options,
): KafkatsError {
  const { name, message, code = '', status } = failure
  const failed = (reason: string, hint?: string, Kind = StoreError): StoreError =>
    new Kind(`cannot ${action} ${file}: ${reason}`, { file, hint })
  if (name === 'NoSuchKey') {
    return new CorruptObjectError(
      `${file} is missing: it was deleted after the bucket was listed`,
      {
        file,
        hint: 'retention may have deleted it just now; run the command again',
      },
    )
  }
  if (name === 'InvalidRange') return objectChangedError(file)
  if (name === 'NoSuchBucket') {
    return failed('the bucket does not exist', 'for another server than AWS, add --s3-endpoint URL')
  }
  if (name === 'CredentialsProviderError') {
    return failed(`no credentials for S3 were found (${message})`, CREDENTIALS_HINT)
  }
  if (LOGIN_FAILURES.includes(name) || status === 401) {
    return failed(`the server has refused the login (${name})`, CREDENTIALS_HINT)
  }
  if (name === 'InvalidObjectState') {
    return failed('the object is in an archive storage class', 'restore it in S3 first')
  }
  if (name === INCOMPLETE_LISTING)
    return failed(message, 'download the files with a tool of that server, and read the copy')
  if (name === 'AuthorizationHeaderMalformed')
    return failed(
      `the server has refused the signature (${message})`,
      'set AWS_REGION to the region of the bucket',
    )
  if (isUntrusted(code))
    return failed(
      `the server has a certificate that is not trusted: ${message}`,
      'set AWS_CA_BUNDLE to the PEM file of the CA certificate that signed it',
    )
  if (status === 403) {
    const hint =
      noSignRequest === true
        ? 'with --no-sign-request, the bucket must allow s3:ListBucket and s3:GetObject to everyone'
        : 'the credentials must be valid, and allow s3:ListBucket and s3:GetObject there'
    return failed(`the server has denied access (${name})`, hint, AccessDeniedError)
  }
  const hint = 'check the network, and the address if --s3-endpoint names one'
  if (status === undefined) return failed(message, hint)
  const [firstLine] = message.split('\n')
  return failed(`the server has responded with status ${status} (${name}: ${firstLine})`, hint)
}
