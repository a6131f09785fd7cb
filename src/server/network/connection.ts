import type { Socket } from 'node:net'
import { APIS } from '../../protocol/api-keys.ts'
import type { Clock } from '../scheduling/clock.ts'
import { FrameAssembler } from './frame-assembler.ts'
import { FrameDeadline } from './frame-deadline.ts'
import { LoginDeadline } from './login-deadline.ts'
import {
  type Allocation,
  type RequestMemoryPool,
  RequestRefusedError,
} from '../memory/request-memory-pool.ts'
import { RequestHistory } from '../scheduling/request-history.ts'
import { laneOfGrown, type ResponseBudget, type UnsentResponse } from '../memory/response-budget.ts'
import {
  keptBytesOf,
  lengthOf,
  Pace,
  type ResponseTail,
  transferParts,
  transferTail,
  writeBytes,
} from './response.ts'
import { readSocket } from './socket-reader.ts'
import { EncryptedStream } from './tls/encrypted-stream.ts'
import { type Lane, SCHEDULER } from '../../concurrency/scheduler.ts'
import type { ResponsePart } from './whole-response.ts'
import { LANES } from '../scheduling/lanes.ts'
import { RequestSchedule } from '../scheduling/request-schedule.ts'

/** The outcome of a request: a response, none (acks 0), or the end of the connection. */
export type Answer =
  | {
      /** The frame, with its size; without a tail all of it. */
      readonly parts: readonly ResponsePart[]
      readonly tail?: ResponseTail | undefined
      /** Called once, when the parts are sent or never will be. */
      readonly release?: (() => void) | undefined
      /** The connection ends after this answer. */
      readonly thenClose?: boolean | undefined
    }
  | 'none'
  | 'close'

/** Answers the requests of one connection, one at a time. A rejection ends the connection. */
export type RequestHandler = (frame: Buffer, connection: Connection) => Answer | Promise<Answer>

export interface ConnectionLimits {
  readonly maxFrameBytes: number
  /** A connection without a request for this time is closed, unless one is in progress. */
  readonly idleMs: number
  /** A connection that is inside a frame or a response and moves no byte for this time is closed. */
  readonly stalledMs: number
}

export interface ConnectionOptions {
  readonly id: number
  readonly budget: RequestMemoryPool
  /** The budget until {@link Connection.authenticated}; a large frame without room in it ends the connection. */
  readonly unauthenticatedBudget?: RequestMemoryPool | undefined
  readonly limits: ConnectionLimits
  readonly responses: ResponseBudget
  /** How much may be read that the budget has not admitted: the start of a frame, or the next requests. */
  readonly readAheadBytes: () => number
  readonly handler: RequestHandler
  /** Called with each failure that ended the connection, for the log. */
  readonly onFailure?: ((error: unknown, connection: Connection) => void) | undefined
}

/** Of what is read ahead. */
const MAX_CHUNKS = 16
/** A piece of a response with TLS is so many times what may be read ahead. */
const TLS_PIECE_READS = 8
/** Of an admitted frame, with one call of the system. */
const READ_BYTES = 262_144
/** About the time of such a call. */
const READ_MS = 0.1
/** Enough for a login, which nobody can keep out by taking the memory. Every connection may read so much ahead anyway. */
const LOGIN_FRAME_BYTES = 2048
/** How long a request waits while its socket is not read, and nobody would see the client leave. */
const UNSEEN_MS = 3000
/** How long a request waits for other clients after its own has closed its side: a join could keep its place for minutes. */
const ABANDONED_MS = 10_000
/** How long a client may take to close its side and to read the last answer. */
const END_MS = 1000
/** Why signals are aborted: one for all, because an error of its own with its stack takes most of the time in which a client is let go. */
const GONE = new DOMException('the client has gone', 'AbortError')

/**
 * One client. Requests are handled one at a time, the next only after the response of the one before was sent, so
 * responses are in the order of the requests; meanwhile the socket is not read, and TCP slows the client down. A frame
 * is read only after the budget has admitted it.
 *
 * Kafka: core/network/SocketServer.scala (Processor, mute and unmute), common/network/KafkaChannel.java
 */
