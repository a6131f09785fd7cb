/**
 * Writes responses to sockets. A response consists of parts, which are bytes or ranges of segment
 * files. A long response is sent in pieces, whose size adapts to the speed of the reader, and long
 * file ranges are sent with `sendfile`.
 *
 * The limits on descriptors and copy memory in this file are shared by all connections of the
 * process. Under load, each piece waits in the scheduler's queue `LANES.sending`
 * (server/scheduling/lanes.ts).
 */
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { performance } from '../../base/platform/timers.ts'
import { descriptorShares, type OpenFile, transfer } from '../../storage/index.ts'
import {
  copyResponseParts,
  MAX_WHOLE_RESPONSE_BYTES,
  type ResponsePart,
  writeWhole,
} from './whole-response.ts'
import { LANES } from '../scheduling/lanes.ts'

/** The size of a connection's first piece, below which its pace never falls. */
const FIRST_PIECE_BYTES = 256 * 1024
const MAX_PIECE_BYTES = 4 * 1024 * 1024
/** A reader that takes a piece within this time gets a larger one next. */
const QUICK_MS = 250
/** The most parts in one piece. Each range of a file takes a system call. */
const PIECE_PARTS = 128
/** Ranges of files from this size on are sent with `sendfile`. Shorter ones are copied. */
const SENDFILE_RANGE_BYTES = 65_536
/**
 * The memory that all responses share for copying, once the buffers of
 * server/network/whole-response.ts are all in use.
 */
const COPIED_BYTES = 8 * 1024 * 1024
const SMALLEST_COPY_BYTES = 4096
/** The most files that one response pins. Each may have to be opened first. */
const MAX_PINNED_FILES = 200
/** About how much memory a part takes besides its bytes. */
const PART_BYTES = 100
/**
 * The most responses queued on one socket. Node counts only their bytes, but each short one can
 * keep 8 KiB of its buffer pool alive.
 */
const MAX_QUEUED_RESPONSES = 8

/** The number of responses written to each socket since its queue was last seen empty. */
const queuedResponses = new WeakMap<Socket, number>()
/** How many responses are being sent in pieces. */
let senders = 0
/**
 * The descriptors that remain for `sendfile`, which needs its own for the socket and for each file.
 * The initial value is half of the process's reserve.
 */
let freeDescriptors = 64
/** The files that responses have pinned (kept open), each with the number of its pins. */
const pinnedFiles = new Map<OpenFile, number>()
let maxPinnedFiles: number | undefined

/**
 * Writes a response's bytes.
 * @param waiter its signal is read only for a wait, because Node creates a signal on first use
 * @returns undefined if the socket has room for more, else a promise that resolves when it has taken everything
 */
export function writeBytes(
  socket: Socket,
  parts: readonly Uint8Array[],
  waiter: { readonly signal: AbortSignal },
): Promise<unknown> | undefined {
  const queued = socket.writableLength === 0 ? 1 : (queuedResponses.get(socket) ?? 0) + 1
  // Too many responses are queued, so the connection waits until the socket has written this one.
  if (queued >= MAX_QUEUED_RESPONSES)
    return writeAndWait(socket, Buffer.concat(parts), waiter.signal)
  let taken = true
  if (parts.length > 1) socket.cork()
  for (const part of parts) taken = socket.write(part)
  if (parts.length > 1) socket.uncork()
  if (socket.writableLength > 0) queuedResponses.set(socket, queued)
  return taken ? undefined : once(socket, 'drain', { signal: waiter.signal })
}

function writeAndWait(socket: Socket, bytes: Buffer, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason as Error)
    signal.addEventListener('abort', giveUp)
    socket.write(bytes, (error) => {
      signal.removeEventListener('abort', giveUp)
      if (error == null) resolve()
      else reject(error)
    })
  })
}

/** Sizes the pieces of a response: small at first, and larger while the client reads quickly. */
export class ResponsePace {
  #pieceBytes = FIRST_PIECE_BYTES
  /**
   * The time, as `performance.now()`, since which a piece has waited for the client. Undefined if
   * none is waiting.
   */
  startedAt: number | undefined

  /** An upper limit on the size of a piece, however quickly the client reads. */
  maxBytes = Infinity

