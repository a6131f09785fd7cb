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
import type { StreamPlan, StreamRange } from './plan.ts'

/** What was sent, and how fast. */
export interface StreamResult {
  readonly bytes: number
  /** From the first byte to the last one that was handed to the system. */
  readonly seconds: number
  readonly mibPerSecond: number
  readonly method: 'sendfile' | 'copy'
  /** Base offset of the first batch. */
  readonly firstOffset: bigint
  /** Excluded. */
  readonly logEndOffset: bigint
  readonly segments: number
}

/** Progress is reported after each piece: a large one for a fast reader, which would wait between two, a small one for a slow reader. */
const FIRST_PIECE_BYTES = 8 * 1024 * 1024
const MIN_PIECE_BYTES = 1024 * 1024
const MAX_PIECE_BYTES = 256 * 1024 * 1024
const SHORT_MS = 100
const LONG_MS = 400
/** How long to wait for the reader to close its end after ours. */
const MAX_CLOSE_MS = 5000

/** Connects to a TCP port or a unix socket. Throws ConnectionLostError. */
export async function connectTo(
  to: { readonly host: string; readonly port: number } | { readonly path: string },
): Promise<Socket> {
  // A reader that sends nothing may end its side at once.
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
      // Drops what the reader sends, and sees when it closes.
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
 * Sends what was planned: to a stream, which stays open, or over a separate connection, which is closed when its reader has
 * everything.
 *
 * Throws ConnectionLostError, and what {@link sendPlan} throws.
 */
export async function sendTo(
  target: StreamTarget,
  plan: StreamPlan,
  options: { readonly method: TransferMethod; readonly onProgress: (doneBytes: number) => void },
): Promise<StreamResult> {
  // Other processes may write to a stdout that is a socket, so it always gets a copy.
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
 * Sends what was planned. Rejects as `transfer` does, also if a segment is truncated while it is sent.
 * The target stays open.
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
  const pace = { pieceBytes: FIRST_PIECE_BYTES }
  let segments = 0
  for (const range of openRanges(plan)) {
    segments++
    for (const sent of sendRange(range, to, method, pace)) {
      const before = performance.now()
      bytes += await sent
      adapt(pace, performance.now() - before)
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

/** One method for the whole stream, as `transfer` decides with `auto`, so that the result can name it. */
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
    // A method that cannot work is refused before anything is sent.
    if (method === 'sendfile') await transfer({ to, parts: [], method })
    return method
  }
  const isWorthIt = plan.bytes >= SENDFILE_FROM_BYTES && (await canSendfile())
  return isWorthIt && 'connecting' in to ? 'sendfile' : 'copy'
}

function adapt(pace: { pieceBytes: number }, tookMs: number): void {
  if (tookMs < SHORT_MS) pace.pieceBytes = Math.min(pace.pieceBytes * 2, MAX_PIECE_BYTES)
  else if (tookMs > LONG_MS) pace.pieceBytes = Math.max(pace.pieceBytes / 2, MIN_PIECE_BYTES)
}

type OpenRange = StreamRange & { readonly file: OpenFile }

/** Each file is open until the next one is asked for. */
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
      // A listed file throws here if it was truncated while it was sent.
      file.size()
    } finally {
      file.close()
    }
  }
}

/** The pieces of a range; each begins when the one before it is done. */
function* sendRange(
  { file, position, length }: OpenRange,
  to: Writable,
  method: TransferMethod,
  pace: { readonly pieceBytes: number },
): Generator<Promise<number>, void, void> {
  for (let done = 0; done < length;) {
    const part = {
      file,
      position: position + done,
      length: Math.min(pace.pieceBytes, length - done),
    }
    done += part.length
    yield transfer({ to, parts: [part], method }).then(({ bytesSent }) => bytesSent)
  }
}

/**
 * Ends the connection and waits until the reader has closed it, too: only then is it known that the last bytes have not met
 * a reset. Throws ConnectionLostError.
 */
export async function closeConnection(socket: Socket, bytesSent: number): Promise<void> {
  const closed = new Promise<void>((resolve, reject) => {
    socket.once('error', reject)
    socket.once('close', resolve)
    if (socket.closed) resolve()
  })
  socket.end()
  try {
    const patience = new AbortController()
    const tooLong = sleep(MAX_CLOSE_MS, undefined, { signal: patience.signal })
    await Promise.race([closed, tooLong])
    patience.abort()
    await tooLong.catch(() => undefined)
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
