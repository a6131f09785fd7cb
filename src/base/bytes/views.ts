/** The same memory as a Buffer. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

type BufferClass = new (memory: ArrayBufferLike, offset: number, length: number) => Buffer

/** Node's own class for views, which `subarray` and `Buffer.from` call after their checks. Another runtime may not show it. */
const BufferView = Object.getOwnPropertyDescriptor(Buffer, Symbol.species)?.get?.call(Buffer) as
  | BufferClass
  | undefined

/** A part of some memory as a Buffer, in less than half the time of `subarray`. */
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
 * Makes views of the parts of a buffer. `subarray` asks the buffer for its memory each time, which takes longer than to copy a
 * record.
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

  get words(): DataView {
    return (this.#words ??= asDataView(this.bytes))
  }

  of(start: number, end: number): Uint8Array {
    return new Uint8Array(this.#memory, this.#offset + start, end - start)
  }
}