export class Connection {
  readonly id: number
  readonly socket: Socket
  #schedule = new RequestSchedule(LANES.reading)
  readonly #assembler: FrameAssembler
  readonly #options: ConnectionOptions
  #budget: RequestMemoryPool
  #busy = false
  #isTaking = false
  /** The next request waits for a turn. */
  #isWaiting = false
  /** The rest of the frame is read in a later turn. */
  #isReadDeferred = false
  /** The next request has waited, and is handled now. */
  #isDue = false
  /** Ends the time for which no request is taken; undefined if they are. */
  #cancelMute: (() => void) | undefined
  #isCorked = false
  #unsent: UnsentResponse | undefined
  #ended = false
  #closed = false
  /** Set by {@link closeWhenAnswered}: the request in progress is answered, and no other is taken. */
  #closing = false
  /** The last answer was sent; what still arrives is dropped. */
  #isEnding = false
  /** The frame that is being received, if it did not arrive in one piece. */
  #incoming: Allocation | undefined
  readonly #deadline = new FrameDeadline()
  readonly #login = new LoginDeadline()
  /** The frame of the request in progress. */
  #held: Allocation | undefined
  /** Its handler has that frame. Then it counts, and so does the connection, even after a close. */
  #isInUse = false
  #onUnused: (() => void) | undefined
  readonly #onRelease: (() => void)[] = []
  #lastProgress = performance.now()
  #sentBefore = 0
  readonly history = new RequestHistory()
  /** Of the request in progress. */
  #apiKey = 0
  readonly #pace = new Pace()
  readonly #aborted = new AbortController()
  #left = new AbortController()

