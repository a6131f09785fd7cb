/**
 * Sends the byte ranges of a plan (operations/stream/plan-stream.ts) to a socket or a writable stream for
 * the `stream` command, with sendfile where that is possible.
 */
import { connect, type Socket } from 'node:net'
import type { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { ConnectionLostError, InvalidArgumentError } from '../../base/errors.ts'
import {
  canSendfile,
  hasMounts,
  type OpenFile,
  osErrorCode,
  SENDFILE_FROM_BYTES,
  transfer,
  type TransferMethod,
} from '../../storage/index.ts'
import { systemErrorReason } from '../../base/platform/system-errors.ts'
import { refuse } from '../../sources/omission.ts'
import type { StreamPlan, StreamRange } from './plan-stream.ts'

/** The amount that was sent, and the speed. */
export interface StreamResult {
  readonly bytes: number
  /** The time from the first byte until the last was handed to the operating system. */
  readonly seconds: number
  readonly mibPerSecond: number
  readonly method: 'sendfile' | 'copy'
  /** The base offset of the first batch. */
  readonly firstOffset: bigint
  /** The log end offset, exclusive. */
  readonly logEndOffset: bigint
  readonly segments: number
}

/**
 * A range is sent in chunks, and progress is reported after each. Chunks grow for a fast receiver,
 * which would wait between two, and shrink for a slow one.
 */
const FIRST_CHUNK_BYTES = 8 * 1024 * 1024
const MIN_CHUNK_BYTES = 1024 * 1024
const MAX_CHUNK_BYTES = 256 * 1024 * 1024
const FAST_CHUNK_MS = 100
const SLOW_CHUNK_MS = 400
/** The longest wait for the receiver to close its side of the connection. */
const MAX_CLOSE_MS = 5000

/** Connects to a TCP port or a Unix socket. Throws ConnectionLostError. */
export async function connectTo(
  to: { readonly host: string; readonly port: number } | { readonly path: string },
): Promise<Socket> {
  // A receiver that sends nothing may end its side at once.
  const socket = connect({ ...to, allowHalfOpen: true })
  const place = 'path' in to ? to.path : `${to.host}, port ${to.port}`
  return new Promise((resolve, reject) => {
    socket.once('error', (cause) => {
      const reason = systemErrorReason(cause)
      reject(
        new ConnectionLostError(`cannot connect to ${place}: ${reason}`, {
          bytesSent: 0,
          hint: 'start the reader first, such as "nc -l 9000 > batches"',
          cause,
        }),
      )
    })
    socket.once('connect', () => {
      socket.removeAllListeners('error')
      // Reading discards what the receiver sends, and detects when it closes.
      socket.resume()
      resolve(socket)
    })
  })
}

/** The destination of a stream. */
export type StreamTarget =
  | { readonly host: string; readonly port: number }
  | { readonly path: string }
  | Writable

/**
 * Sends the planned bytes to a writable stream, which stays open, or over a new connection, which
 * is closed when the receiver has everything.
 *
 * Throws ConnectionLostError, and the errors of {@link sendPlan}.
 */
export async function sendTo(
  target: StreamTarget,
  plan: StreamPlan,
  options: { readonly method: TransferMethod; readonly onProgress: (doneBytes: number) => void },
): Promise<StreamResult> {
  // Other processes may write to a stdout that is a socket, so a writable stream never gets
  // sendfile.
  if ('write' in target) return sendPlan(plan, { ...options, to: target, method: 'copy' })
  const socket = await connectTo(target)
  try {
    const result = await sendPlan(plan, { ...options, to: socket })
    await closeConnection(socket, result.bytes)
    return result
  } finally {
    socket.destroy()
  }
}

/**
 * Sends the planned bytes, and leaves the target open. Rejects as `transfer` does, and also if a
 * segment is truncated while it is sent.
 */
export async function sendPlan(
  plan: StreamPlan,
  options: {
    readonly to: Writable
    readonly method?: TransferMethod
    readonly onProgress?: (doneBytes: number) => void
  },
): Promise<StreamResult> {
  const { to } = options
  const method = await resolveMethod(plan, to, options.method ?? 'auto')
  const startedAt = performance.now()
  let bytes = 0
  const pace = { chunkBytes: FIRST_CHUNK_BYTES }
  let segments = 0
  for (const range of openRanges(plan)) {
    segments++
    for (const sent of sendRange(range, to, method, pace)) {
      const before = performance.now()
      bytes += await sent
      adaptChunkSize(pace, performance.now() - before)
      options.onProgress?.(bytes)
    }
  }
  const seconds = (performance.now() - startedAt) / 1000
  return {
    bytes,
    seconds: Math.round(seconds * 1e6) / 1e6,
    mibPerSecond: bytes === 0 ? 0 : Math.round((bytes / 2 ** 20 / seconds) * 100) / 100,
    method: method === 'sendfile' ? 'sendfile' : 'copy',
    firstOffset: plan.firstOffset,
    logEndOffset: plan.logEndOffset,
    segments,
  }
}

/**
 * Chooses one method for the whole stream, so that the result can name it. For `auto` it follows
 * the rule of `transfer`.
 */
async function resolveMethod(
  plan: StreamPlan,
  to: Writable,
  method: TransferMethod,
): Promise<TransferMethod> {
  if (hasMounts(plan.fs)) {
    if (method !== 'sendfile') return 'copy'
    throw new InvalidArgumentError(
      '--method sendfile needs files on a disk, and cannot send from a bucket or an archive, nor a stream or a renamed file',
    )
  }
  if (method !== 'auto') {
    // An empty transfer refuses a method that cannot work, before anything is sent.
    if (method === 'sendfile') await transfer({ to, parts: [], method })
    return method
  }
  const isWorthIt = plan.bytes >= SENDFILE_FROM_BYTES && (await canSendfile())
  // Only a socket has the property `connecting`.
  return isWorthIt && 'connecting' in to ? 'sendfile' : 'copy'
}

function adaptChunkSize(pace: { chunkBytes: number }, tookMs: number): void {
  if (tookMs < FAST_CHUNK_MS) pace.chunkBytes = Math.min(pace.chunkBytes * 2, MAX_CHUNK_BYTES)
  else if (tookMs > SLOW_CHUNK_MS) pace.chunkBytes = Math.max(pace.chunkBytes / 2, MIN_CHUNK_BYTES)
}

type OpenRange = StreamRange & { readonly file: OpenFile }

/** Opens the file of each range in turn. A file stays open until the next one is asked for. */
function* openRanges({ fs, ranges }: StreamPlan): Generator<OpenRange, void, void> {
  for (const range of ranges) {
    let file: OpenFile
    try {
      file = fs.open(range.path, 'read')
    } catch (error) {
      if (osErrorCode(error) !== 'ENOENT') throw error
      const text = `${range.path} was deleted before it was sent, so the stream ends before offset ${range.offset}`
      refuse({ cause: 'overtaken', text })
    }
    try {
      yield { ...range, file }
      // The size is asked for because a file of the partition's listing then throws if it was
      // truncated while it was sent.
      file.size()
    } finally {
      file.close()
    }
  }
}

/** Sends a range chunk by chunk. The caller must await each promise before it asks for the next. */
function* sendRange(
  { file, position, length }: OpenRange,
  to: Writable,
  method: TransferMethod,
  pace: { readonly chunkBytes: number },
): Generator<Promise<number>, void, void> {
  for (let done = 0; done < length;) {
    const part = {
      file,
      position: position + done,
      length: Math.min(pace.chunkBytes, length - done),
    }
    done += part.length
    yield transfer({ to, parts: [part], method }).then(({ bytesSent }) => bytesSent)
  }
}

/**
 * Ends the connection, and waits until the receiver has closed it too. Only then is it certain that
 * no reset has discarded the last bytes. Throws ConnectionLostError.
 */
export async function closeConnection(socket: Socket, bytesSent: number): Promise<void> {
  const closed = new Promise<void>((resolve, reject) => {
    socket.once('error', reject)
    socket.once('close', resolve)
    if (socket.closed) resolve()
  })
  socket.end()
  try {
    const cancelTimeout = new AbortController()
    const timeout = sleep(MAX_CLOSE_MS, undefined, { signal: cancelTimeout.signal })
    await Promise.race([closed, timeout])
    cancelTimeout.abort()
    await timeout.catch(() => undefined)
  } catch (cause) {
    throw new ConnectionLostError(
      `the receiver closed the connection before it had all ${bytesSent} bytes`,
      {
        bytesSent,
        cause,
      },
    )
  } finally {
    socket.destroy()
  }
}
