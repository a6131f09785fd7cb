/**
 * Drives the column loop: WebAssembly code (`packages/loops/json-columns.c`) that splits JSON
 * values into the values and the definition and repetition levels of Parquet's leaf columns. It is
 * the fast path of `TypedColumn`, which handles in TypeScript any row that the loop declines.
 */
import { type Loops, newLoops } from '../../base/platform/wasm-loops.ts'
import { JsonLoop } from '../../base/text/json-loop.ts'
import { type ColumnType, MAX_PRECISION } from '../decode/types/column-type.ts'
import type { JsonValue } from '../decode/json-text.ts'
import { plainValuesOf } from './column-loop-values.ts'
import type { LeafColumn } from './parquet-column.ts'

/**
 * A field of the schema. Fields are listed depth first, so each is followed by the fields inside
 * it.
 */
export interface ColumnLoopField {
  readonly name: string
  readonly type: ColumnType
  /** The definition level of a null in this field. */
  readonly depth: number
  /** The number of lists that enclose the field. */
  readonly listDepth: number
  /**
   * The number of fields in this field's subtree, including itself. `leafCount` counts the leaves
   * among them.
   */
  readonly fieldCount: number
  readonly leafCount: number
  readonly leaf: LeafColumn | undefined
  /**
   * Whether the field has been missing from an object, and whether it has been `null`. The loop
   * sets these flags when it is flushed.
   */
  readonly nulls: { wasAbsent: boolean; wasNull: boolean }
}

interface Calls {
  readonly columnsMemory: () => number
  readonly columnsAdd: (start: number, end: number) => number
}

/** These sizes, positions, flags and kinds must match `packages/loops/json-columns.c`. */
const MEMORY_BYTES = 4 * 1024 * 1024
const FIELD_BYTES = 72
const LEVELS_POSITION = 4
const FLAGS_POSITION = 8
const VALUES_END_POSITION = 24
const SLACK_BYTES = 32
const WAS_ABSENT = 1
const WAS_NULL = 2
const KINDS = [
  'record',
  'list',
  'string',
  'integer',
  'long',
  'double',
  'boolean',
  'json',
  'empty object',
  'null',
  'decimal',
  'timestamp',
]
/**
 * The column kinds that the loop reads as another kind. {@link plainValuesOf} converts their values
 * afterwards.
 */
const READ_AS: Readonly<Partial<Record<ColumnType['kind'], string>>> = {
  int: 'integer',
  date: 'integer',
  ulong: 'long',
  float: 'double',
  bytes: 'json',
}

/**
 * The maximum number of fields for which the loop is used. It spends time on every field for each
 * row, whereas TypeScript skips the fields of an absent object.
 */
const MAX_FIELDS = 512
/** The space at the start of the loop's memory for the fields and their names. */
const SCHEMA_BYTES = 128 * 1024
/**
 * The maximum size of a column's buffer for values, and of that for levels. It is small enough for
 * one Parquet page.
 */
const MAX_ROOM_BYTES = 64 * 1024

/**
 * Idle instances of the WebAssembly module, which are kept because a new one costs milliseconds.
 * Keys and values need one each.
 */
const spares: Loops[] = []
const MAX_SPARES = 2

function kindOf({ type, leaf }: ColumnLoopField): number {
  if (type.kind === 'record' && leaf !== undefined) return KINDS.indexOf('empty object')
  if (type.kind === 'decimal' && type.precision > MAX_PRECISION) return KINDS.indexOf('string')
  return KINDS.indexOf(READ_AS[type.kind] ?? type.kind)
}

function nameOf({ name }: ColumnLoopField): Buffer {
  return Buffer.from(`${JSON.stringify(name)}:`)
}

/**
 * Returns a loop for the fields, which the caller must close. Returns undefined where WebAssembly
 * cannot run, and for a schema that is too large or has a type that the loop lacks.
 *
 * @param isTyped whether the JSON was decoded with a schema, and so needs no normalizing
 */
export function findColumnLoop(
  fields: readonly ColumnLoopField[],
  isTyped: boolean,
): ColumnLoop | undefined {
  if (fields.length > MAX_FIELDS || fields.some((field) => kindOf(field) === -1)) return undefined
  const size = fields.reduce((sum, field) => sum + FIELD_BYTES + nameOf(field).length, 0)
  const loops = size <= SCHEMA_BYTES ? (spares.pop() ?? newLoops()) : undefined
  return loops && new ColumnLoop(loops, fields, isTyped)
}

