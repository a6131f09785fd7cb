import type { RecordView } from '../../sources/read/record-view.ts'
import type { Part } from './decoded-types.ts'

const MEMBERS = { key: /,"key(?:SchemaId|Decoder)":/, value: /,"value(?:SchemaId|Decoder)":/ }

/** Tells which parts of decoded records had the id of a schema, or name a decoder in its place. */
export class NamedSchemas {
  /** The parts of which any record so far had one. */
  readonly parts = new Set<Part>()
  /** Whether the parts of the last record had one. */
  readonly last = { key: false, value: false }
  /** Most records name what the one before did. */
  #members: string | undefined

  add({ record }: RecordView): void {
    const members = record?.typesJson
    if (members === this.#members) return
    this.#members = members
    for (const part of ['key', 'value'] as const) {
      this.last[part] = MEMBERS[part].test(members ?? '')
      if (this.last[part]) this.parts.add(part)
    }
  }
}
