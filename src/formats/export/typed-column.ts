import type { SchemaElement } from 'hyparquet'
import assert from 'node:assert'
import { afterValue, LETTER_N, OPEN_LIST } from '../../base/text/json-scan.ts'
import { type ColumnType, type RecordColumnType, TypedValue } from '../decode/types/column-type.ts'
import { ABSENT, JsonMembers } from '../decode/json-members.ts'
import { JsonValue, TypedJson } from '../decode/json-text.ts'
import { type ColumnLoop, findColumnLoop, type ColumnLoopField } from './column-loop.ts'
import { guessTest } from './decoded-types.ts'
import { type LeafType, leafType } from './leaf-types.ts'
import type { LeafColumn } from './parquet-column.ts'
import { type Conversion, findConversion } from './time-conversion.ts'

/**
 * Splits decoded keys or values into the leaf columns of a Parquet schema. An object becomes a
 * group, and a list a repeated group. Every element is optional, so the definition level of a null
 * is the number of elements above it.
 *
 * JSON is split by a loop in WebAssembly where possible (formats/export/column-loop.ts), and
 * otherwise by the tree of `Field` objects here. Both buffer rows, so one is flushed before the
 * other continues.
 *
 * Format: https://parquet.apache.org/docs/file-format/nestedencoding/
 */

const optional = { repetition_type: 'OPTIONAL' } as const

type Path = readonly SchemaElement[]

export type FieldNulls = ColumnLoopField['nulls']

/** The top-level column of the decoded keys or of the decoded values, with all leaves below it. */
export class TypedColumn {
  readonly schema: SchemaElement[] = []
  /** The paths of the leaves that hold JSON as text. */
  readonly jsonColumns: string[][] = []
  /**
   * The number of levels that lists have added to the current row group. Each item adds one to
   * every leaf below the list, however few fields it has.
   */
  listLevels = 0
  /** The fields that are members of an object, each with its path in the schema. */
  readonly #members = new Map<Field, string[]>()
  readonly #leaves: LeafColumn[] = []
  readonly #newLeaf: (path: Path) => LeafColumn
  readonly #root: Field
  readonly #type: ColumnType
  /** The conversion of times for each schema's type, or null if its values need none. */
  readonly #conversions = new WeakMap<ColumnType, Conversion | null>()
  readonly #fits: (decoded: unknown) => boolean
  readonly #loopFields: ColumnLoopField[] = []
  #loop: ColumnLoop | undefined
  /**
   * Whether a loop has been looked for since the last one was closed. `#loop` stays undefined if
   * there is none.
   */
  #hasSoughtLoop = false

  constructor(
    name: string,
    type: ColumnType,
    newLeaf: (path: Path) => LeafColumn,
    isGuess = false,
  ) {
    this.#newLeaf = newLeaf
    this.#type = type
    this.#fits = isGuess ? guessTest(type) : () => true
    this.#root = this.#field(name, type, [])
  }

  /**
   * Adds a decoder's result as a row. It must fit the type, unless that is a guess. Returns false,
   * and adds nothing, if the guess proves wrong.
   */
  add(decoded: unknown): boolean {
    const isJson = decoded instanceof JsonValue
    // Plain JSON needs no check first, because the loop declines a value that does not fit the
    // type.
    if ((isJson || decoded === undefined) && this.#addInLoop(decoded)) return true
    if (!this.#fits(decoded)) {
      this.#closeLoop()
      return false
    }
    const convert = decoded instanceof TypedValue ? this.#conversionOf(decoded.type) : null
    // The JSON of a value with a schema can go to the loop too, unless its times need converting.
    if (!convert && decoded instanceof TypedJson && this.#addInLoop(decoded.range, true))
      return true
    this.#flushLoop()
    if (isJson) this.#root.addJson(decoded.source, decoded.start, decoded.end, 0)
    else {
      const value = decoded instanceof TypedValue ? decoded.value : decoded
      this.#root.add(convert && value !== null ? convert(value) : value, 0)
    }
    return true
  }

  #conversionOf(type: ColumnType): Conversion | null {
    let convert = this.#conversions.get(type)
    if (convert === undefined)
      this.#conversions.set(type, (convert = findConversion(type, this.#type) ?? null))
    return convert
  }

  #addInLoop(json: JsonValue | undefined, isTyped = false): boolean {
    if (!this.#hasSoughtLoop && json !== undefined) {
      this.#hasSoughtLoop = true
      this.#loop = findColumnLoop(this.#loopFields, isTyped)
    }
    const levels = this.#loop?.add(json) ?? -1
    // The loop may only have been full, so it is tried again after a flush.
    if (levels === -1) return this.#flushLoop() && this.#addInLoop(json)
    this.listLevels += levels
    return true
  }

