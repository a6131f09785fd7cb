/**
 * Keeps an export that reads its records several times (operations/export/type-passes.ts) from failing
 * at damage that lies behind the selected records. The passes that learn the column types may read
 * further than the last pass, which writes the file.
 */
import type { KafkatsError } from '../../base/errors.ts'
import type { ReadEvent } from '../../read/partition/listing-pass.ts'
import { derivedSource, type PartitionSource } from '../../read/partition-source.ts'
import { watchedSource } from '../../read/watched-source.ts'

/**
 * Handles the faults that hide no selected batch: a torn tail, and damage that begins at the end
 * offset. A pass that learns types ends at such a fault without an error. The export fails only if
 * its last pass, which ends at the last selected record, meets the fault too.
 */
export class TrailingFaults {
  hasFault = false
  readonly #endOffset: bigint | undefined
  /** The torn tails that only the type passes have found, keyed by file. */
  readonly #tails = new Map<string | undefined, KafkatsError>()

  constructor(endOffset: bigint | undefined) {
    this.#endOffset = endOffset
  }

  get notes(): string[] {
    return [...this.#tails.values()].map(
      ({ file = '', position = 0 }) =>
        `the log has a torn tail behind the selected records: ${file}, byte ${position}`,
    )
  }

  /**
   * Wraps a source for a type pass, so that it ends silently at such a fault and sets `hasFault`.
   */
  forTypes(source: PartitionSource): PartitionSource {
    return derivedSource(source, {
      selectsLast: source.selectsLast,
      open: async (selection) => {
        const pass = await source.open(selection)
        let hasEnded = false
        let isAtEndOffset = false
        const checked = (event: ReadEvent | undefined): ReadEvent | undefined => {
          const end = this.#endOffset
          if (event?.kind === 'tail' && !source.isBeingWritten()) {
            this.#tails.set(event.error.file, event.error)
            hasEnded = true
          } else if (end !== undefined) {
            // Damage may have no offset or a false one, so the end of the preceding batch is
            // checked too.
            if (event?.kind === 'batch') isAtEndOffset = event.batch.lastOffset + 1n >= end
            hasEnded = event?.kind === 'damage' && (isAtEndOffset || event.error.offset === end)
          }
          this.hasFault ||= hasEnded
          return hasEnded ? undefined : event
        }
        return {
          get isDone() {
            return hasEnded || pass.isDone
          },
          next: () => {
            if (hasEnded) return undefined
            const event = pass.next()
            return event instanceof Promise ? event.then(checked) : checked(event)
          },
          // With an end offset each batch has to be checked, so no window of several batches is
          // offered.
          nextWindow: () =>
            hasEnded || this.#endOffset !== undefined ? undefined : pass.nextWindow(),
          refresh: () => pass.refresh(),
          close: () => pass.close(),
        }
      },
    })
  }

  /**
   * Wraps a source for the last pass. A torn tail that this pass reports itself is removed from
   * `notes`.
   */
  forLastPass(source: PartitionSource): PartitionSource {
    return watchedSource(source, (event) => {
      if (event.kind === 'tail') this.#tails.delete(event.error.file)
    })
  }
}
