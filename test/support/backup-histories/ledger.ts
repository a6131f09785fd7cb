import { expect } from 'vitest'

/** Each record of a history has a timestamp of its own, from which its value follows. */
export interface Entry {
  readonly partition: number
  readonly offset: number
  readonly timestamp: unknown
  readonly value: unknown
}

export interface Commit {
  readonly groupId: string
  readonly partition: number
  readonly offset: number
}

/** What a topic or a copy of it holds. */
export interface Contents {
  /** In the order of partitions and offsets. */
  readonly entries: readonly Entry[]
  /** In the order of groups and partitions. */
  readonly commits: readonly Commit[]
}

export const byPartition = (a: Entry, b: Entry): number => a.partition - b.partition

/** What clients have done to a topic since it was created. */
export class Ledger implements Contents {
  entries: readonly Entry[]
  commits: readonly Commit[]
  partitionCount: number
  readonly deleted = new Set<Entry>()

  constructor(partitionCount: number, contents: Contents = { entries: [], commits: [] }) {
    this.partitionCount = partitionCount
    this.entries = contents.entries
    this.commits = contents.commits
  }

  get live(): readonly Entry[] {
    return this.entries.filter((each) => !this.deleted.has(each))
  }

  endOf(partition: number): number {
    return below(this.entries, { partition, offset: Infinity }).length
  }

  produce(partition: number, timestamp: number): void {
    const entry = { partition, offset: this.endOf(partition), timestamp, value: `v${timestamp}` }
    this.entries = [...this.entries, entry].sort(byPartition)
  }

  commit(commit: Commit): void {
    const keyOf = ({ groupId, partition }: Commit): string => `${groupId} ${partition}`
    const others = this.commits.filter((each) => keyOf(each) !== keyOf(commit))
    this.commits = [...others, commit].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
  }

  deleteBelow(partition: number, offset: number): void {
    for (const each of below(this.entries, { partition, offset })) this.deleted.add(each)
  }
}

function below(entries: readonly Entry[], { partition, offset }: Omit<Commit, 'groupId'>): Entry[] {
  return entries.filter((each) => each.partition === partition && each.offset < offset)
}

/** What a restore makes of a backup: offsets count from 0, and groups stand before the same records. */
export function renumbered({ entries, commits }: Contents): Contents {
  return {
    entries: entries.map((each) => ({ ...each, offset: below(entries, each).length })),
    commits: commits.map((each) => ({ ...each, offset: below(entries, each).length })),
  }
}

/** The expectation of a copy that keeps deleted records: a mirror with `--keep`, or an export. */
export class KeptRecords {
  /** The ledger of the last run that was compared. */
  ledger: Ledger | undefined
  readonly #held = new Set<unknown>()
  readonly #excused = new Set<unknown>()

  /** A command has noted a gap, so it may lack the deleted records that it did not have. */
  excuse({ deleted }: Ledger): void {
    for (const { value } of deleted) if (!this.#held.has(value)) this.#excused.add(value)
  }

  compare(found: readonly Entry[], ledger: Ledger): void {
    // What was deleted before the first copy of a topic is no gap.
    if (ledger !== this.ledger) {
      this.#held.clear()
      this.excuse(ledger)
    }
    this.ledger = ledger
    for (const { value } of found) this.#held.add(value)
    const isDue = ({ value }: Entry): boolean => this.#held.has(value) || !this.#excused.has(value)
    expect(found).toEqual(ledger.entries.filter(isDue))
  }
}
