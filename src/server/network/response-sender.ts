import type { Socket } from 'node:net'
import type { Lane } from '../../base/concurrency/scheduler.ts'
import {
  laneOfGrownResponse,
  type ResponseBudget,
  type UnsentResponse,
} from '../memory/response-budget.ts'
import { LANES } from '../scheduling/lanes.ts'
import {
  responseMemoryBytes,
  lengthOf,
  ResponsePace,
  type ResponseTail,
  transferParts,
  transferTail,
  writeBytes,
} from './response-transfer.ts'
import type { ResponsePart } from './whole-response.ts'

/**
 * With TLS, a piece of a response (one write to the socket) is at most this many times the
 * connection's read-ahead.
 */
const TLS_PIECE_READS = 8

/** A response that is ready to be sent. */
export interface EncodedResponse {
  /**
   * The response's bytes and file ranges, beginning with its size. They are the whole response
   * unless there is a `tail`.
   */
  readonly parts: readonly ResponsePart[]
  /** The rest of a very long response, which is encoded while it is sent. */
  readonly tail?: ResponseTail | undefined
  /** Called once, when the response has been sent or never will be. */
  readonly release?: (() => void) | undefined
  /** Whether the connection is closed after this response. */
  readonly thenClose?: boolean | undefined
}

export interface ResponseSenderOptions {
  /** The memory for the unsent responses of all connections. */
  readonly responses: ResponseBudget
  readonly readAheadBytes: (shares?: number) => number
}

/** The connection that a sender writes for. */
interface Owner {
  readonly socket: Socket
  readonly signal: AbortSignal
  /** The scheduler's queue for the request in progress (server/scheduling/lanes.ts). */
  readonly lane: Lane
  close(): void
}

/**
 * Writes the responses of one connection. A response that the socket does not accept immediately is
 * counted against the `ResponseBudget` until it is sent.
 */
export class ResponseSender {
  readonly #owner: Owner
  readonly #options: ResponseSenderOptions
  readonly #pace = new ResponsePace()
  /** The response that is counted against the budget, if any. */
  #unsent: UnsentResponse | undefined
  readonly #isEncrypted: boolean
  #isCorked = false
  /** The bytes that the socket had sent at the last call of {@link hasProgressed}. */
  #sentBytes = 0
  /** Whether a piece of a long response was sent since that call. */
  #hasSentPiece = false

  constructor(owner: Owner, options: ResponseSenderOptions) {
    this.#owner = owner
    this.#options = options
    this.#isEncrypted = 'encrypted' in owner.socket
  }

  /** Whether a response is waiting to be sent. */
  get isSending(): boolean {
    return this.#unsent !== undefined
  }

  /** Gathers short responses until {@link uncork}. A socket write costs more than appending a small batch. */
  cork(): void {
    if (this.#isCorked) return
    this.#isCorked = true
    this.#owner.socket.cork()
  }

  uncork(): void {
    if (!this.#isCorked) return
    this.#isCorked = false
    this.#owner.socket.uncork()
  }

  /** Whether the client has taken any bytes since the last call. */
  hasProgressed(): boolean {
    const { bytesWritten, writableLength } = this.#owner.socket
    const sentBytes = bytesWritten - writableLength
    const hasProgressed = this.#hasSentPiece || sentBytes !== this.#sentBytes
    this.#sentBytes = sentBytes
    this.#hasSentPiece = false
    return hasProgressed
  }

  /**
   * Sends a response.
   * @returns undefined if the socket has taken everything, and otherwise a promise; the response
   * then counts against the budget until {@link forget}
   */
  send(response: EncodedResponse, apiKey: number): Promise<unknown> | undefined {
    const sent = this.#write(response)
    if (sent !== undefined) this.#count(response, apiKey, () => this.#pace.startedAt)
    return sent
  }

  /** Counts a response that may not be sent yet, until {@link forget}. */
  withhold(response: EncodedResponse, apiKey: number): void {
    this.#count(response, apiKey, () => undefined)
  }

  /** Stops counting the current response. */
  forget(): void {
    if (this.#unsent !== undefined) this.#options.responses.remove(this.#unsent)
    this.#unsent = undefined
  }

  #write({ parts, tail }: EncodedResponse): Promise<unknown> | undefined {
    const { socket } = this.#owner
    const pace = this.#pace
    // TLS keeps a buffer as large as the connection's largest write, so pieces shrink as connections grow in number.
    if (this.#isEncrypted) pace.maxBytes = TLS_PIECE_READS * this.#options.readAheadBytes()
    const isShort = tail === undefined && lengthOf(parts) <= pace.pieceBytes
    if (isShort && parts.every((part) => part instanceof Uint8Array)) {
      const written = writeBytes(socket, parts, this.#owner)
      if (written !== undefined) pace.begin()
      return written
    }
    // A long response goes in pieces, because one large write would not show whether the client reads.
    this.uncork()
    const options = { signal: this.#owner.signal, pace, onProgress: this.#onPiece }
    const sent = transferParts(socket, parts, options)
    return tail === undefined ? sent : sent.then(() => transferTail(socket, tail, options))
  }

  /** Records progress, because bytes that `sendfile` sends do not show in the socket's counters. */
  readonly #onPiece = (): void => {
    this.#hasSentPiece = true
  }

  #count(response: EncodedResponse, apiKey: number, unreadSince: () => number | undefined): void {
    const bytes = responseMemoryBytes(response.parts, response.tail)
    const grownLane = laneOfGrownResponse(apiKey, bytes)
    const close = (): void => LANES.closing.run(() => this.#owner.close())
    this.#unsent = { bytes, lane: this.#owner.lane, grownLane, unreadSince, close }
    this.#options.responses.add(this.#unsent)
  }
}
