/** The same memory as a Buffer. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

type BufferClass = new (memory: ArrayBufferLike, offset: number, length: number) => Buffer

/**
 * Node's internal Buffer class, which `subarray` and `Buffer.from` construct after their checks.
 * Undefined in a runtime that does not expose it.
 */
const BufferView = Object.getOwnPropertyDescriptor(Buffer, Symbol.species)?.get?.call(Buffer) as
  | BufferClass
  | undefined

/**
 * Returns a Buffer over a range of `memory` without copying, in less than half the time of
 * `subarray`.
 */
export function bufferIn(memory: ArrayBufferLike, offset: number, length: number): Buffer {
  return BufferView === undefined
    ? Buffer.from(memory, offset, length)
    : new BufferView(memory, offset, length)
}

/** The same memory as a DataView. */
export function asDataView(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/**
 * Wraps a buffer to make views of its ranges cheaply. `subarray` fetches the buffer's ArrayBuffer
 * on each call, which takes longer than copying a record, so this class fetches it once.
 */
export class Views {
  readonly bytes: Buffer
  readonly length: number
  readonly #memory: ArrayBufferLike
  readonly #offset: number
  #words: DataView | undefined

  constructor(bytes: Buffer = Buffer.alloc(0)) {
    this.bytes = bytes
    this.length = bytes.length
    this.#memory = bytes.buffer
    this.#offset = bytes.byteOffset
  }

  /** The whole buffer as a DataView, to read and write several bytes at once. */
  get words(): DataView {
    return (this.#words ??= asDataView(this.bytes))
  }

  /** Returns a view of the bytes from `start` up to `end`, without copying them. */
  of(start: number, end: number): Uint8Array {
    return new Uint8Array(this.#memory, this.#offset + start, end - start)
  }
}
