import type { RecordView } from '../../sources/read/record-view.ts'
import type { Part } from './decoded-types.ts'

/** Notes which schemas decoded records name. */
export class NamedSchemas {
  /** The parts of which some record has the id of a schema. */
  readonly parts = new Set<Part>()
  /** Most records name what the one before did. */
  #last: string | undefined

  add({ record }: RecordView): void {
    const members = record?.typesJson
    if (members === undefined || members === this.#last) return
    this.#last = members
    for (const part of ['key', 'value'] as const)
      if (members.includes(`,"${part}SchemaId":`)) this.parts.add(part)
  }
}
