import { Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { getSystemErrorName } from 'node:util'
import { InvalidArgumentError, TransferFailedError } from '../../base/errors.ts'
import { performance } from '../../base/platform/timers.ts'
import {
  checkedOptions,
  oneOf,
  type OptionTypes,
  required,
  SIGNAL,
} from '../../base/text/options.ts'
import { storageIoError } from '../files/io-errors.ts'
import type { LogSlice } from '../segments/segment.ts'
import { SendfileThread } from './sendfile-thread.ts'
import type { SendfileEnd, SendfilePart } from './sendfile-loop.ts'
import { copyParts, shortFileError } from './copy.ts'
import { TransferTarget } from './target.ts'

export const TRANSFER_METHODS = ['auto', 'sendfile', 'copy'] as const

/**
 * The way in which the bytes are sent.
 *
 * - `sendfile`: the kernel hands the file's pages to the socket, and they do not pass through this
 *   process.
 * - `copy`: the bytes go through two reused buffers and the stream's own writes.
 * - `auto`: `sendfile` from 256 KiB on if it is possible, and otherwise `copy`.
 */
export type TransferMethod = (typeof TRANSFER_METHODS)[number]

export interface TransferOptions {
  /**
   * The destination: for `sendfile` a TCP or unix socket of node:net without TLS, and for `copy`
   * any Writable. Until the transfer settles, write nothing else to it and do not end it. It stays
   * open afterwards. After an error with `bytesSent` above 0, destroy it, because further bytes
   * would land in the middle of a range.
   */
  readonly to: Writable
  /**
   * The bytes in memory and the file ranges to send, in this order. The files must stay open until
   * the transfer settles.
   */
  readonly parts: readonly (LogSlice | Uint8Array)[]
  /** The way in which the bytes are sent; `auto` by default. */
  readonly method?: TransferMethod | undefined
  /** Cancels the transfer. Pass `AbortSignal.timeout(ms)` for a timeout. */
  readonly signal?: AbortSignal | undefined
}

const OPTION_TYPES: OptionTypes<TransferOptions> = {
  to: required({
    expected: 'a socket or another Writable',
    accepts: (value) => typeof (value as Partial<Writable> | undefined)?.write === 'function',
  }),
  parts: required({ expected: 'a list of slices and buffers', accepts: Array.isArray }),
  method: oneOf(TRANSFER_METHODS),
  signal: SIGNAL,
}

export interface TransferResult {
  /** The sum of the parts' lengths. */
  readonly bytesSent: number
  /** The method that was used. */
  readonly method: 'sendfile' | 'copy'
}

/**
 * The size from which `auto` uses sendfile. Below it, waking the thread costs more than copying.
 * Both were measured as equal at 256 KiB, and sendfile took half the time at 1 MiB.
 */
export const SENDFILE_FROM_BYTES = 256 * 1024

/** For each stream, a promise that resolves when the last transfer to it has settled. */
const queues = new WeakMap<Writable, Promise<undefined>>()

/**
 * Sends file ranges and bytes to a socket or stream, as fast as it accepts them and never ahead of
 * it. Earlier writes to the stream go first, and transfers to one stream run in the order of their
 * calls. Any number of transfers may run at once: those that use sendfile share one thread, in
 * which a slow receiver does not hold up the others. The bytes are not validated.
 *
 * Resolves when the last byte was handed to the operating system (or to the stream). Rejects with:
 *
 * - TransferCancelledError if the signal is aborted, after at most 1 MiB more.
 * - ConnectionLostError if the receiver has gone, or the stream was destroyed or ended.
 * - TransferFailedError if a file ends before its range does, or if the sending thread has died, in
 *   which case the socket is destroyed.
 * - StorageIoError if a file cannot be read.
 * - InvalidArgumentError if a range is invalid, or `method` is `sendfile` and that is impossible
 *   here.
 *
 * Kafka: clients/common/record/FileRecords.java, writeTo
 */
export async function transfer(options: TransferOptions): Promise<TransferResult> {
  const { to, parts, method = 'auto', signal } = checkedOptions(options, 'transfer', OPTION_TYPES)
  const totalBytes = checkedTotal(parts)
  const target = new TransferTarget(to, signal)
  const before = queues.get(to)
  const work = (async (): Promise<TransferResult> => {
    try {
      await target.until<void>((resolve) => {
        if (before === undefined) resolve()
        else void before.then(() => resolve())
      })
      return await run(target, parts, totalBytes, method)
    } finally {
      target.release()
    }
  })()
  // The entry also waits for `before`, so that if this transfer is cancelled while it waits, later
  // ones still wait for the earlier ones. The outcomes are dropped, because each would retain its
  // predecessors for as long as the stream lives.
  queues.set(
    to,
    Promise.allSettled([before, work]).then(() => undefined),
  )
  return work
}

/** Whether this process can use sendfile at all. Starts its thread. */
export async function canSendfile(): Promise<boolean> {
  return (await readyThread()) !== undefined
}

function checkedTotal(parts: readonly (LogSlice | Uint8Array)[]): number {
  let total = 0
  for (const part of parts) {
    total += part.length
    if (part instanceof Uint8Array) continue
    const { file, position, length } = part
    const end = position + length
    if (![position, length, end].every((value) => Number.isSafeInteger(value) && value >= 0)) {
      throw new InvalidArgumentError(
        `${length} bytes from byte ${position} are not a valid range`,
        {
          file: file.path,
        },
      )
    }
  }
  return total
}

async function run(
  target: TransferTarget,
  parts: readonly (LogSlice | Uint8Array)[],
  totalBytes: number,
  method: TransferMethod,
): Promise<TransferResult> {
  if (target.isStopped) throw target.error
  const wantsSendfile =
    method === 'sendfile' || (method === 'auto' && totalBytes >= SENDFILE_FROM_BYTES)
  if (wantsSendfile && (await sendfileParts(target, parts))) {
    return { bytesSent: totalBytes, method: 'sendfile' }
  }
  if (method === 'sendfile') throw cannotSendfile(target.stream)
  await copyParts(target, parts)
  if (target.isStopped) throw target.error
  return { bytesSent: totalBytes, method: 'copy' }
}

function cannotSendfile(to: Writable): InvalidArgumentError {
  const hint = '"auto" and "copy" work everywhere'
  return socketFd(to) === undefined
    ? new InvalidArgumentError('sendfile needs a TCP or unix socket without TLS', { hint })
    : new InvalidArgumentError('sendfile cannot be used here: it needs Linux on x64 or arm64', {
        hint,
      })
}

/**
 * Returns the descriptor of a plain socket, or undefined for any other stream. Node has no public
 * API for it.
 */
function socketFd(to: Writable): number | undefined {
  if (!(to instanceof Socket)) return undefined
  const { _handle: handle } = to as unknown as {
    readonly _handle?: { readonly fd?: unknown } | null
  }
  // Under TLS the descriptor is that of the socket below, which must not see plain bytes.
  const kind = handle?.constructor.name
  if (kind !== 'TCP' && kind !== 'Pipe') return undefined
  return typeof handle?.fd === 'number' && handle.fd >= 0 ? handle.fd : undefined
}

/**
 * The time after a failed start of the thread before the next attempt. The process may just have
 * run out of descriptors or threads.
 */
const RESTART_MS = 60_000

let sharedThread: SendfileThread | undefined
let nextStartMs = 0

/** The thread that all transfers share, started when it is first needed, and again after it has died. */
async function readyThread(): Promise<SendfileThread | undefined> {
  if (performance.now() < nextStartMs) return undefined
  if (sharedThread === undefined || sharedThread.hasEnded) sharedThread = SendfileThread.start()
  const thread = sharedThread
  if (thread !== undefined && (await thread.ready)) return thread
  nextStartMs = performance.now() + RESTART_MS
  return undefined
}

/** Sends the parts with sendfile. Returns false, with nothing sent, if that is not possible. */
async function sendfileParts(
  target: TransferTarget,
  parts: readonly (LogSlice | Uint8Array)[],
): Promise<boolean> {
  const thread = await readyThread()
  if (thread === undefined) return false
  await target.settle()
  if (target.isStopped) throw target.error
  const fd = socketFd(target.stream)
  const job = fd === undefined ? undefined : thread.send(fd, parts.map(partOf))
  if (job === undefined) return false
  target.onStop = () => {
    job.cancel()
  }
  const end = await job.end
  target.onStop = undefined
  target.bytesSent = end.bytesSent
  if (end.outcome === 'sent') return true
  if (end.outcome === 'died') {
    // The number of bytes sent is unknown, so the stream cannot be continued.
    target.stream.destroy()
    throw new TransferFailedError('the thread that sends files has died', {
      bytesSent: end.bytesSent,
      cause: end.cause,
    })
  }
  // An outcome that is an object holds an errno. If sendfile was refused before any byte was sent,
  // the caller can still copy.
  if (typeof end.outcome === 'object' && end.bytesSent === 0) {
    const code = getSystemErrorName(-end.outcome.errno)
    if (UNSUPPORTED_CODES.has(code)) return false
  }
  throw errorOf(end, target, parts)
}

/**
 * The error codes with which a file system, or a descriptor that is not a socket, refuses sendfile.
 */
const UNSUPPORTED_CODES = new Set(['EINVAL', 'ENOSYS', 'EOPNOTSUPP', 'ENOTSUP', 'ENOTSOCK'])

function partOf(part: LogSlice | Uint8Array): SendfilePart {
  if (part instanceof Uint8Array) return part
  const { file, position, length } = part
  return { fd: file.fd, position, length }
}

/**
 * The error codes that mean a lost connection. Any other error of sendfile is attributed to the
 * file.
 */
const CONNECTION_LOST_CODES = new Set([
  'EPIPE',
  'ECONNRESET',
  'ETIMEDOUT',
  'ENOTCONN',
  'EHOSTUNREACH',
  'ENETDOWN',
  'ENETUNREACH',
  'ECONNABORTED',
])

function errorOf(
  end: SendfileEnd,
  target: TransferTarget,
  parts: readonly (LogSlice | Uint8Array)[],
): Error {
  const { outcome, bytesSent } = end
  const part = parts[end.part]
  const slice = part === undefined || part instanceof Uint8Array ? undefined : part
  if (typeof outcome === 'object') {
    const code = getSystemErrorName(-outcome.errno)
    const cause = Object.assign(new Error(`sendfile: ${code}`), { code })
    if (slice !== undefined && !CONNECTION_LOST_CODES.has(code))
      return storageIoError('send', slice.file.path, cause)
    target.lose(cause)
    // Node also destroys a socket when one of its own writes fails in this way.
    target.stream.destroy()
  } else if (outcome === 'short' && slice !== undefined) {
    const { file, position, length } = slice
    return shortFileError(file, position + end.at, position + length, bytesSent)
  }
  return target.error
}
