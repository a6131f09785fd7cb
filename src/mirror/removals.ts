import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { naturalOrder } from '../base/text/natural-order.ts'

/** Gathers what a mirror has removed, so that the retention of many partitions makes one note. */
export class Removals {
  readonly #partitions = new Set<string>()
  readonly #groups = new Set<string>()
  #offsetCount = 0n

  addRecords(partition: string, offsetCount: bigint): void {
    this.#partitions.add(partition)
    this.#offsetCount += offsetCount
  }

  addGroup(group: string): void {
    this.#groups.add(group)
  }

  /**
   * Returns one note on the removed records and one on the removed offsets of groups, if there are
   * any.
   * @param wereKept whether the mirror has waited for the time of `--keep`
   */
  notes(wereKept: boolean): readonly string[] {
    const why = wereKept
      ? 'because the time of --keep has passed since the cluster did'
      : 'as the cluster did'
    const note = (what: string, names: ReadonlySet<string>): string[] =>
      names.size === 0
        ? []
        : [`removed ${what} ${namesText([...names].sort(naturalOrder))}, ${why}`]
    const count = this.#offsetCount
    return [
      ...note(
        `the ${count === 1n ? 'record at 1 offset' : `records at ${count} offsets`} of`,
        this.#partitions,
      ),
      ...note(
        `committed offsets of the ${this.#groups.size === 1 ? 'group' : 'groups'}`,
        this.#groups,
      ),
    ]
  }
}
