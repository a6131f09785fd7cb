import { asDataView } from '../../base/bytes/views.ts'
import { type Loops, newLoops } from '../../base/platform/loops.ts'
import { JsonLoop } from '../../base/text/json-loop.ts'
import type { ColumnType } from '../decode/column-type.ts'
import type { JsonValue } from '../decode/json-text.ts'
import { normalJson } from './leaf-types.ts'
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
const FIELD_BYTES = 64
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
]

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
  return KINDS.indexOf(type.kind === 'record' && leaf !== undefined ? 'empty object' : type.kind)
}

function nameOf({ name }: LoopField): Buffer {
  return Buffer.from(`${JSON.stringify(name)}:`)
}

/** Undefined where WebAssembly cannot run, and for a schema that is too large or is not one of JSON. */
export function findColumnLoop(fields: readonly LoopField[]): ColumnLoop | undefined {
  if (fields.length > MAX_FIELDS || fields.some((field) => kindOf(field) === -1)) return undefined
  const size = fields.reduce((sum, field) => sum + FIELD_BYTES + nameOf(field).length, 0)
  const loops = size <= SCHEMA_BYTES ? (spares.pop() ?? newLoops()) : undefined
  return loops && new ColumnLoop(loops, fields)
}

/** Takes JSON apart in WebAssembly, where the rows stay until {@link flush} passes them to the leaves. */
export class ColumnLoop {
  hasRows = false
  readonly #fields: readonly LoopField[]
  readonly #loops: Loops
  readonly #add: Calls['columnsAdd']
  readonly #input: JsonLoop
  readonly #memory: Buffer
  readonly #view: DataView
  readonly #address: number
  readonly #roomBytes: number

  constructor(loops: Loops, fields: readonly LoopField[]) {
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
      const { fieldCount, leafCount, depth, listDepth } = field
      const nameBytes = nameOf(field).copy(this.#memory, name)
      const numbers = [
        ...[levels - SLACK_BYTES, levels + this.#roomBytes, kindOf(field), name, nameBytes],
        ...[fieldCount, leafCount, depth, listDepth + 1],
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
      const plain = plainOf(type, this.#memory.subarray(values, valuesEnd))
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

/** Converts the values that the loop has only copied. */
function plainOf({ kind }: ColumnType, values: Buffer): Buffer {
  if (kind === 'double') return withParsedDoubles(values)
  return kind === 'json' ? withNormalJson(values) : values
}

/** A NaN stands for the number whose length and text follow it. */
function withParsedDoubles(values: Buffer): Buffer {
  const view = asDataView(values)
  let size = 0
  for (let at = 0; at < values.length; size += 8) {
    let number = view.getFloat64(at, true)
    at += 8
    if (Number.isNaN(number))
      number = Number(values.toString('latin1', at + 4, (at += 4 + view.getInt32(at, true))))
    view.setFloat64(size, number, true)
  }
  return values.subarray(0, size)
}

function withNormalJson(values: Buffer): Buffer {
  const texts: string[] = []
  for (let at = 0; at < values.length;)
    texts.push(normalJson(values.toString('utf8', at + 4, (at += 4 + values.readInt32LE(at)))))
  const plain = Buffer.allocUnsafe(
    texts.reduce((sum, text) => sum + 4 + Buffer.byteLength(text), 0),
  )
  let size = 0
  for (const text of texts) {
    const length = plain.write(text, size + 4)
    size = plain.writeInt32LE(length, size) + length
  }
  return plain
}
