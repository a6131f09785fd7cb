import { InvalidInputError, KafkatsError } from '../../base/errors.ts'
import type { ConfiguredPartitioner } from '../../client/client-settings.ts'
import { InvalidLineError } from '../../formats/input/record.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import { partitionFolderName, type TopicPartition } from '../../storage/index.ts'
import { ExportedRows, hashOfRow, originFinder } from './exported-rows.ts'
import { type Hold, HoldingSink } from './holding-sink.ts'
import type { HashName } from './key-hashes.ts'
import { KeyOrder } from './key-order.ts'
import { KeySample } from './key-sample.ts'
import {
  builtIn,
  configuredPartitioner,
  missingPartition,
  namedBuiltIn,
  type NamedPartitioner,
  type Partitioner,
  type PartitionerFactory,
  type PartitionerOptions,
} from './partitioner.ts'
import { SampledPartitions } from './sampled-partitions.ts'
import { type FeedPreview, type RecordFeed, type RecordSink, walkFeed } from './sink.ts'

/** A look at the last keys of a topic. */
export interface KeySearch {
  readonly topic: string
  readonly partitions: number
  /** It gets the batches. */
  readonly sample: KeySample
  /** By partition, how many records without a key this command has added before the look. */
  readonly appended: readonly number[]
}

/** Whether all partitions that were asked could be read, or why one could not. With `forbidden`, the user may only write. */
export type KeySearchEnd = 'read' | 'forbidden' | KafkatsError

/** What a directory or a cluster knows about a topic. */
export interface TopicFacts {
  /** The partitioner in the client's file. */
  readonly configured?: ConfiguredPartitioner | undefined
  /** The command creates the topic, and nobody else can fill it meanwhile. No row then waits for a look at its keys. */
  readonly isNew?: boolean
  readonly sampleKeys: (search: KeySearch) => Promise<KeySearchEnd>
}

/** The topic whose records a copy merges by time. */
export interface CopiedTopic {
  /** Undefined if the records are not of one topic's numbered partitions. */
  readonly topic: string | undefined
  readonly partitions: number
  /** The copy appends to this very topic, whose producers have chosen each partition. */
  readonly isDestination: boolean
  /** With as many partitions, the records keep theirs also under another name and in a topic without keys. */
  readonly keepsPartitions?: boolean | undefined
}

export interface ChooserOptions {
  /** The partitioner of `--partitioner`. */
  readonly named?: NamedPartitioner | undefined
  /** The hash for a topic whose keys show none. It is murmur2 by default. */
  readonly preferred?: HashName | undefined
  /** Reads the input once more. Of a pipe it may give only the beginning. */
  readonly preview?: FeedPreview | undefined
  /** The input is a pipe, whose preview is there only at its first rows. */
  readonly isPipe?: boolean | undefined
  readonly copied?: CopiedTopic | undefined
  /** Is called if keys that come from no partition are placed by the preferred hash, because the topic shows none. */
  readonly onPreferred?: (() => void) | undefined
  readonly onNote?: ((text: string) => void) | undefined
}

/** How an appender places the records of a topic. */
export interface Placing {
  readonly partitioner: PartitionerFactory
  /** The sink that the records must go through, once the partitioner has been created. */
  readonly guard: (sink: RecordSink) => RecordSink
}

/** How the keys of the destination are spread. */
interface KeyRule {
  /** The hashes that put keys where the topic has them. Too few keys prove none of them. */
  readonly explaining: readonly HashName[]
  /** The hash for keys that neither return to a partition nor are in the sample. */
  readonly hash: HashName
  /** Present if the hash would move a key of the sample. */
  readonly sampled?: SampledPartitions | undefined
  readonly isWithoutKeys?: boolean
  /** It is told once a key is placed by that hash. */
  readonly note?: string | undefined
}

/**
 * Chooses the partition of every record that `append`, `import` or `copy` gives to a topic. The first of these decides:
 *
 *   1. `--partitioner`
 *   2. the partitioner in the client's file
 *   3. the row's own partition, if the topic has its name and all partitions of the input, and was not spread anew
 *   4. the partition that has the key among the last keys of the topic
 *   5. the hash that those keys prove
 *   6. murmur2
 *
 * The topic is looked at for the first key, and the input is read again for the first row whose place depends on
 * the others.
 */
export class PartitionChooser {
  readonly #options: ChooserOptions
  readonly #originOf = originFinder()
  #named: NamedPartitioner | undefined
  #keys: KeyRule | undefined
  #rows: ExportedRows | undefined
  /** Whether the rows of the topic may return to their partitions; undefined until the whole input was judged. */
  #mayReturn: boolean | undefined
  #isNoted = false
  #ofRest: string | undefined