/**
 * Splits JSON values into columns in WebAssembly. The rows stay in the module's memory until
 * {@link flush} passes them to the leaf columns.
 */
export class ColumnLoop {
  hasRows = false
  readonly #fields: readonly ColumnLoopField[]
  readonly #isTyped: boolean
  readonly #loops: Loops
  readonly #add: Calls['columnsAdd']
  readonly #input: JsonLoop
  readonly #memory: Buffer
  readonly #view: DataView
  readonly #address: number
  readonly #bufferBytes: number

  constructor(loops: Loops, fields: readonly ColumnLoopField[], isTyped: boolean) {
    this.#isTyped = isTyped
    const calls = loops.calls as Calls
    this.#fields = fields
    this.#loops = loops
    this.#add = calls.columnsAdd
    this.#input = new JsonLoop(loops)
    this.#memory = Buffer.from(loops.memory)
    this.#view = new DataView(loops.memory)
    this.#address = calls.columnsMemory()
    this.#bufferBytes = Math.min(
      ((MEMORY_BYTES - SCHEMA_BYTES) / fields.length / 2) & ~7,
      MAX_ROOM_BYTES,
    )
    let name = this.#address + fields.length * FIELD_BYTES
    this.#memory.fill(0, this.#address, name)
    for (const [index, field] of fields.entries()) {
      const { at, levels } = this.#clear(index)
      const { type, fieldCount, leafCount, depth, listDepth } = field
      const nameBytes = nameOf(field).copy(this.#memory, name)
      // These are the constant members of the field's struct in `packages/loops/json-columns.c`, in
      // their order.
      const numbers = [
        ...[levels - SLACK_BYTES, levels + this.#bufferBytes, kindOf(field), name, nameBytes],
        ...[fieldCount, leafCount, depth, listDepth + 1],
        ...(type.kind === 'decimal' ? [type.precision, type.scale] : []),
      ]
      numbers.forEach((number, i) =>
        this.#view.setInt32(at + VALUES_END_POSITION + 4 * i, number, true),
      )
      name += nameBytes
    }
  }

  /**
   * Adds a row, which is null if `json` is undefined. Returns the number of levels that its lists
   * have added, or -1 if the loop declines the row or is full.
   */
  add(json: JsonValue | undefined): number {
    const levels = json === undefined ? this.#add(0, 0) : this.#addJson(json)
    if (levels !== -1) this.hasRows = true
    return levels
  }

  #addJson(json: JsonValue): number {
    const { start, end } = json
    if (json.window.bytes !== json.source) return -1
    const address = this.#input.addressOf(json.window, start, end)
    return address === -1 ? -1 : this.#add(address, address + end - start)
  }

  flush(): void {
    this.hasRows = false
    const view = this.#view
    for (const [index, { type, leaf, nulls }] of this.#fields.entries()) {
      const { at, values, valuesEnd, levels, levelsEnd } = this.#clear(index)
      const flags = view.getInt32(at + FLAGS_POSITION, true)
      nulls.wasAbsent ||= (flags & WAS_ABSENT) !== 0
      nulls.wasNull ||= (flags & WAS_NULL) !== 0
      const plain = plainValuesOf(type, this.#memory.subarray(values, valuesEnd), this.#isTyped)
      leaf?.addRows(new DataView(view.buffer, levels, levelsEnd - levels), plain)
    }
  }

  /** Releases the WebAssembly instance for the next loop. */
  close(): void {
    if (spares.length < MAX_SPARES) spares.push(this.#loops)
  }

  /**
   * Empties the buffers of a field. Returns the field's address `at`, and the ranges of the values
   * and levels that it had.
   */
  #clear(index: number): Record<'at' | 'values' | 'valuesEnd' | 'levels' | 'levelsEnd', number> {
    const view = this.#view
    const at = this.#address + index * FIELD_BYTES
    const values = this.#address + SCHEMA_BYTES + 2 * index * this.#bufferBytes
    const levels = values + this.#bufferBytes
    const valuesEnd = view.getInt32(at, true)
    const levelsEnd = view.getInt32(at + LEVELS_POSITION, true)
    view.setInt32(at, values, true)
    view.setInt32(at + LEVELS_POSITION, levels, true)
    return { at, values, valuesEnd, levels, levelsEnd }
  }
}
