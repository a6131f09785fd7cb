import { findLoops, type Loops } from '../platform/loops.ts'

/** Bytes with many values, which stay the same up to `end` as long as `generation` does. */
export interface ByteWindow {
  readonly bytes: Buffer
  readonly end: number
  readonly generation: number
}

/** A field to find. In a list of them, the fields inside it follow it. */
export interface WantedField {
  /** The name in quotes, without escapes. */
  readonly quoted: Buffer
  /** The place in a list that the name stands for, or -1. */
  readonly index: number
  /** This field and all fields inside it. */
  readonly fieldCount: number
}

interface Calls {
  readonly jsonInput: () => number
  readonly jsonFields: () => number
  readonly jsonRead: (start: number, end: number, root: number) => number
}

/** These sizes and positions are those of `packages/loops/json.c`. */
const INPUT_BYTES = 1024 * 1024
const FIELDS_BYTES = 64 * 1024
const FIELD_BYTES = 40
const END_POSITION = 4
const ITEM_COUNT_POSITION = 8
const NAME_POSITION = 12
const NUMBER_POSITION = 32

/** One copy serves many small values. It is no whole window, because a merge of partitions changes the window at every record. */
const COPY_BYTES = 16 * 1024

let loop: JsonLoop | undefined

/** Undefined where WebAssembly cannot run. */
export function findJsonLoop(): JsonLoop | undefined {
  if (loop !== undefined) return loop
  const loops = findLoops()
  return (loop = loops && new JsonLoop(loops))
}

/** Reads JSON in WebAssembly. It confirms ordinary values, and leaves the judgement of all others to TypeScript. */
export class JsonLoop {
  readonly #calls: Calls
  readonly #memory: Buffer
  readonly #view: DataView
  readonly #inputAddress: number
  readonly #fieldsAddress: number
  #fields: readonly WantedField[] | undefined
  /** The part of a window that the module's memory has. */
  #window: ByteWindow | undefined
  #generation = 0
  #start = 0
  #end = 0
  /** An address is a position in the window plus this. */
  #shift = 0

  constructor({ calls, memory }: Loops) {
    this.#calls = { ...(calls as Calls) }
    this.#memory = Buffer.from(memory)
    this.#view = new DataView(memory)
    this.#inputAddress = this.#calls.jsonInput()
    this.#fieldsAddress = this.#calls.jsonFields()
  }

  /** Returns true if the range is JSON, and has then found the fields. False proves nothing. */
  read(window: ByteWindow, start: number, end: number, fields: readonly WantedField[]): boolean {
    if (fields !== this.#fields && !this.#copyFields(fields)) return false
    if (!this.#holds(window, start, end)) return false
    return this.#calls.jsonRead(start + this.#shift, end + this.#shift, this.#fieldsAddress) === 1
  }

  /** The position in the window of a field's value, or -1 if it is missing. */
  startOf(field: number): number {
    const address = this.#resultOf(field, 0)
    return address === 0 ? -1 : address - this.#shift
  }

  endOf(field: number): number {
    return this.#resultOf(field, END_POSITION) - this.#shift
  }

  /** The value of a field that is a number, or NaN if it has many digits or an exponent. */
  numberOf(field: number): number {
    return this.#view.getFloat64(this.#fieldsAddress + field * FIELD_BYTES + NUMBER_POSITION, true)
  }

  /** The length of a field that is a list. */
  itemCountOf(field: number): number {
    return this.#resultOf(field, ITEM_COUNT_POSITION)
  }

  /** The address of a range in the module's memory, for another loop over it, or -1 if it is too large. */
  addressOf(window: ByteWindow, start: number, end: number): number {
    return this.#holds(window, start, end) ? start + this.#shift : -1
  }

  #resultOf(field: number, position: number): number {
    return this.#view.getInt32(this.#fieldsAddress + field * FIELD_BYTES + position, true)
  }

  #holds(window: ByteWindow, start: number, end: number): boolean {
    const isSame = window === this.#window && window.generation === this.#generation
    return (isSame && start >= this.#start && end <= this.#end) || this.#copy(window, start, end)
  }

  /** Returns false for a value that is too large. */
  #copy(window: ByteWindow, start: number, end: number): boolean {
    if (end - start > INPUT_BYTES) return false
    this.#window = window
    this.#generation = window.generation
    this.#start = start
    this.#end = Math.max(end, Math.min(start + COPY_BYTES, window.end))
    this.#shift = this.#inputAddress - start
    window.bytes.copy(this.#memory, this.#inputAddress, start, this.#end)
    return true
  }

  /** Returns false if they are too many. */
  #copyFields(fields: readonly WantedField[]): boolean {
    const size = fields.reduce((sum, { quoted }) => sum + FIELD_BYTES + quoted.length, 0)
    if (size > FIELDS_BYTES) return false
    let name = this.#fieldsAddress + fields.length * FIELD_BYTES
    for (const [field, { quoted, index, fieldCount }] of fields.entries()) {
      let at = this.#fieldsAddress + field * FIELD_BYTES + NAME_POSITION
      for (const number of [name, quoted.length, index, fieldCount])
        at = this.#memory.writeInt32LE(number, at)
      name += quoted.copy(this.#memory, name)
    }
    this.#fields = fields
    return true
  }
}
