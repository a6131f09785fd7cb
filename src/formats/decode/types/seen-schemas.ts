import type { LogRecord } from '../../../records/record.ts'
import { type ColumnType, TypedValue } from './column-type.ts'

/**
 * Collects the schema ids, column types and Protobuf message names of a sample of decoded keys or
 * values. An export chooses its columns with them (formats/decode/types/declared-types.ts).
 */
export class SeenSchemas {
  readonly part: 'key' | 'value'
  /** Whether at least one key or value of the sample was decoded. */
  hasRecords = false
  readonly ids = new Set<string>()
  readonly types = new Set<ColumnType>()
  /**
   * The names of the Protobuf messages in the sample. An undefined entry stands for the first
   * message of a schema.
   */
  readonly messages = new Set<string | undefined>()
  /**
   * The `typesJson` of the previous record, which is the text of its JSON members for types and
   * schema ids, each after a comma. Most records repeat it, and it is then not parsed again.
   */
  #lastTypesJson: string | undefined

  constructor(part: 'key' | 'value') {
    this.part = part
  }

  addAll({ ids, types, messages }: SeenSchemas): void {
    for (const id of ids) this.ids.add(id)
    for (const type of types) this.types.add(type)
    for (const name of messages) this.messages.add(name)
  }

  add({ decoded, typesJson = '' }: Pick<LogRecord, 'decoded' | 'typesJson'>): void {
    const value = decoded?.[this.part]
    if (value === undefined) return
    this.hasRecords = true
    if (value instanceof TypedValue) this.types.add(value.type)
    if (typesJson === this.#lastTypesJson) return
    this.#lastTypesJson = typesJson
    const members = JSON.parse(`{${typesJson.slice(1)}}`) as Record<string, unknown>
    const { [`${this.part}SchemaId`]: id, [`${this.part}Type`]: name } = members
    if (typeof id === 'number' || typeof id === 'string') this.ids.add(String(id))
    this.messages.add(typeof name === 'string' ? name : undefined)
  }
}