  /** @param accepted nothing was read from it; {@link socket} takes its place */
  constructor(accepted: Socket, options: ConnectionOptions) {
    this.id = options.id
    this.#options = options
    this.#budget = options.unauthenticatedBudget ?? options.budget
    this.#assembler = new FrameAssembler(options.limits.maxFrameBytes)
    const socket = readSocket(accepted, {
      room: () => this.#room(),
      onChunk: (chunk) => this.#received(chunk),
      onFilled: (bytes) => this.#received(bytes),
    })
    this.socket = socket
    socket.setNoDelay(true)
    socket.on('end', () => {
      LANES.closing.run(() => {
        if (this.history.isGivenUp(this.#assembler.apiKeys())) return this.close()
        this.#ended = true
        this.#lastProgress = performance.now()
        this.#left.abort(GONE)
        this.#next()
      })
    })
    socket.on('error', () => this.close())
    socket.on('close', () => this.#onClose())
  }

  /** The schedule of the request in progress. */
  get schedule(): RequestSchedule {
    return this.#schedule
  }

  /** The lane of the request in progress. */
  get lane(): Lane {
    return this.#schedule.lane
  }

  /** @deprecated Use `schedule.releasePermit`. */
  leavePlace(): void {
    this.#schedule.releasePermit()
  }

  /** @deprecated Use {@link authenticated}. */
  set maxFrameBytes(bytes: number) {
    this.#assembler.maxFrameBytes = bytes
  }

  get isBusy(): boolean {
    return this.#busy
  }

  get isClosed(): boolean {
    return this.#closed
  }

  /** Aborted soon after the connection is closed, so that its pending work can stop. */
  get signal(): AbortSignal {
    return this.#aborted.signal
  }

  /**
   * Aborted when the client has closed its side. Most have left then, and TCP does not tell: an answer that is waited for is worth
   * no more waiting. Also if further requests have filled what is read ahead for some seconds, because a close would be behind them.
   */
  get leaving(): AbortSignal {
    return this.#left.signal
  }

  /** The client has authenticated: its frames may have `maxFrameBytes`, and it shares the budget of all others. */
  authenticated(maxFrameBytes: number): void {
    this.#assembler.maxFrameBytes = maxFrameBytes
    this.#budget = this.#options.budget
  }

  /** Ends it at once; a response that is being sent stays incomplete. */
  close(): void {
    // Earlier answers are sent first.
    this.#uncork()
    this.socket.destroy()
    this.#onClose()
  }

  /** Ends it after the response of the request in progress, at once if there is none. */
  closeWhenAnswered(): void {
    this.#closing = true
    if (!this.#busy) this.#end()
  }

  /**
   * The frame of the request in progress is no longer needed, although its answer may take long.
   * @param keptBytes memory that the request still needs until it is answered
   */
  releaseFrame(keptBytes = 0): void {
    while (this.#onRelease.length > 0) this.#onRelease.pop()?.()
    this.history.frameReleased()
    this.#held?.release()
    this.#held = keptBytes > 0 && !this.#closed ? this.#budget.hold(keptBytes) : undefined
    this.#isInUse = false
    this.#onUnused?.()
    this.#onUnused = undefined
  }

  /** Its request has waited, and now queues in a lane: it counts until it is answered, even after a close. */
  markInUse(): void {
    this.#isInUse = true
  }

  /** The answer to the request in progress is made, and has to wait. Until it is given, it counts as a response that is not sent. */
  withhold(answer: Answer): void {
    if (typeof answer !== 'string' && !this.#closed) this.#countUnsent(answer, () => undefined)
  }

  /** Calls back with {@link releaseFrame} of the request in progress, unless that fails. */
  onRelease(callback: () => void): void {
    this.#onRelease.push(callback)
  }

  /** Calls back once no handler has a frame of this closed connection, and no lane keeps it. */
  whenUnused(callback: () => void): void {
    if (this.#isInUse || this.#isWaiting) this.#onUnused = callback
    else callback()
  }

  /** After the request in progress no other is taken for so long. */
  mute(ms: number, clock: Pick<Clock, 'after'>): void {
    if (this.#closed) return
    this.#cancelMute?.()
    this.#cancelMute = clock.after(ms, () => {
      this.#cancelMute = undefined
      // It is not the client's fault that the broker did not read.
      this.#lastProgress = performance.now()
      if (!this.#busy) this.#next()
      this.#readOrPause()
    })
  }

  get #isUnauthenticated(): boolean {
    return this.#budget === this.#options.unauthenticatedBudget
  }

  get #isMuted(): boolean {
    return this.#cancelMute !== undefined
  }

  /** Called periodically: closes a connection that is idle, stalled or too slow. @param now as `performance.now()` */
  sweep(now: number): void {
    const { idleMs, stalledMs } = this.#options.limits
    const sent = this.socket.bytesWritten - this.socket.writableLength
    if (sent !== this.#sentBefore) {
      this.#sentBefore = sent
      this.#lastProgress = now
    }
    // A producer without acknowledgements may leave at once, and its records still count.
    const isStuck = this.#ended && this.lane.isPaused && this.#apiKey !== APIS.Produce.key
    // It is not the client's fault that the broker does not read.
    if ((this.#isWaiting && !isStuck) || this.#isHeldBack) this.#lastProgress = now
    const still = now - this.#lastProgress
    const isSending = this.#unsent !== undefined
    // What a throttled client has sent before it left is not taken any later.
    const isReceiving = !this.#busy && (this.#ended || !this.#isMuted) && this.#assembler.bytes > 0
    const isAbandoned = (isStuck || (this.#ended && this.#busy && !this.#isInUse)) && !isSending
    const waitsForBroker = this.#isWaiting || this.#isHeldBack || (this.#busy && !isSending)
    if (this.#isUnauthenticated && this.#login.hasPassed(now, waitsForBroker)) this.close()
    else if ((isSending || isReceiving) && still > stalledMs) this.close()
    else if (!this.#busy && !isSending && still > idleMs) this.close()
    else if (this.#isTooSlow(now) || (isAbandoned && still > ABANDONED_MS)) this.close()
    else if (this.#busy && !isSending && this.socket.isPaused() && still > UNSEEN_MS)
      this.#hurry(now)
  }

  /** Ends the waiting of the request in progress, and of no later one. */
  #hurry(now: number): void {
    if (this.#ended) return
    const left = this.#left
    this.#left = new AbortController()
    this.#lastProgress = now
    left.abort(GONE)
  }

  #isTooSlow(now: number): boolean {
    if (this.#incoming?.state !== 'admitted' || this.#isWaiting || this.#isReadDeferred)
      return false
    // Strangers never wait for memory: they are refused.
    if (!this.#isUnauthenticated && this.#budget.waitingCount === 0) return false
    return this.#deadline.hasPassed(now, EncryptedStream.holdsBack(this.socket))
  }

  /** The rest of the frame waits for memory, or for a turn. */
  get #isHeldBack(): boolean {
    return this.#isReadDeferred || this.#incoming?.state === 'waiting'
  }

  /** A short rest of a frame is read together with what follows it. */
  #room(): Buffer | number {
    const ahead = this.#options.readAheadBytes()
    const frame = this.#incoming
    if (frame?.state !== 'admitted' || frame.bytes - this.#assembler.bytes < ahead) return ahead
    // To set memory aside takes time, too, and hundreds of frames may begin at the same moment.
    if (this.#isReadDeferred && !this.#assembler.hasRoom) return ahead
    return this.#assembler.room().subarray(0, READ_BYTES)
  }

  /** @param read a chunk, or how many bytes were read into the frame */
  #received(read: Buffer | number): void {
    if (this.#closed) return
    if (this.#isEnding) {
      this.#readInTurn()
      this.#readOrPause()
      return
    }
    this.#lastProgress = performance.now()
    this.#deadline.received(typeof read === 'number' ? read : read.length, this.#lastProgress)
    if (typeof read === 'number') this.#assembler.filled(read)
    else {
      this.#assembler.push(read)
      if (this.#incoming?.state === 'admitted') this.#assembler.room()
    }
    if (!this.#busy) this.#next()
    this.#readOrPause()
  }

  /** Thousands of sockets may have the rests of their frames at the same moment, or continue to send after their last answers. */
  #readInTurn(): void {
    if (this.#isReadDeferred || LANES.reading.canContinue()) return
    this.#isReadDeferred = true
    LANES.reading.defer(() => {
      SCHEDULER.charge(READ_MS)
      this.#isReadDeferred = false
      this.#readOrPause()
    })
  }

  #readOrPause(): void {
    const { bytes, chunkCount } = this.#assembler
    const isOccupied = this.#busy || this.#isWaiting || this.#isMuted
    const aheadBytes = bytes - (this.#incoming?.bytes ?? 0)
    const isFull = aheadBytes >= this.#options.readAheadBytes() || chunkCount >= MAX_CHUNKS
    const shouldPause = (isOccupied && isFull) || this.#isHeldBack
    if (this.#closed || shouldPause === this.socket.isPaused()) return
    if (shouldPause) {
      this.socket.pause()
    } else {
      this.#lastProgress = performance.now()
      this.socket.resume()
    }
  }

  /** Handles requests as long as they are answered synchronously; an asynchronous answer comes back here. */
  #next(): void {
    // A synchronous answer calls this again: the loop below continues then, so that the stack does not grow.
    if (this.#isTaking) return
    this.#isTaking = true
    // Requests that arrived together are answered together: a write to the socket costs more than appending a small batch.
    this.#isCorked = true
    this.socket.cork()
    try {
      this.#takeRequests()
    } finally {
      this.#isTaking = false
      this.#uncork()
    }
  }

  #uncork(): void {
    if (!this.#isCorked) return
    this.#isCorked = false
    this.socket.uncork()
  }

  #takeRequests(): void {
    while (!this.#busy && !this.#closed && !this.#isWaiting) {
      if (this.#closing) {
        this.#end()
        return
      }
      if (this.#isMuted) {
        if (this.#ended && this.#assembler.bytes === 0) this.#end()
        return
      }
      try {
        const { isComplete, frameBytes = 0 } = this.#assembler
        if (!isComplete) {
          this.#awaitFrame()
          return
        }
        if (!this.#mayRun(frameBytes)) return
        const frame = this.#assembler.take()
        this.#held = this.#incoming ?? this.#budget.hold(frame.length)
        this.#incoming = undefined
        this.#busy = this.#isInUse = true
        if (this.#isUnauthenticated) this.#login.countRequest()
        this.history.frameTaken(this.#apiKey)
        this.#handle(frame)
      } catch (error) {
        this.#fail(error)
        return
      }
    }
  }

  /** Whether the next request may be handled in this turn of the event loop; if not, it is handled in a later one. */
  #mayRun(bytes: number): boolean {
    this.#apiKey = this.#assembler.apiKey
    this.#schedule = new RequestSchedule(this.history.laneOf(this.#apiKey, bytes))
    if (this.#isDue || this.lane.canStart()) {
      this.#isDue = false
      return true
    }
    this.#isWaiting = true
    // Node makes a signal at its first use, which is too slow for thousands in one turn.
    const signal = this.lane.isPaused ? this.signal : undefined
    this.lane.admit(() => {
      this.#isWaiting = false
      if (this.#closed) return this.releaseFrame()
      this.#isDue = true
      this.#next()
      this.#isDue = false
      this.#readOrPause()
    }, signal)
    return false
  }

  /** The frame is incomplete: reads on, or waits for memory. */
  #awaitFrame(): void {
    // A client that closed its half still gets the answers to what it sent, then the connection ends.
    if (this.#ended) {
      this.#end()
      return
    }
    this.#admitIncoming()
    if (this.#incoming?.state === 'admitted') this.#readInTurn()
    this.#readOrPause()
  }

  /** Asks the budget for the frame that has begun to arrive. */
  #admitIncoming(): void {
    const bytes = this.#assembler.frameBytes
    if (bytes === undefined || this.#incoming !== undefined) return
    const since = performance.now()
    const onAdmitted = (): void => {
      this.#deadline.begin(performance.now(), since)
      this.#readInTurn()
      this.#readOrPause()
    }
    const { apiKey } = this.#assembler
    const frame =
      this.#isUnauthenticated && bytes <= LOGIN_FRAME_BYTES
        ? this.#budget.hold(bytes)
        : this.#budget.admit(bytes, onAdmitted, apiKey, this.history.standingOf(apiKey))
    if (frame.state === 'refused') throw new RequestRefusedError(bytes)
    this.#incoming = frame
    this.#deadline.begin(since)
  }

  #handle(frame: Buffer): void {
    let answer: Answer | Promise<Answer>
    try {
      answer = this.#options.handler(frame, this)
    } catch (error) {
      this.#fail(error)
      return
    }
    if (answer instanceof Promise) {
      answer.then(
        (settled) => this.#answer(settled),
        (error: unknown) => this.#fail(error),
      )
    } else {
      this.#answer(answer)
    }
  }

  #answer(answer: Answer): void {
    this.releaseFrame()
    this.#dropUnsent()
    this.history.answered(this.#apiKey, typeof answer === 'string' ? 0 : lengthOf(answer.parts))
    if (answer === 'close') return this.close()
    if (answer === 'none') return this.#done(false)
    const finish = (): void => {
      this.#dropUnsent()
      answer.release?.()
      this.#done(answer.thenClose === true)
    }
    const sent = this.#closed ? undefined : this.#send(answer.parts, answer.tail)
    if (sent === undefined) {
      finish()
      return
    }
    this.#countUnsent(answer, () => this.#pace.startedAt)
    sent.then(finish, (error: unknown) => {
      answer.release?.()
      // The length was sent, so no other response can follow.
      this.#fail(error)
    })
  }

  #done(close: boolean): void {
    this.#busy = false
    this.#lastProgress = performance.now()
    if (close) this.#end()
    else this.#next()
  }

  /** @returns undefined if the socket has taken everything already */
  #send(parts: readonly ResponsePart[], tail?: ResponseTail): Promise<unknown> | undefined {
    const { socket, signal } = this
    // TLS keeps the memory of a connection's largest write, so a crowd gets small pieces.
    if ('encrypted' in socket)
      this.#pace.maxBytes = TLS_PIECE_READS * this.#options.readAheadBytes()
    // A large answer goes in pieces, as a file does: of one write nobody sees whether the client takes it.
    const isShort = tail === undefined && lengthOf(parts) <= this.#pace.pieceBytes
    if (isShort && parts.every((part) => part instanceof Uint8Array)) {
      const written = writeBytes(socket, parts, signal)
      if (written !== undefined) this.#pace.begin()
      return written
    }
    this.#uncork()
    const onProgress = (): void => {
      this.#lastProgress = performance.now()
    }
    const options = { signal, pace: this.#pace, onProgress }
    const sent = transferParts(socket, parts, options)
    return tail === undefined ? sent : sent.then(() => transferTail(socket, tail, options))
  }

  #end(): void {
    if (this.#isEnding || this.#closed) return
    this.#closing = true
    this.#isEnding = true
    this.#assembler.drop()
    this.#dropIncoming()
    this.socket.end()
    // A client that never closes its side, or never stops sending, would keep the socket.
    this.socket.resume()
    setTimeout(() => this.close(), END_MS).unref()
  }

  #fail(error: unknown): void {
    if (!this.#closed) this.#options.onFailure?.(error, this)
    // Some work on a request that has failed may go on.
    this.#onRelease.length = 0
    this.releaseFrame()
    this.close()
  }

  #dropIncoming(): void {
    this.#incoming?.release()
    this.#incoming = undefined
  }

  #countUnsent(answer: Exclude<Answer, string>, unreadSince: () => number | undefined): void {
    const bytes = keptBytesOf(answer.parts, answer.tail)
    const longLane = laneOfGrown(this.#apiKey, bytes)
    const close = (): void => LANES.closing.run(() => this.close())
    this.#unsent = { bytes, lane: this.lane, longLane, unreadSince, close }
    this.#options.responses.add(this.#unsent)
  }

  #dropUnsent(): void {
    if (this.#unsent !== undefined) this.#options.responses.remove(this.#unsent)
    this.#unsent = undefined
  }

  #onClose(): void {
    if (this.#closed) return
    this.#closed = true
    this.#cancelMute?.()
    if (!this.#isInUse) this.releaseFrame()
    this.#dropIncoming()
    this.#assembler.drop()
    this.#dropUnsent()
    LANES.closing.run(() => this.#aborted.abort(GONE))
  }
}
