import { strict as assert } from 'node:assert'
import { int32At } from '../../base/bytes/int32.ts'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { KafkatsError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { frameBuffer, MAX_REUSED_BYTES, recycle } from '../memory/frame-buffers.ts'

const SIZE_BYTES = 4

const skippedSize = zeroedBuffer(SIZE_BYTES)

/** The broker does not accept a frame of this size: it closes the connection without an answer. */
export class InvalidFrameSizeError extends KafkatsError {
  constructor(size: number, maxBytes: number) {
    super(
      'KAFKATS_INVALID_REQUEST',
      `a request has ${size} bytes; the broker accepts 1 to ${maxBytes}`,
      {
        hint: 'the client does not speak the Kafka protocol, or speaks TLS to a plain listener, or socket.request.max.bytes is too small',
      },
    )
  }
}

/**
 * Puts frames together from the chunks of a socket: an int32 size, then that many bytes. Chunks are kept as they come, until
 * the frame is complete or gets its {@link room}.
 *
 * Kafka: common/network/NetworkReceive.java
 */
export class FrameAssembler {
  /** May be raised, for example after a client has authenticated. */
  maxFrameBytes: number
  #chunks: Buffer[] = []
  /** The read position in the first chunk. */
  #start = 0
  /** Which frames in the first chunk may be in use: none, only the one that was taken last, or earlier ones too. */
  #lent: 'none' | 'last' | 'earlier' = 'none'
  /** The memory that only the frame that was taken last still uses. */
  #lastMemory: Buffer | undefined
  #bytes = 0
  /** The frame that has its room: its size and the `filled` bytes are no longer in the chunks. */
  #joined: { readonly size: number; frame: Buffer; filled: number } | undefined

  constructor(maxFrameBytes: number) {
    this.maxFrameBytes = maxFrameBytes
  }

  /** Bytes that were received and not taken yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether {@link room} was called for the frame that has begun to arrive. */
  get hasRoom(): boolean {
    return this.#joined !== undefined
  }

  /** Each takes memory beside its bytes. */
  get chunkCount(): number {
    return this.#chunks.length
  }

  /** Size of the frame that has begun to arrive; undefined while even its size is incomplete. */
  get frameBytes(): number | undefined {
    if (this.#bytes < SIZE_BYTES) return undefined
    if (this.#joined !== undefined) return this.#joined.size
    const first = this.#chunks[0]
    return first !== undefined && this.#start + SIZE_BYTES <= first.length
      ? int32At(first, this.#start)
      : (this.#uint16(0) << 16) | this.#uint16(2)
  }

  /** Of the frame that has begun to arrive; 0 before its sixth byte. */
  get apiKey(): number {
    const frame = this.#joined?.frame
    return frame === undefined ? this.#uint16(SIZE_BYTES) : ((frame[0] ?? 0) << 8) | (frame[1] ?? 0)
  }

  /** Of all frames that have begun to arrive, as {@link apiKey}. */
  apiKeys(): number[] {
    const joined = this.#joined
    const keys = joined === undefined ? [] : [this.apiKey]
    const end = this.#bytes - (joined === undefined ? 0 : SIZE_BYTES + joined.filled)
    for (let at = joined === undefined ? 0 : joined.size - joined.filled; at < end;) {
      keys.push(this.#uint16(at + SIZE_BYTES))
      at += SIZE_BYTES + this.#uint16(at) * 0x10000 + this.#uint16(at + 2)
    }
    return keys
  }

  /** @param chunk belongs to the assembler, which recycles it once no frame in it is in use */
  push(chunk: Buffer): void {
    // The first is mostly taken at once. A later one must not keep much more memory alive than it counts for.
    const mayStay = this.#chunks.length > 0 && chunk.length < 0.8 * chunk.buffer.byteLength
    this.#chunks.push(mayStay ? lastingCopy(chunk) : chunk)
    this.#bytes += chunk.length
  }

  /**
   * The memory for the next bytes of a frame whose size is known and valid; empty if it is complete. They may be written there
   * ({@link filled}), or be pushed. A size that was only announced gets {@link MAX_REUSED_BYTES} at most.
   */
  room(): Buffer {
    if (this.#joined === undefined) {
      const size = this.frameBytes ?? 0
      this.#copy(skippedSize)
      this.#joined = {
        size,
        frame: frameBuffer(Math.min(size, MAX_REUSED_BYTES)),
        filled: 0,
      }
    }
    const joined = this.#joined
    const { size, frame } = joined
    if (frame.length < size && this.#bytes - SIZE_BYTES >= frame.length) {
      joined.frame = Buffer.allocUnsafe(size)
      frame.copy(joined.frame, 0, 0, joined.filled)
    }
    if (this.#chunks.length > 0) joined.filled += this.#copy(joined.frame.subarray(joined.filled))
    return joined.frame.subarray(joined.filled)
  }

  /** So many bytes were written to the start of the last {@link room}. */
  filled(bytes: number): void {
    assert(this.#joined !== undefined && this.#chunks.length === 0, 'the frame has no room')
    this.#joined.filled += bytes
    this.#bytes += bytes
  }

  /**
   * Whether the next frame has arrived.
   * @throws InvalidFrameSizeError for a size below 1 or above `maxFrameBytes`
   */
  get isComplete(): boolean {
    const size = this.frameBytes
    if (size === undefined) return false
    if (size < 1 || size > this.maxFrameBytes) {
      throw new InvalidFrameSizeError(size, this.maxFrameBytes)
    }
    return this.#bytes >= SIZE_BYTES + size
  }

  /**
   * The next frame without its size, which {@link isComplete}. It may share memory with what was pushed.
   */
  take(): Buffer {
    const size = this.isComplete ? this.frameBytes : undefined
    if (size === undefined) assert.fail('the frame is incomplete')
    if (this.#lent === 'last') this.#lent = 'earlier'
    this.#lastMemory = undefined
    const joined = this.#joined
    if (joined !== undefined) {
      this.room()
      this.#joined = undefined
      this.#bytes -= SIZE_BYTES + size
      return (this.#lastMemory = joined.frame)
    }
    if (this.#start + SIZE_BYTES < (this.#chunks[0]?.length ?? 0)) this.#start += SIZE_BYTES
    else this.#copy(skippedSize)
    this.#bytes -= SIZE_BYTES
    return this.#take(size)
  }

  /** Nothing refers to the frame that was taken last any more, so its memory may hold another. */
  reuse(): void {
    if (this.#lent === 'last') this.#lent = 'none'
    if (this.#lastMemory !== undefined) recycle(this.#lastMemory)
    this.#lastMemory = undefined
  }

  /** Drops everything that was received and not taken. @returns the number of bytes */
  drop(): number {
    const bytes = this.#bytes
    this.#chunks = []
    this.#start = 0
    this.#lent = 'none'
    this.#bytes = 0
    this.#joined = undefined
    return bytes
  }

  #uint16(at: number): number {
    return (this.#byte(at) << 8) | this.#byte(at + 1)
  }

  /** Of the chunks; 0 beyond them. */
  #byte(at: number): number {
    let position = this.#start + at
    for (const chunk of this.#chunks) {
      if (position < chunk.length) return chunk[position] ?? 0
      position -= chunk.length
    }
    return 0
  }

  /** The next `length` bytes, which were received: a view if they lie in one chunk. */
  #take(length: number): Buffer {
    this.#bytes -= length
    const first = this.#chunks[0]
    if (first !== undefined && first.length - this.#start >= length) {
      const taken = first.subarray(this.#start, this.#start + length)
      this.#start += length
      if (this.#lent === 'none') this.#lent = 'last'
      if (this.#start === first.length) {
        this.#leave(first)
        // There is mostly one chunk, and `shift` leaves compiled code.
        if (this.#chunks.length === 1) this.#chunks.pop()
        else this.#chunks.shift()
      }
      return taken
    }
    const joined = frameBuffer(length)
    this.#copy(joined)
    return (this.#lastMemory = joined)
  }

  /** Moves bytes out of the chunks until `target` is full. @returns how many there were */
  #copy(target: Buffer): number {
    let at = 0
    let used = 0
    for (const chunk of this.#chunks) {
      const copied = chunk.copy(target, at, this.#start)
      at += copied
      this.#start += copied
      if (this.#start < chunk.length) break
      this.#leave(chunk)
      used++
    }
    this.#chunks.splice(0, used)
    return at
  }

  /** The read position moves to the chunk after this one. */
  #leave(chunk: Buffer): void {
    if (this.#lent === 'none') recycle(chunk)
    else if (this.#lent === 'last') this.#lastMemory = chunk
    this.#lent = 'none'
    this.#start = 0
  }
}
