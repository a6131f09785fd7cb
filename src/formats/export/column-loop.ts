import { type Loops, newLoops } from '../../base/platform/loops.ts'
import { JsonLoop } from '../../base/text/json-loop.ts'
import { type ColumnType, MAX_PRECISION } from '../decode/column-type.ts'
import type { JsonValue } from '../decode/json-text.ts'
import { plainOf } from './loop-values.ts'
import type { LeafColumn } from './parquet-column.ts'

/** A field of the schema. In a list of them, the fields inside it follow it. */
export interface LoopField {
  readonly name: string
  readonly type: ColumnType
  /** The definition level of a null. */
  readonly depth: number
  /** The number of lists around it. */
  readonly listDepth: number
  /** These count the field and all inside it. */
  readonly fieldCount: number
  readonly leafCount: number
  readonly leaf: LeafColumn | undefined
  readonly nulls: { wasAbsent: boolean; wasNull: boolean }
}

interface Calls {
  readonly columnsMemory: () => number
  readonly columnsAdd: (start: number, end: number) => number
}

/** These sizes, positions and numbers are those of `packages/loops/json-columns.c`. */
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
/** The loop reads these types of schemas as others, and {@link plainOf} converts them. */
const READ_AS: Readonly<Partial<Record<ColumnType['kind'], string>>> = {
  int: 'integer',
  date: 'integer',
  ulong: 'long',
  float: 'double',
  bytes: 'json',
}

/** Each row takes time for each field here, but in TypeScript none for those of an absent object. */
const MAX_FIELDS = 512
/** The fields and their names come first in the memory. */
const SCHEMA_BYTES = 128 * 1024
/** The room for the values of a column, and that for its levels. They go into one page. */
const MAX_ROOM_BYTES = 64 * 1024

/** Instances that are not in use, because a new one costs milliseconds. A key and a value need one each. */
const spares: Loops[] = []
const MAX_SPARES = 2

function kindOf({ type, leaf }: LoopField): number {
  if (type.kind === 'record' && leaf !== undefined) return KINDS.indexOf('empty object')
  if (type.kind === 'decimal' && type.precision > MAX_PRECISION) return KINDS.indexOf('string')
  return KINDS.indexOf(READ_AS[type.kind] ?? type.kind)
}

function nameOf({ name }: LoopField): Buffer {
  return Buffer.from(`${JSON.stringify(name)}:`)
}

/**
 * Undefined where WebAssembly cannot run, and for a schema that is too large.
 * @param isTyped the JSON was decoded by a schema, and is therefore in its normal form
 */
export function findColumnLoop(
  fields: readonly LoopField[],
  isTyped: boolean,
): ColumnLoop | undefined {
  if (fields.length > MAX_FIELDS || fields.some((field) => kindOf(field) === -1)) return undefined
  const size = fields.reduce((sum, field) => sum + FIELD_BYTES + nameOf(field).length, 0)
  const loops = size <= SCHEMA_BYTES ? (spares.pop() ?? newLoops()) : undefined
  return loops && new ColumnLoop(loops, fields, isTyped)
}

/** Takes JSON apart in WebAssembly, where the rows stay until {@link flush} passes them to the leaves. */
export class ColumnLoop {
  hasRows = false
  readonly #fields: readonly LoopField[]
  readonly #isTyped: boolean
  readonly #loops: Loops
  readonly #add: Calls['columnsAdd']
  readonly #input: JsonLoop
  readonly #memory: Buffer
  readonly #view: DataView
  readonly #address: number
  readonly #roomBytes: number

  constructor(loops: Loops, fields: readonly LoopField[], isTyped: boolean) {
    this.#isTyped = isTyped
    const calls = loops.calls as Calls
    this.#fields = fields
    this.#loops = loops
    this.#add = calls.columnsAdd
    this.#input = new JsonLoop(loops)
    this.#memory = Buffer.from(loops.memory)
    this.#view = new DataView(loops.memory)
    this.#address = calls.columnsMemory()
    this.#roomBytes = Math.min(
      ((MEMORY_BYTES - SCHEMA_BYTES) / fields.length / 2) & ~7,
      MAX_ROOM_BYTES,
    )
    let name = this.#address + fields.length * FIELD_BYTES
    this.#memory.fill(0, this.#address, name)
    for (const [index, field] of fields.entries()) {
      const { at, levels } = this.#clear(index)
      const { type, fieldCount, leafCount, depth, listDepth } = field
      const nameBytes = nameOf(field).copy(this.#memory, name)
      const numbers = [
        ...[levels - SLACK_BYTES, levels + this.#roomBytes, kindOf(field), name, nameBytes],
        ...[fieldCount, leafCount, depth, listDepth + 1],
        ...(type.kind === 'decimal' ? [type.precision, type.scale] : []),
      ]
      numbers.forEach((number, i) =>
        this.#view.setInt32(at + VALUES_END_POSITION + 4 * i, number, true),
      )
      name += nameBytes
    }
  }

  /** Adds a value or a null. Returns how many levels its lists have caused, or -1 if it is left to TypeScript. */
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
      const plain = plainOf(type, this.#memory.subarray(values, valuesEnd), this.#isTyped)
      leaf?.addRows(new DataView(view.buffer, levels, levelsEnd - levels), plain)
    }
  }

  /** Leaves the memory to the next loop. */
  close(): void {
    if (spares.length < MAX_SPARES) spares.push(this.#loops)
  }

  /** Lets a field begin again. Returns its address, and those of what it had. */
  #clear(index: number): Record<'at' | 'values' | 'valuesEnd' | 'levels' | 'levelsEnd', number> {
    const view = this.#view
    const at = this.#address + index * FIELD_BYTES
    const values = this.#address + SCHEMA_BYTES + 2 * index * this.#roomBytes
    const levels = values + this.#roomBytes
    const valuesEnd = view.getInt32(at, true)
    const levelsEnd = view.getInt32(at + LEVELS_POSITION, true)
    view.setInt32(at, values, true)
    view.setInt32(at + LEVELS_POSITION, levels, true)
    return { at, values, valuesEnd, levels, levelsEnd }
  }
}
