import { strict as assert } from 'node:assert'
import { int32At } from '../../base/bytes/int32.ts'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { KafkatsError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { frameBuffer, MAX_REUSED_BYTES, recycle } from '../memory/frame-buffers.ts'

const SIZE_BYTES = 4

/** Scratch space into which a frame's size is copied in order to skip it. */
const skippedSize = zeroedBuffer(SIZE_BYTES)

/**
 * Thrown for a frame size that the broker does not accept. The connection is closed without a
 * response.
 */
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
 * Assembles request frames from the chunks that a socket delivers. A frame is an int32 size,
 * followed by that many bytes. Chunks are kept as they arrive, until the frame is complete or
 * {@link room} gives it a buffer of its own.
 *
 * A taken frame may be a view of a chunk, so a chunk returns to the buffer pool only when no frame
 * in it is in use. The caller reports that with {@link reuse}.
 *
 * Kafka: common/network/NetworkReceive.java
 */
export class FrameAssembler {
  /**
   * The largest size that is accepted. It may be raised, for example after a client has
   * authenticated.
   */
  maxFrameBytes: number
  #chunks: Buffer[] = []
  /** The read position in the first chunk. */
  #start = 0
  /** Which frames in the first chunk may be in use: none, only the one that was taken last, or earlier ones too. */
  #framesInUse: 'none' | 'last' | 'earlier' = 'none'
  /**
   * The buffer that only the most recently taken frame still uses, which {@link reuse} recycles.
   */
  #lastMemory: Buffer | undefined
  #bytes = 0
  /**
   * The frame that {@link room} has given its own buffer. Its size and its first `filled` bytes
   * have been moved out of the chunks.
   */
  #joined: { readonly size: number; frame: Buffer; filled: number } | undefined

  constructor(maxFrameBytes: number) {
    this.maxFrameBytes = maxFrameBytes
  }

  /** The number of bytes that were received and not taken yet. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether {@link room} was called for the frame that has begun to arrive. */
  get hasRoom(): boolean {
    return this.#joined !== undefined
  }

  /** The number of buffered chunks, each of which takes memory besides its bytes. */
  get chunkCount(): number {
    return this.#chunks.length
  }

  /**
   * The size of the frame that has begun to arrive; undefined until the four bytes of the size are
   * there.
   */
  get frameBytes(): number | undefined {
    if (this.#bytes < SIZE_BYTES) return undefined
    if (this.#joined !== undefined) return this.#joined.size
    const first = this.#chunks[0]
    return first !== undefined && this.#start + SIZE_BYTES <= first.length
      ? int32At(first, this.#start)
      : (this.#uint16(0) << 16) | this.#uint16(2)
  }

  /** The API key of the frame that has begun to arrive; 0 until its sixth byte is there. */
  get apiKey(): number {
    const frame = this.#joined?.frame
    return frame === undefined ? this.#uint16(SIZE_BYTES) : ((frame[0] ?? 0) << 8) | (frame[1] ?? 0)
  }

  /** Returns the {@link apiKey} of every frame that has begun to arrive. */
  apiKeys(): number[] {
    const joined = this.#joined
    const keys = joined === undefined ? [] : [this.apiKey]
    const end = this.#bytes - (joined === undefined ? 0 : SIZE_BYTES + joined.filled)
    // Walk from size to size in the chunks, beginning after the bytes that the joined frame still
    // lacks.
    for (let at = joined === undefined ? 0 : joined.size - joined.filled; at < end;) {
      keys.push(this.#uint16(at + SIZE_BYTES))
      at += SIZE_BYTES + this.#uint16(at) * 0x10000 + this.#uint16(at + 2)
    }
    return keys
  }

  /**
   * Adds received bytes. The assembler takes ownership of `chunk`, and recycles it once no frame in
   * it is in use.
   */
  push(chunk: Buffer): void {
    // The first chunk is usually consumed immediately. A later one may stay for long, so it is
    // copied if it would keep much more memory alive than its length.
    const mayStay = this.#chunks.length > 0 && chunk.length < 0.8 * chunk.buffer.byteLength
    this.#chunks.push(mayStay ? lastingCopy(chunk) : chunk)
    this.#bytes += chunk.length
  }

  /**
   * Returns the buffer for the next bytes of a frame whose size is known and valid. It is empty if
   * the frame is complete. The caller may read directly into it and call {@link filled}, or push
   * chunks as before. A size that was only announced gets at most {@link MAX_REUSED_BYTES}, and the
   * full size is allocated once that much has arrived.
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
    // The first buffer of a very large frame is full, so the frame now gets its whole size.
    if (frame.length < size && this.#bytes - SIZE_BYTES >= frame.length) {
      joined.frame = Buffer.allocUnsafe(size)
      frame.copy(joined.frame, 0, 0, joined.filled)
    }
    if (this.#chunks.length > 0) joined.filled += this.#copy(joined.frame.subarray(joined.filled))
    return joined.frame.subarray(joined.filled)
  }

  /**
   * Records that `bytes` were written to the start of the buffer that {@link room} last returned.
   */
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
   * Removes and returns the next frame, without its size. {@link isComplete} must be true. The
   * frame may share memory with a pushed chunk.
   */
  take(): Buffer {
    const size = this.isComplete ? this.frameBytes : undefined
    if (size === undefined) assert.fail('the frame is incomplete')
    if (this.#framesInUse === 'last') this.#framesInUse = 'earlier'
    this.#lastMemory = undefined
    const joined = this.#joined
    if (joined !== undefined) {
      this.room()
      this.#joined = undefined
      this.#bytes -= SIZE_BYTES + size
      return (this.#lastMemory = joined.frame)
    }
    // Skip the size. `#copy` does it if the size reaches the end of the first chunk.
    if (this.#start + SIZE_BYTES < (this.#chunks[0]?.length ?? 0)) this.#start += SIZE_BYTES
    else this.#copy(skippedSize)
    this.#bytes -= SIZE_BYTES
    return this.#takeBytes(size)
  }

  /**
   * Declares that nothing refers to the most recently taken frame any more, so that its memory may
   * be reused.
   */
  reuse(): void {
    if (this.#framesInUse === 'last') this.#framesInUse = 'none'
    if (this.#lastMemory !== undefined) recycle(this.#lastMemory)
    this.#lastMemory = undefined
  }

  /** Drops everything that was received and not taken, and returns the number of bytes. */
  drop(): number {
    const bytes = this.#bytes
    this.#chunks = []
    this.#start = 0
    this.#framesInUse = 'none'
    this.#bytes = 0
    this.#joined = undefined
    return bytes
  }

  #uint16(at: number): number {
    return (this.#byte(at) << 8) | this.#byte(at + 1)
  }

  /** Returns the byte at a distance from the read position in the chunks, or 0 beyond their end. */
  #byte(at: number): number {
    let position = this.#start + at
    for (const chunk of this.#chunks) {
      if (position < chunk.length) return chunk[position] ?? 0
      position -= chunk.length
    }
    return 0
  }

  /**
   * Takes the next `length` bytes, which must have been received. The result is a view if they lie
   * in one chunk, and otherwise a copy.
   */
  #takeBytes(length: number): Buffer {
    this.#bytes -= length
    const first = this.#chunks[0]
    if (first !== undefined && first.length - this.#start >= length) {
      const taken = first.subarray(this.#start, this.#start + length)
      this.#start += length
      if (this.#framesInUse === 'none') this.#framesInUse = 'last'
      if (this.#start === first.length) {
        this.#finishChunk(first)
        // There is usually one chunk, and `pop` is faster than `shift`, which leaves V8's compiled
        // code.
        if (this.#chunks.length === 1) this.#chunks.pop()
        else this.#chunks.shift()
      }
      return taken
    }
    const joined = frameBuffer(length)
    this.#copy(joined)
    return (this.#lastMemory = joined)
  }

  /**
   * Moves bytes out of the chunks until `target` is full or the chunks are used up, and returns
   * their number.
   */
  #copy(target: Buffer): number {
    let at = 0
    let used = 0
    for (const chunk of this.#chunks) {
      const copied = chunk.copy(target, at, this.#start)
      at += copied
      this.#start += copied
      if (this.#start < chunk.length) break
      this.#finishChunk(chunk)
      used++
    }
    this.#chunks.splice(0, used)
    return at
  }

  /**
   * Moves the read position past a chunk, and recycles the chunk unless a taken frame still uses
   * it.
   */
  #finishChunk(chunk: Buffer): void {
    if (this.#framesInUse === 'none') recycle(chunk)
    // If earlier frames may be in use too, the chunk is never recycled, and is left to the garbage
    // collector.
    else if (this.#framesInUse === 'last') this.#lastMemory = chunk
    this.#framesInUse = 'none'
    this.#start = 0
  }
}