  /**
   * Passes the loop's rows to the leaves, and returns whether it had any. The nulls that the fields
   * have buffered are older, and go first.
   */
  #flushLoop(): boolean {
    if (this.#loop?.hasRows !== true) return false
    this.#root.flush()
    this.#loop.flush()
    return true
  }

  #closeLoop(): void {
    this.#flushLoop()
    this.#loop?.close()
    this.#loop = undefined
    this.#hasSoughtLoop = false
  }

  /**
   * Flushes all rows and returns the leaves in the order of the schema. Call it to end a row group.
   */
  leaves(): readonly LeafColumn[] {
    this.#closeLoop()
    this.#root.flush()
    this.listLevels = 0
    return this.#leaves
  }

  /** Returns whether each field has been absent or null in any row, and resets these flags. */
  takeNulls(): FieldNulls[] {
    return Array.from(this.#members.keys(), (field) => {
      const { wasAbsent, wasNull } = field
      field.wasAbsent = field.wasNull = false
      return { wasAbsent, wasNull }
    })
  }

  /**
   * Merges the result of {@link takeNulls} of another column with the same type, such as a
   * worker's.
   */
  addNulls(nulls: readonly FieldNulls[]): void {
    for (const [index, field] of [...this.#members.keys()].entries()) {
      field.wasAbsent ||= nulls[index]?.wasAbsent === true
      field.wasNull ||= nulls[index]?.wasNull === true
    }
  }

  /**
   * Returns the paths of the fields that were absent from some objects and never null, so that an
   * import can omit them again.
   */
  absentFields(): string[][] {
    return [...this.#members].flatMap(([field, path]) =>
      field.wasAbsent && !field.wasNull ? [path] : [],
    )
  }

  #field(name: string, type: ColumnType, above: Path): Field {
    const index = this.#loopFields.length++
    const leavesBefore = this.#leaves.length
    const field = this.#newField(name, type, above)
    const fieldCount = this.#loopFields.length - index
    this.#loopFields[index] = {
      name,
      type,
      depth: above.length,
      listDepth: listDepthOf(above),
      fieldCount,
      leafCount: this.#leaves.length - leavesBefore,
      leaf: fieldCount === 1 ? this.#leaves.at(-1) : undefined,
      nulls: field,
    }
    return field
  }

  #newField(name: string, type: ColumnType, above: Path): Field {
    const pathTo = (...elements: SchemaElement[]): Path => {
      this.schema.push(...elements)
      return [...above, ...elements]
    }
    const names = [...above.map((element) => element.name), name]
    if (type.kind === 'list') {
      const path = pathTo(
        { name, converted_type: 'LIST', num_children: 1, ...optional },
        { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
      )
      const leavesBefore = this.#leaves.length
      const item = this.#field('element', type.item, path)
      const width = this.#leaves.length - leavesBefore
      return new Field(
        above.length,
        listContent(item, path, (count) => (this.listLevels += Math.max(count, 1) * width)),
      )
    }
    if (type.kind === 'record' && type.fields.size > 0) {
      const path = pathTo({ name, num_children: type.fields.size, ...optional })
      const fields = Array.from(type.fields, ([each, itsType]) => {
        const field = this.#field(each, itsType, path)
        this.#members.set(field, [...names, each])
        return field
      })
      return new Field(above.length, recordContent(type, fields))
    }
    if (type.kind === 'json' || type.kind === 'record') this.jsonColumns.push(names)
    const leaf = leafType(type)
    const column = this.#newLeaf(pathTo({ name, ...leaf.element, ...optional }))
    this.#leaves.push(column)
    return new Field(above.length, leafContent(leaf, column))
  }
}

/**
 * The content of a field: a leaf, a list or an object. It takes a value that is not null, either
 * parsed or as a range of valid JSON without whitespace.
 */
interface Content {
  readonly below: readonly (Field | LeafColumn)[]
  readonly add: (value: unknown, repetition: number) => void
  readonly addJson: (bytes: Buffer, start: number, end: number, repetition: number) => void
}

