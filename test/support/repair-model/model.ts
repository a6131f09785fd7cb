/** A record, or the marker that ends a transaction. */
export interface Entry {
  readonly offset: number
  readonly timestamp: number
  readonly epoch: number
  /** The first offset of its batch. */
  readonly batch: number
  readonly key?: string | undefined
  readonly value?: string | null | undefined
  /** The producer, if the entry belongs to a transaction. */
  readonly transactionOf?: number | undefined
  readonly marker?: 'commit' | 'abort'
  removedBy?: 'erase' | 'compact'
  /** It was erased while its transaction was open, which therefore still begins where it did. */
  holdsTransaction?: boolean
}

/** A partition as a plain list. It knows nothing of segments, indexes or snapshots. */
export class Model {
  entries: Entry[] = []
  start = 0
  end = 0
  epoch = 0

  clone(): Model {
    return Object.assign(new Model(), structuredClone(this))
  }

  /** The records and markers that are in the log. */
  get present(): Entry[] {
    return this.entries.filter((it) => it.removedBy === undefined && it.offset >= this.start)
  }

  get records(): Entry[] {
    return this.present.filter((it) => it.marker === undefined)
  }

  outcomeOf({ transactionOf, offset }: Entry): 'commit' | 'abort' | 'open' {
    if (transactionOf === undefined) return 'commit'
    const ends = (it: Entry) => it.transactionOf === transactionOf && it.offset >= offset
    return this.entries.find((it) => it.marker !== undefined && ends(it))?.marker ?? 'open'
  }

  /**
   * The least and the greatest last stable offset that is right. They differ only if the first records of an open transaction are
   * gone, because Kafka remembers those until it replays the log.
   */
  get stableOffsets(): [number, number] {
    const open = this.entries.filter((it) => this.outcomeOf(it) === 'open')
    const held = open.find(
      (it) => it.offset >= this.start && (it.removedBy === undefined || it.holdsTransaction),
    )
    return [open[0]?.batch ?? this.end, held?.offset ?? this.end]
  }

  committedBelow(stableOffset: number): Entry[] {
    return this.records.filter((it) => it.offset < stableOffset && this.outcomeOf(it) === 'commit')
  }

  /** Markers count, as in Kafka. */
  offsetAt(timestamp: number): number | null {
    return this.present.find((it) => it.timestamp >= timestamp)?.offset ?? null
  }

  /**
   * Whether Kafka may find nothing for a time although there is a record. It searches only the first segment that reaches the time,
   * and counts what DeleteRecords or its cleaner has removed. An erased record is no such reason.
   */
  mayMiss(timestamp: number): boolean {
    return this.entries.some(
      (it) =>
        it.timestamp >= timestamp &&
        (it.removedBy === 'compact' || (it.removedBy === undefined && it.offset < this.start)),
    )
  }

  mayCompact(entry: Entry): boolean {
    if (entry.marker !== undefined) return true
    const outcome = this.outcomeOf(entry)
    if (outcome !== 'commit') return outcome === 'abort'
    const replaces = (it: Entry) => it.key === entry.key && it.offset > entry.offset
    return entry.value === null || this.committedBelow(this.end).some(replaces)
  }

  erase(isSelected: (entry: Entry) => boolean): void {
    for (const entry of this.entries) {
      if (entry.marker !== undefined || entry.removedBy !== undefined || !isSelected(entry))
        continue
      const first = this.entries.find(
        (it) => it.transactionOf === entry.transactionOf && this.outcomeOf(it) === 'open',
      )
      Object.assign(entry, { removedBy: 'erase', holdsTransaction: entry === first })
    }
  }

  truncateTo(end: number): void {
    // A transaction that loses its marker begins at whichever of its batches is left.
    for (const entry of this.entries) entry.holdsTransaction &&= this.outcomeOf(entry) === 'open'
    this.entries = this.entries.filter((it) => it.offset < end)
    this.end = end
    this.start = Math.min(this.start, end)
  }
}
