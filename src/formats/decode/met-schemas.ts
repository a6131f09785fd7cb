import type { LogRecord } from '../../records/record.ts'
import { type ColumnType, TypedValue } from './column-type.ts'

/** What some decoded keys or values show of their schemas. */
export class MetSchemas {
  readonly part: 'key' | 'value'
  /** Whether any of them was decoded. */
  hasRecords = false
  readonly ids = new Set<string>()
  readonly types = new Set<ColumnType>()
  /** The names of their Protobuf messages. Undefined stands for the first message of a schema. */
  readonly messages = new Set<string | undefined>()
  /** Most records name what the one before did. */
  #last: string | undefined

  constructor(part: 'key' | 'value') {
    this.part = part
  }

  addAll({ ids, types, messages }: MetSchemas): void {
    for (const id of ids) this.ids.add(id)
    for (const type of types) this.types.add(type)
    for (const name of messages) this.messages.add(name)
  }

  add({ decoded, typesJson = '' }: Pick<LogRecord, 'decoded' | 'typesJson'>): void {
    const value = decoded?.[this.part]
    if (value === undefined) return
    this.hasRecords = true
    if (value instanceof TypedValue) this.types.add(value.type)
    if (typesJson === this.#last) return
    this.#last = typesJson
    const members = JSON.parse(`{${typesJson.slice(1)}}`) as Record<string, unknown>
    const { [`${this.part}SchemaId`]: id, [`${this.part}Type`]: name } = members
    if (typeof id === 'number' || typeof id === 'string') this.ids.add(String(id))
    this.messages.add(typeof name === 'string' ? name : undefined)
  }
}