  constructor(options: ChooserOptions = {}) {
    this.#options = options
    this.#named = options.named
  }

  /** The `--partitioner` that places the rest of a copy alike, if a second run could choose otherwise. */
  get partitionerOfRest(): string | undefined {
    return this.#options.named?.name ?? this.#ofRest
  }

  /** The same reading of the input. It spares the chooser one of its own. */
  watching(preview: FeedPreview): FeedPreview {
    if (this.#options.copied !== undefined && this.#named?.name !== 'exported') return preview
    return async () => {
      const feed = await preview()
      if (this.#rows !== undefined) return feed
      return async (sink) => {
        const seen = new ExportedRows()
        await walkFeed(feed, (rows) => {
          seen.add(rows)
          sink.add(rows)
        })
        this.#rows = seen
      }
    }
  }

  /** Throws what the records of a file would be refused with, before the topic is created or changed. */
  async check(to: Destination, facts: TopicFacts): Promise<void> {
    this.#configure(to, facts)
    if (this.#options.isPipe === true || this.#options.preview === undefined) return
    if (this.#named?.name === 'exported') return this.#refuseMissingPartitions(to)
    if (this.#rows === undefined || !this.#placesByKey) return
    const look = (): Promise<KeyRule> => this.#lookAtKeys(to, facts, [])
    if (this.#rows.hasKeyWithoutOrigin) this.#keys ??= await look()
    if (this.#rows.firstRows.size > 0) await this.#judgeRows(to, look)
  }

  /**
   * Whether every record of a copy keeps its partition, so that the copy can send whole batches.
   * @param tryOut places all records, and is called only if the answer depends on their keys
   */
  async keepsPartitions(
    to: Destination,
    facts: TopicFacts,
    tryOut: (preview: FeedPreview, placing: Placing) => Promise<boolean>,
  ): Promise<boolean> {
    const { copied, preview } = this.#options
    this.#configure(to, facts)
    if (copied === undefined || preview === undefined) return false
    if (this.#named !== undefined)
      return this.#named.name === 'exported' && copied.partitions <= to.partitions
    if (to.partitions === 1) return copied.partitions === 1
    if (this.#mayReturn !== true) return false
    // Records without a key need no look at the topic, so its failure is left to the first record that has one.
    this.#keys ??= await this.#lookAtKeys(to, facts, []).catch(() => undefined)
    const allReturn =
      this.#keys?.isWithoutKeys === true
        ? copied.keepsPartitions === true
        : this.#keys?.explaining.length === 0
    if (!allReturn && !(await tryOut(preview, this.placing(facts)))) return false
    this.#ofRest = 'exported'
    return true
  }

  /** Reads an input whose rows all go to one partition, and throws InvalidInputError if an old value of a key would come last. */
  async checkOnePartition(): Promise<void> {
    await this.#refuseHiddenValues(1)
  }

  /** The same feed, which makes {@link checkOnePartition} at its first row that names a partition. Other input is read only once. */
  guardOnePartition(feed: RecordFeed): RecordFeed {
    if (this.#options.preview === undefined) return feed
    let isChecked = false
    const hold: Hold = {
      firstWaiting: ({ table, start, end }) => {
        if (isChecked || table.isUniform) return end
        for (let row = start; row < end; row++)
          if (this.#originOf(table, row) !== undefined) return row
        return end
      },
      wait: () => {
        isChecked = true
        return this.checkOnePartition()
      },
    }
    return (sink) => feed(new HoldingSink(sink, hold))
  }

  placing(facts: TopicFacts): Placing {
    let to: PartitionerOptions | undefined
    const appended: number[] = []
    return {
      partitioner: (options) => {
        this.#configure((to = options), facts)
        return this.#named?.create(options) ?? this.#partitioner(options, appended)
      },
      guard: (sink) => {
        const destination = to
        if (destination === undefined || !this.#placesByKey) return sink
        const look = (): Promise<KeyRule> => this.#lookAtKeys(destination, facts, appended)
        return new HoldingSink(sink, {
          firstWaiting: (rows) => this.#firstWaiting(rows, destination),
          wait: async ({ table, start }) => {
            if (this.#keys === undefined && table.hasKey(start)) this.#keys = await look()
            else await this.#judgeRows(destination, look, this.#originOf(table, start))
          },
        })
      },
    }
  }

  get #placesByKey(): boolean {
    return this.#named === undefined || this.#named.hash !== undefined
  }

  /** Decides what needs neither the rows nor the keys of the topic. */
  #configure({ topic, partitions }: Destination, { configured, isNew }: TopicFacts): void {
    const { copied, named, preferred = 'murmur2' } = this.#options
    if (named === undefined && copied?.isDestination === true)
      this.#named = namedBuiltIn('exported')
    let hash = this.#named?.hash ?? (partitions === 1 ? preferred : undefined)
    if (this.#named === undefined && configured !== undefined && partitions > 1) {
      const ofFile = configuredPartitioner(configured)
      // A hash says where the keys of the topic live, and rows without a key may still return.
      if (ofFile.hash === undefined || ofFile.hashesNull === true) this.#named = ofFile
      hash = ofFile.hash
    }
    if (hash !== undefined) this.#keys = { explaining: [hash], hash }
    else if (isNew === true) this.#keys = { explaining: [], hash: preferred, isWithoutKeys: true }
    if (copied === undefined) return
    const isAlike = copied.keepsPartitions === true || copied.topic === topic
    this.#mayReturn = isAlike && copied.topic !== undefined && copied.partitions === partitions
  }

  #firstWaiting({ table, start, end }: InputRows, to: Destination): number {
    const isJudged = this.#mayReturn !== undefined || table.isUniform
    if (this.#keys !== undefined && isJudged) return end
    for (let row = start; row < end; row++) {
      if (this.#keys === undefined && table.hasKey(row)) return row
      if (!isJudged && this.#dependsOnOthers(table, row, to)) return row
    }
    return end
  }

  /** A row whose key leads to its own partition goes there by every rule, so a file of such rows is read only once. */
  #dependsOnOthers(table: InputTable, row: number, { topic, partitions }: Destination): boolean {
    const from = this.#originOf(table, row)
    if (from === undefined) return false
    if (this.#options.isPipe === true) return true
    if (this.#keys === undefined || !table.hasKey(row))
      return from.topic === topic && partitions > 1 && this.#named === undefined
    const { hash, sampled } = this.#keys
    const byKey = sampled?.find(table, row) ?? hashOfRow(hash, table, row) % partitions
    return byKey !== from.partition
  }

  async #lookAtKeys(
    { topic, partitions }: Destination,
    facts: TopicFacts,
    appended: readonly number[],
  ): Promise<KeyRule> {
    const { preferred = 'murmur2' } = this.#options
    const sample = new KeySample(partitions)
    const end = await facts.sampleKeys({ topic, partitions, sample, appended })
    const { explaining, proven } = sample.evidence(preferred)
    if (end instanceof KafkatsError && proven === undefined) throw unknownHash(topic, end)
    if (sample.isEmpty) return { explaining: [], hash: preferred, isWithoutKeys: end === 'read' }
    const hash = proven ?? preferred
    const isProven = proven !== undefined
    const sampled = SampledPartitions.of(sample.keys, { hash, isProven, partitions })
    if (explaining.length > 0) return { explaining, hash, sampled }
    const note = `no hash explains where ${topic} has its keys, as after it has grown; ${hash} places the keys that its last records lack`
    return { explaining, hash, sampled, note }
  }

  /**
   * Decides whether the rows return, and refuses those that their keys would put in the wrong order.
   * @param waiting the origin of the row that waits, which the preview of a pipe may lack
   */
  async #judgeRows(
    to: Destination,
    look: () => Promise<KeyRule>,
    waiting?: TopicPartition,
  ): Promise<void> {
    if (this.#mayReturn !== undefined) return
    const { topic, partitions } = to
    const rows = await this.#survey()
    const least = waiting?.topic === topic ? waiting.partition + 1 : 0
    const fits = Math.max(least, rows.leastCountOf(topic)) <= partitions
    const keys = rows.hasKeys ? (this.#keys ??= await look()) : undefined
    const isSpread = keys?.isWithoutKeys === true && rows.wereHashedForFewer(topic, partitions)
    const mayReturn = this.#named === undefined && fits && !isSpread
    const allReturn =
      mayReturn &&
      keys?.explaining.length === 0 &&
      rows.firstRows.keys().every((from) => from.topic === topic)
    if (!allReturn) await this.#refuseHiddenValues(partitions)
    this.#mayReturn = mayReturn
  }

  /** Throws InvalidInputError for a row that would hide a newer value once the rows of each key are in one partition. */
  async #refuseHiddenValues(partitions: number): Promise<void> {
    const rows = await this.#survey()
    if (rows.hasOnePartitionPerKey) return
    const order = new KeyOrder()
    await this.#read(order.add)
    const hasAll = rows.firstRows.keys().every(({ partition }) => partition < partitions)
    order.ensureRising(
      `export the rows with --merge time, or import them into a new directory and send them with "kafkats copy --topic", which merges by time${hasAll ? '; --partitioner exported keeps each in its partition' : ''}`,
    )
  }

  async #refuseMissingPartitions(to: Destination): Promise<void> {
    if ((this.#options.copied?.partitions ?? Infinity) <= to.partitions) return
    const { firstRows, firstWithoutOrigin } = await this.#survey()
    if (firstWithoutOrigin !== undefined) throw missingPartition(firstWithoutOrigin, undefined, to)
    for (const [{ topic, partition }, place] of firstRows) {
      if (partition >= to.partitions)
        throw missingPartition(place, partitionFolderName(topic, partition), to)
    }
  }

  async #survey(): Promise<ExportedRows> {
    if (this.#rows === undefined) await this.#read((this.#rows = new ExportedRows()).add)
    return this.#rows
  }

  async #read(add: (rows: InputRows) => void): Promise<void> {
    const { preview } = this.#options
    try {
      if (preview !== undefined) await walkFeed(await preview(), add)
    } catch (error) {
      // The append itself ends at that row, and reports it.
      if (!(error instanceof InvalidLineError || error instanceof InvalidInputError)) throw error
    }
  }

  #partitioner(options: PartitionerOptions, appended: number[]): Partitioner {
    const { topic, partitions } = options
    if (partitions === 1) return { partitionFor: () => 0 }
    const { copied } = this.#options
    const sticky = builtIn('uniform-sticky', options)
    const returning = builtIn('exported', options)
    let byKey: Partitioner | undefined
    return {
      partitionFor: (table, row, hasRoom) => {
        const keys = this.#keys
        const from = this.#mayReturn === true ? this.#originOf(table, row) : undefined
        const isOwn = from !== undefined && (copied !== undefined || from.topic === topic)
        if (keys === undefined || !table.hasKey(row)) {
          const partition = (isOwn ? returning : sticky).partitionFor(table, row, hasRoom)
          if (keys === undefined) appended[partition] = (appended[partition] ?? 0) + 1
          return partition
        }
        if (isOwn && this.#returns(keys, table, row, from.partition, partitions))
          return returning.partitionFor(table, row, hasRoom)
        const sampled = keys.sampled?.find(table, row)
        if (sampled !== undefined) return sampled
        if (!this.#isNoted) this.#noteHash(keys, table, row)
        return (byKey ??= builtIn(keys.hash, options)).partitionFor(table, row, hasRoom)
      },
    }
  }

  /** Whether a row with a key goes back to its partition, which the topic has. */
  #returns(keys: KeyRule, table: InputTable, row: number, own: number, count: number): boolean {
    const { copied } = this.#options
    if (keys.isWithoutKeys === true && copied !== undefined) {
      // A copy into a new topic brings the records of a key together. Its rest would find a used topic.
      this.#ofRest = copied.keepsPartitions === true ? 'exported' : keys.hash
      return copied.keepsPartitions === true
    }
    if (keys.explaining.length === 0) return true
    const sampled = keys.sampled?.find(table, row)
    if (sampled !== undefined) return sampled === own
    // A few keys that fit another hash by chance say nothing about the others.
    if (!keys.explaining.includes(keys.hash)) return true
    return keys.explaining.some((name) => hashOfRow(name, table, row) % count === own)
  }

  #noteHash({ explaining, hash, note }: KeyRule, table: InputTable, row: number): void {
    // Until the rows are judged, an exported one passes only if it returns to its partition.
    const isReturning = this.#mayReturn === undefined && this.#originOf(table, row) !== undefined
    if (note !== undefined && isReturning) return
    this.#isNoted = true
    if (note !== undefined) this.#options.onNote?.(note)
    else if (!explaining.includes(hash) && table.partitionOf(row) === undefined)
      this.#options.onPreferred?.()
  }
}

type Destination = Pick<PartitionerOptions, 'topic' | 'partitions'>

/** The refusal to guess where keys belong. It has the code of its cause, but not the class, so that nobody repeats it or calls it damage. */
function unknownHash(topic: string, cause: KafkatsError): KafkatsError {
  return new KafkatsError(
    cause.code,
    `the keys of ${topic} cannot be read, so the partition of a key is not known: ${cause.message}`,
    {
      cause,
      hint: "give --partitioner the hash of the topic's producers: murmur2 for Java's, crc32 for librdkafka and kcat, or fnv1a for sarama",
    },
  )
}