/**
 * A node of the schema. It counts consecutive nulls with equal levels and passes them down
 * together, so an absent object costs the same however many leaves it has.
 */
class Field {
  wasAbsent = false
  wasNull = false
  readonly #depth: number
  readonly #content: Content
  #nullCount = 0
  #nullDefinition = 0
  #nullRepetition = 0

  constructor(depth: number, content: Content) {
    this.#depth = depth
    this.#content = content
  }

  add(value: unknown, repetition: number): void {
    if (value === null || value === undefined)
      return this.#addNothing(value === undefined, repetition)
    if (this.#nullCount > 0) this.#passNulls()
    this.#content.add(value, repetition)
  }

  addJson(bytes: Buffer, start: number, end: number, repetition: number): void {
    if (start === ABSENT || bytes[start] === LETTER_N)
      return this.#addNothing(start === ABSENT, repetition)
    if (this.#nullCount > 0) this.#passNulls()
    this.#content.addJson(bytes, start, end, repetition)
  }

  #addNothing(isAbsent: boolean, repetition: number): void {
    if (isAbsent) this.wasAbsent = true
    else this.wasNull = true
    this.addNull(this.#depth, repetition, 1)
  }

  addNull(definition: number, repetition: number, count: number): void {
    if (definition !== this.#nullDefinition || repetition !== this.#nullRepetition) {
      if (this.#nullCount > 0) this.#passNulls()
      this.#nullDefinition = definition
      this.#nullRepetition = repetition
    }
    this.#nullCount += count
  }

  /** Passes all buffered nulls down to the leaves. */
  flush(): void {
    if (this.#nullCount > 0) this.#passNulls()
    for (const each of this.#content.below) if (each instanceof Field) each.flush()
  }

  #passNulls(): void {
    for (const each of this.#content.below) {
      each.addNull(this.#nullDefinition, this.#nullRepetition, this.#nullCount)
    }
    this.#nullCount = 0
  }
}

function leafContent({ add, addJson = noJson }: LeafType, column: LeafColumn): Content {
  return {
    below: [column],
    add: add.bind(undefined, column),
    addJson: addJson.bind(undefined, column),
  }
}

function noJson(): void {
  assert.fail('a column whose type comes from a schema is given JSON')
}

function listDepthOf(path: Path): number {
  return path.filter((each) => each.repetition_type === 'REPEATED').length
}

/** @param path the schema elements down to and including the repeated group */
function listContent(item: Field, path: Path, onItems: (count: number) => void): Content {
  // `empty` is the definition level of an empty list, and `continued` the repetition level of each
  // item after the first.
  const empty = path.length - 1
  const continued = listDepthOf(path)
  return {
    below: [item],
    add: (value, repetition) => {
      const items = value as readonly unknown[]
      onItems(items.length)
      if (items.length === 0) item.addNull(empty, repetition, 1)
      for (let i = 0; i < items.length; i++) item.add(items[i], i === 0 ? repetition : continued)
    },
    addJson: (bytes, start, end, repetition) => {
      assert(bytes[start] === OPEN_LIST, 'a value is not the list that its type says')
      if (end - start === '[]'.length) item.addNull(empty, repetition, 1)
      let count = 0
      for (let at = start + 1; at < end - 1; count++) {
        const itemEnd = afterValue(bytes, at, end)
        item.addJson(bytes, at, itemEnd, count === 0 ? repetition : continued)
        at = itemEnd + 1
      }
      onItems(count)
    },
  }
}

function recordContent(type: RecordColumnType, fields: readonly Field[]): Content {
  const names = [...type.fields.keys()]
  const members = new JsonMembers(names)
  const { starts, ends } = members
  return {
    below: fields,
    add: (value, repetition) => {
      const record = value as Record<string, unknown>
      // Only own properties count, because an object inherits names such as `constructor`.
      names.forEach((name, i) =>
        fields[i]?.add(Object.hasOwn(record, name) ? record[name] : undefined, repetition),
      )
    },
    addJson: (bytes, start, end, repetition) => {
      assert(members.find(bytes, start, end), 'an object has a field that its type lacks')
      for (let i = 0; i < fields.length; i++) {
        fields[i]?.addJson(bytes, starts[i] ?? ABSENT, ends[i] ?? ABSENT, repetition)
      }
    },
  }
}
