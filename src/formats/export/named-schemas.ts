import type { RecordView } from '../../read/selection/record-view.ts'
import type { Part } from '../decode/part.ts'

const MEMBERS = { key: /,"key(?:SchemaId|Decoder)":/, value: /,"value(?:SchemaId|Decoder)":/ }

/**
 * Tracks whether the keys and values of exported records name a schema id, or a decoder in its
 * place. Either means that the exported text differs from the stored bytes, which the file must
 * state for an import.
 */
export class NamedSchemas {
  /** The parts, key or value, for which any record so far has named a schema or decoder. */
  readonly parts = new Set<Part>()
  /** Whether the key and the value of the last record named one. */
  readonly last = { key: false, value: false }
  /**
   * The `typesJson` of the last record, which is the text of its JSON members for types, schema ids
   * and decoders. Most records repeat it, and it is then not searched again.
   */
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