  get pieceBytes(): number {
    return Math.min(this.maxBytes, this.#pieceBytes)
  }

  begin(): void {
    this.startedAt = performance.now()
  }

  /**
   * Records that the client has read a piece, and adapts the size of the next. A piece below the
   * full size does not show that the client could take more.
   */
  next(bytes: number): void {
    const now = performance.now()
    const next = nextPieceBytes(this.#pieceBytes, now - (this.startedAt ?? now))
    this.#pieceBytes = bytes < this.#pieceBytes ? Math.min(this.#pieceBytes, next) : next
    this.startedAt = undefined
  }
}

interface TransferOptions {
  readonly signal: AbortSignal
  readonly pace: ResponsePace
  readonly onProgress: () => void
}

/** The end of a long response, which is encoded while it is sent. */
export interface ResponseTail {
  /** The bytes of all pieces together. */
  readonly length: number
  readonly pieces: Iterable<readonly ResponsePart[]>
}

/**
 * Encodes and sends the tail as fast as the client reads. Rejects if its pieces do not add up to
 * the length that was announced.
 */
export async function transferTail(
  socket: Socket,
  tail: ResponseTail,
  options: TransferOptions,
): Promise<void> {
  let left = tail.length
  let parts: ResponsePart[] = []
  for (const piece of tail.pieces) {
    options.signal.throwIfAborted()
    left -= lengthOf(piece)
    if (left < 0) break
    parts = parts.concat(piece)
    if (left === 0 || lengthOf(parts) >= FIRST_PIECE_BYTES) {
      await transferParts(socket, parts.splice(0), options)
    }
    await new Promise<void>((goOn) => LANES.sending.run(goOn))
  }
  if (left !== 0) throw new Error('a response has changed since its size was sent')
}

/**
 * Sends a response that is long or has file ranges. It is written at once if the reader's pace and
 * the memory allow it, and otherwise in pieces, so that the progress of a slow reader is visible to
 * the timeouts.
 */
export async function transferParts(
  socket: Socket,
  parts: readonly ResponsePart[],
  options: TransferOptions,
): Promise<void> {
  const { signal, pace, onProgress } = options
  const bytes = lengthOf(parts)
  // A long response takes turns from its first piece on, because its request may have come through
  // a lane of short ones.
  const mustWaitForTurn = bytes >= FIRST_PIECE_BYTES && !LANES.sending.canContinue()
  pace.startedAt = mustWaitForTurn ? undefined : performance.now()
  const isShort = !mustWaitForTurn && bytes <= pace.pieceBytes && parts.length <= PIECE_PARTS
  const whole = isShort ? writeWhole(socket, parts, bytes) : undefined
  if (whole !== undefined) {
    await whole
    pace.next(bytes)
    return
  }
  // Retention, compaction and deletion may close files meanwhile, but the announced bytes must
  // still be sent.
  const release = pinResponseFiles(filesOf(parts))
  senders++
  try {
    const rest = new UnsentParts(parts)
    for (let left = bytes; left > 0;) {
      // Wait for a turn if the time slice is over. For the first piece, that was decided above.
      if (left < bytes ? !LANES.sending.canContinue() : mustWaitForTurn)
        await new Promise<void>((goOn) => LANES.sending.defer(goOn))
      signal.throwIfAborted()
      pace.begin()
      const sent = await sendPiece(socket, rest, pace.pieceBytes, signal)
      rest.skip(sent)
      left -= sent
      onProgress()
      pace.next(sent)
    }
  } finally {
    senders--
    release()
  }
}

/**
 * Sends up to `maxBytes` in the cheapest way that the free descriptors and memory allow, and
 * returns how many bytes the socket has taken.
 */
async function sendPiece(
  socket: Socket,
  rest: UnsentParts,
  maxBytes: number,
  signal: AbortSignal,
): Promise<number> {
  let parts = rest.peek(maxBytes)
  const files = filesOf(parts)
  const areLong = files.length > 0 && lengthOf(parts) >= files.length * SENDFILE_RANGE_BYTES
  // The first choice is `sendfile`, which needs a descriptor for each file and one for the socket.
  if (areLong && files.length < freeDescriptors) {
    const releases: ((() => void) | undefined)[] = []
    freeDescriptors -= files.length + 1
    try {
      for (const file of files) releases.push(file.pin?.())
      return (await transfer({ to: socket, parts, signal })).bytesSent
    } finally {
      freeDescriptors += files.length + 1
      for (const release of releases) release?.()
    }
  }
  // The second choice is a copy in one of the reused buffers.
  if (maxBytes > MAX_WHOLE_RESPONSE_BYTES) parts = rest.peek(MAX_WHOLE_RESPONSE_BYTES)
  let written: Promise<unknown> | undefined = writeWhole(socket, parts, lengthOf(parts))
  if (written === undefined) {
    // No such buffer is free, so copy as much as this response's share of the memory allows.
    const share = Math.max(SMALLEST_COPY_BYTES, Math.floor(COPIED_BYTES / senders))
    parts = rest.peek(Math.min(FIRST_PIECE_BYTES, maxBytes, share))
    const copy = Buffer.allocUnsafe(lengthOf(parts))
    copyResponseParts(copy, 0, parts)
    written = writeBytes(socket, [copy], { signal })
  }
  await written
  return lengthOf(parts)
}

function filesOf(parts: readonly ResponsePart[]): OpenFile[] {
  const files: OpenFile[] = []
  for (const part of parts) if (!(part instanceof Uint8Array)) files.push(part.file)
  return files
}

/**
 * Keeps the first {@link MAX_PINNED_FILES} files readable until the returned function is called.
 * All responses together pin at most a quarter of the logs' descriptors. If a file that is not
 * pinned is closed before it is sent, the connection ends, and the client fetches again.
 */
export function pinResponseFiles(files: Iterable<OpenFile>): () => void {
  const releases: (() => void)[] = []
  const releaseAll = (): void => {
    for (const release of releases.splice(0)) release()
  }
  try {
    for (const file of files) {
      if (releases.length === MAX_PINNED_FILES) break
      releases.push(pinIfRoom(file))
    }
  } catch (error) {
    releaseAll()
    throw error
  }
  return releaseAll
}

function pinIfRoom(file: OpenFile): () => void {
  maxPinnedFiles ??= descriptorShares().logs / 4
  const count = pinnedFiles.get(file) ?? 0
  if (count === 0 && pinnedFiles.size >= maxPinnedFiles) return () => undefined
  const release = file.pin?.()
  pinnedFiles.set(file, count + 1)
  return () => {
    const left = (pinnedFiles.get(file) ?? 1) - 1
    if (left === 0) pinnedFiles.delete(file)
    else pinnedFiles.set(file, left)
    release?.()
  }
}

/** Returns the memory, in bytes, that the parts take until they are sent. */
function memoryOf(parts: readonly ResponsePart[]): number {
  return parts.reduce(
    (sum, part) => sum + PART_BYTES + (part instanceof Uint8Array ? part.length : 0),
    0,
  )
}

export function lengthOf(parts: readonly ResponsePart[]): number {
  return parts.reduce((sum, part) => sum + part.length, 0)
}

/** Returns the size of the next piece, after one that took `elapsedMs`. */
export function nextPieceBytes(pieceBytes: number, elapsedMs: number): number {
  return elapsedMs < QUICK_MS
    ? Math.min(MAX_PIECE_BYTES, pieceBytes * 2)
    : Math.max(FIRST_PIECE_BYTES, pieceBytes / 2)
}

/** A cursor over the unsent bytes of a response. */
class UnsentParts {
  readonly #parts: readonly ResponsePart[]
  #index = 0
  /** The position within the part at `#index`. */
  #at = 0

  constructor(parts: readonly ResponsePart[]) {
    this.#parts = parts
  }

  /** Returns the next bytes, in at most {@link PIECE_PARTS} parts, without consuming them. */
  peek(maxBytes: number): ResponsePart[] {
    const piece: ResponsePart[] = []
    let room = maxBytes
    let at = this.#at
    for (const part of this.#parts.slice(this.#index, this.#index + PIECE_PARTS)) {
      const length = Math.min(room, part.length - at)
      piece.push(
        part instanceof Uint8Array
          ? part.subarray(at, at + length)
          : { file: part.file, position: part.position + at, length },
      )
      at = 0
      room -= length
      if (room === 0) break
    }
    return piece
  }

  skip(bytes: number): void {
    this.#at += bytes
    for (;;) {
      const part = this.#parts[this.#index]
      if (part === undefined || this.#at < part.length) return
      this.#at -= part.length
      this.#index++
    }
  }
}

/**
 * The ratio of memory to size for a response with a tail, which keeps the objects that it is
 * encoded from.
 */
const TAIL_WEIGHT = 4

/** Returns the memory, in bytes, that a response takes until it is sent. */
export function responseMemoryBytes(
  parts: readonly ResponsePart[],
  tail: ResponseTail | undefined,
): number {
  return tail === undefined ? memoryOf(parts) : TAIL_WEIGHT * (memoryOf(parts) + tail.length)
}
