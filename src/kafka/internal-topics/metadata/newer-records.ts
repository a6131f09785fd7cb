import { KafkatsError, type Place, UnsupportedReleaseError } from '../../../base/errors.ts'
import type { NewerMetadataRecord } from '../../protocol/metadata-record.ts'

/**
 * Thrown if an intact record that a newer Kafka wrote cannot be applied. The metadata is then
 * unknown, but it is not damaged.
 */
export class NewerMetadataError extends KafkatsError {
  override readonly name = 'KafkatsError'

  constructor(reason: string, place: Place & { readonly offset: bigint; readonly cause: unknown }) {
    super(
      'KAFKATS_UNSUPPORTED_VERSION',
      `a newer Kafka wrote the metadata record at offset ${place.offset}, which kafkats cannot apply: ${reason}`,
      {
        ...place,
        hint: 'upgrade kafkats; "kafkats read" and "kafkats serve --read-only" work without the metadata',
      },
    )
  }
}

/** Counts the records of a metadata log that a newer Kafka wrote, by type and version. */
export class NewerRecords {
  readonly #found = new Map<string, { readonly first: NewerMetadataRecord; count: number }>()

  add(record: NewerMetadataRecord): void {
    const key = `${record.type}/${record.version}`
    const found = this.#found.get(key)
    if (found === undefined) this.#found.set(key, { first: record, count: 1 })
    else found.count++
  }

  get isEmpty(): boolean {
    return this.#found.size === 0
  }

  get hasUnknownType(): boolean {
    return [...this.#found.values()].some(({ first }) => first.name === undefined)
  }

  /**
   * Describes the counts, such as "2 of the unknown type 30, 1 RegisterBrokerRecord of version 5
   * (known: up to 4)".
   */
  toString(): string {
    return Array.from(this.#found.values(), ({ first, count }) =>
      first.name === undefined
        ? `${count} of the unknown type ${first.type}`
        : `${count} ${first.name} of version ${first.version} (known: up to ${first.knownVersion})`,
    ).join(', ')
  }

  /** @throws UnsupportedReleaseError if any such record was counted */
  ensureNone(dir: string): void {
    const [found] = this.#found.values()
    if (found === undefined) return
    const { type, name, version } = found.first
    throw new UnsupportedReleaseError(name ?? `metadata record of type ${type}`, version, {
      file: dir,
      hint: `a newer Kafka wrote the metadata log (${this.toString()}); --read-only serves the directory and leaves these records out`,
    })
  }
}
