/**
 * Calls the JSON scanner of the WebAssembly module (`packages/loops/json.c`), which is the fast
 * path of base/text/json-fields.ts.
 */
import { findLoops, type Loops } from '../platform/wasm-loops.ts'

/**
 * A buffer that holds many values. Its bytes up to `end` are unchanged as long as `generation` is.
 */
export interface ByteWindow {
  readonly bytes: Buffer
  readonly end: number
  readonly generation: number
}

/** A field to find. In a list of these, each field is followed by its descendants. */
export interface WantedField {
  /** The name in quotes, without escapes. */
  readonly quoted: Buffer
  /** The array index that the name stands for, or -1 if the name is not a number. */
  readonly index: number
  /** The number of fields in this subtree, including this one. */
  readonly fieldCount: number
}

interface Calls {
  readonly jsonInput: () => number
  readonly jsonFields: () => number
  readonly jsonRead: (start: number, end: number, root: number) => number
}

/** These sizes and positions must match those in `packages/loops/json.c`. */
const INPUT_BYTES = 1024 * 1024
const FIELDS_BYTES = 64 * 1024
const FIELD_BYTES = 40
const END_POSITION = 4
const ITEM_COUNT_POSITION = 8
const NAME_POSITION = 12
const NUMBER_POSITION = 32

/**
 * How many bytes of a window are copied into the module's memory at once. One copy serves many
 * small values. The whole window is not copied, because a merge of partitions changes the window at
 * every record.
 */
const COPY_BYTES = 16 * 1024

let loop: JsonLoop | undefined

/** Returns this thread's scanner, or undefined if WebAssembly cannot run here. */
export function findJsonLoop(): JsonLoop | undefined {
  if (loop !== undefined) return loop
  const loops = findLoops()
  return (loop = loops && new JsonLoop(loops))
}

/**
 * Validates JSON and locates fields in WebAssembly. It accepts only ordinary values, and the caller
 * must check any other value in TypeScript.
 */
export class JsonLoop {
  readonly #calls: Calls
  readonly #memory: Buffer
  readonly #view: DataView
  readonly #inputAddress: number
  readonly #fieldsAddress: number
  #fields: readonly WantedField[] | undefined
  /** The window whose bytes from `#start` up to `#end` are in the module's memory. */
  #window: ByteWindow | undefined
  #generation = 0
  #start = 0
  #end = 0
  /** The number to add to a position in the window to get its address in the module's memory. */
  #shift = 0

  constructor({ calls, memory }: Loops) {
    this.#calls = { ...(calls as Calls) }
    this.#memory = Buffer.from(memory)
    this.#view = new DataView(memory)
    this.#inputAddress = this.#calls.jsonInput()
    this.#fieldsAddress = this.#calls.jsonFields()
  }

  /**
   * Returns true if the range is JSON, in which case the fields have been located. False does not
   * prove that it is invalid.
   */
  read(window: ByteWindow, start: number, end: number, fields: readonly WantedField[]): boolean {
    if (fields !== this.#fields && !this.#copyFields(fields)) return false
    if (!this.#ensureCopied(window, start, end)) return false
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
    return this.#ensureCopied(window, start, end) ? start + this.#shift : -1
  }

  #resultOf(field: number, position: number): number {
    return this.#view.getInt32(this.#fieldsAddress + field * FIELD_BYTES + position, true)
  }

  /**
   * Copies a range of the window into the module's memory unless it is there already. Returns false
   * if the range is too large.
   */
  #ensureCopied(window: ByteWindow, start: number, end: number): boolean {
    const isSame = window === this.#window && window.generation === this.#generation
    return (isSame && start >= this.#start && end <= this.#end) || this.#copy(window, start, end)
  }

  /**
   * Copies a range of the window into the module's memory. Returns false if the range is too large.
   */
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

  /**
   * Copies the descriptions of the wanted fields into the module's memory. Returns false if they do
   * not fit.
   */
  #copyFields(fields: readonly WantedField[]): boolean {
    const size = fields.reduce((sum, { quoted }) => sum + FIELD_BYTES + quoted.length, 0)
    if (size > FIELDS_BYTES) return false
    let nameAddress = this.#fieldsAddress + fields.length * FIELD_BYTES
    for (const [field, { quoted, index, fieldCount }] of fields.entries()) {
      let at = this.#fieldsAddress + field * FIELD_BYTES + NAME_POSITION
      for (const number of [nameAddress, quoted.length, index, fieldCount])
        at = this.#memory.writeInt32LE(number, at)
      nameAddress += quoted.copy(this.#memory, nameAddress)
    }
    this.#fields = fields
    return true
  }
}
