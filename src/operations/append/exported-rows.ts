import { memoized } from '../../base/collections/memoized.ts'
import { lookAhead } from '../../formats/input/look-ahead.ts'
import { type RecordGroups, withFirst } from '../../formats/input/record.ts'
import { TableFiller } from '../../formats/input/table-filler.ts'
import {
  type InputRecord,
  type InputRows,
  type InputTable,
  KEY,
} from '../../records/input-table.ts'
import { partitionForKey } from '../../records/murmur2.ts'
import { parsePartitionFolder, type TopicPartition } from '../../storage/index.ts'
import { defaultPartitioner, keyDisagrees, type PartitionerFactory } from './partitioner.ts'
import { type FeedPreview, type RecordFeed, type RecordSink, walkFeed } from './sink.ts'

/** So much of a pipe is held back to see how many partitions its rows come from. */
const MAX_HELD_BYTES = 16 * 1024 * 1024
/** An estimate of the memory that a held record takes beside its bytes. */
const RECORD_OBJECT_BYTES = 256

/**
 * What chooses the partition of a row:
 *
 *   row     the partition that it names
 *   key     its key
 *   both    its key, which must lead to that partition
 *   rehash  its key, which must lead to that partition here or in the row's own topic. A key with rows in several partitions
 *           does not, and its old value might end up last.
 */
type Rule = 'row' | 'key' | 'both' | 'rehash'

interface Target {
  readonly topic: string
  readonly partitions: number
  readonly isEmpty: boolean
}

/**
 * Chooses the partitions of exported rows if the user names no partitioner. The producers of a topic may hash keys in another way than
 * Kafka's own, so a new value must go where the old one is. The rules compare the topic with the highest partition of the rows.
 *
 *   the topic has   their topic's name            another name
 *   as many         row                           both; key if it is empty
 *   fewer           key                           key
 *   more            both; rehash if it is empty   key
 */
export class ExportedRows {
  /** One above the highest partition of each topic of the rows. */
  readonly #counts = new Map<string, number>()
  /** Whether the counts are those of the whole input, of a long pipe's beginning, or are still being taken. */
  #counted: 'all' | 'some' | undefined
  #target: Target | undefined
  readonly #parse = memoized(parsePartitionFolder)
  #lastName: string | undefined
  #lastOrigin: TopicPartition | undefined

  readonly partitioner: PartitionerFactory = (options) => {
    const { topic, partitions } = options
    const byKey = defaultPartitioner(options)
    const isEmpty = options.isEmpty?.() === true
    const target = (this.#target = { topic, partitions, isEmpty })
    return {
      mayRefuse: [...this.#counts.keys()].some((each) =>
        ['both', 'rehash'].includes(this.#ruleOf(each, target)),
      ),
      partitionFor: (table, row, hasRoom) => {
        const from = this.#originOf(table, row)
        const rule = from === undefined ? 'key' : this.#ruleOf(from.topic, target)
        if (from !== undefined && rule === 'row') return from.partition
        const partition = byKey.partitionFor(table, row, hasRoom)
        if (from === undefined || rule === 'key' || !table.hasKey(row)) return partition
        if (partition === from.partition) return partition
        const count = this.#counts.get(from.topic)
        if (rule === 'rehash' && hashed(table, row, count) === from.partition) return partition
        throw keyDisagrees(table, row, `${topic}-${partition}`)
      },
    }
  }

  /** Before the rows are counted, only those pass on whose partition all rules agree. */
  #ruleOf(from: string, { topic, partitions, isEmpty }: Target): Rule {
    const count = this.#counts.get(from) ?? 0
    if (this.#counted === undefined || count > partitions) return 'key'
    const isAlike = count === partitions && this.#counted === 'all'
    if (from !== topic) return isAlike && !isEmpty ? 'both' : 'key'
    if (isAlike) return 'row'
    return isEmpty && this.#counted === 'all' ? 'rehash' : 'both'
  }

  /** The same reading of the input, which also counts the partitions of its rows. */
  counting(preview: FeedPreview): FeedPreview {
    return async () => {
      const feed = await preview()
      return async (sink) => {
        await walkFeed(feed, (rows) => {
          this.#count(rows)
          sink.add(rows)
        })
        this.#counted = 'all'
      }
    }
  }

  /**
   * The same records, whose partitions are counted before the first one passes. This takes the place of {@link holding} for a pipe
   * whose records are appended when it pauses, because a pause does not show that all rows are counted.
   */
  async *countingAhead(pipe: RecordGroups): RecordGroups {
    const { first, groups } = await withFirst(pipe)
    if (this.#target?.partitions === 1 || this.#parse(first?.partition ?? '') === undefined)
      return yield* groups
    const count = (name = ''): false => {
      this.#countOne(this.#parse(name))
      return false
    }
    const ahead = await lookAhead(groups, count, MAX_HELD_BYTES)
    this.#counted = ahead.isFound === undefined ? 'some' : 'all'
    yield* ahead.groups
  }

  /**
   * The same feed, which holds rows back from the first one whose partition depends on the count until that is known. So an input
   * whose keys agree with its partitions is read only once.
   * @param preview undefined for a pipe
   */
  holding(feed: RecordFeed, preview: FeedPreview | undefined): RecordFeed {
    return (sink) => {
      const target = this.#target
      return feed(
        target === undefined || target.partitions === 1
          ? sink
          : this.#holding(sink, target, preview),
      )
    }
  }

  #holding(sink: RecordSink, target: Target, preview: FeedPreview | undefined): RecordSink {
    const held: InputRecord[] = []
    let heldBytes = 0
    const release = async (isEnd: boolean): Promise<void> => {
      const isDue = isEnd || preview !== undefined || heldBytes >= MAX_HELD_BYTES
      if (held.length === 0 || !isDue) return
      const records = held.splice(0)
      if (preview !== undefined) await walkFeed(await preview(), (rows) => this.#count(rows))
      this.#counted = isEnd || preview !== undefined ? 'all' : 'some'
      for (const rows of new TableFiller().rowsOf(records)) sink.add(rows)
    }
    return {
      get hasPending() {
        return held.length > 0 || sink.hasPending
      },
      add: (rows) => {
        if (this.#counted !== undefined) return sink.add(rows)
        const { table, start, end } = rows
        if (preview === undefined) this.#count(rows)
        let row = start
        while (held.length === 0 && row < end && !this.#isInDoubt(table, row, target)) row++
        if (row > start) sink.add({ table, start, end: row })
        for (; row < end; row++) {
          const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
          held.push({ ...table.recordAt(row), timestamp, place: table.placeOf(row) })
          heldBytes += table.fieldsSize(row) + RECORD_OBJECT_BYTES
        }
      },
      appendReady: () => release(false).then(() => sink.appendReady()),
      flush: () => release(true).then(() => sink.flush()),
    }
  }

  #isInDoubt(table: InputTable, row: number, { topic, partitions, isEmpty }: Target): boolean {
    const from = this.#originOf(table, row)
    if (from === undefined || (from.topic !== topic && isEmpty)) return false
    if (!table.hasKey(row)) return from.topic === topic
    return hashed(table, row, partitions) !== from.partition
  }

  #count({ table, start, end }: InputRows): void {
    let last: TopicPartition | undefined
    for (let row = start; row < end; row++) {
      const from = this.#originOf(table, row)
      if (from !== last) this.#countOne((last = from))
    }
  }

  #countOne(from: TopicPartition | undefined): void {
    if (from === undefined) return
    this.#counts.set(from.topic, Math.max(this.#counts.get(from.topic) ?? 0, from.partition + 1))
  }

  #originOf(table: InputTable, row: number): TopicPartition | undefined {
    const name = table.partitionOf(row)
    if (name !== this.#lastName) this.#lastOrigin = this.#parse((this.#lastName = name) ?? '')
    return this.#lastOrigin
  }
}

/** Where Kafka's producer puts a row that has a key. */
function hashed(table: InputTable, row: number, partitions = 1): number {
  const start = table.startOf(row, KEY)
  return partitionForKey(
    table.sourceOf(row, KEY).bytes,
    partitions,
    start,
    start + table.lengthOf(row, KEY),
  )
}
