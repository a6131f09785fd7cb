/**
 * Chooses the partition of each record that `append`, `import` or `copy` writes to a topic, in a
 * log directory or in a cluster. The aim is that a key goes where the topic already has it.
 * `PartitionChooser` lists the rules.
 *
 * A row's origin is the partition that it was exported or copied from, and a row returns if it goes
 * to the partition with that number. A hash explains a sample of the topic's keys if it maps them
 * to their partitions, and is proven if chance is ruled out (operations/append/key-sample.ts). A
 * preview is a second reading of the input (operations/append/sink.ts).
 */
import { InvalidInputError, KafkatsError } from '../../base/errors.ts'
import type { ConfiguredPartitioner } from '../../kafka/client/client-settings.ts'
import { InvalidLineError } from '../../formats/input/record-groups.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import { partitionDirName, type TopicPartition } from '../../storage/index.ts'
import { RowOrigins, hashOfRow, originFinder } from './row-origins.ts'
import { type RowGate, GatedSink } from './gated-sink.ts'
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

/** A request to sample the keys that a topic already has. */
export interface KeySearch {
  readonly topic: string
  readonly partitions: number
  /** The sample to which the topic's batches are added. */
  readonly sample: KeySample
  /**
   * For each partition, the number of records without a key that this command has already added.
   * The sample must reach back past them.
   */
  readonly appended: readonly number[]
}

/**
 * The outcome of sampling: `read` if all partitions that were asked could be read, `forbidden` if
 * the user may only write to the topic, or the error of a partition that could not be read.
 */
export type KeySearchEnd = 'read' | 'forbidden' | KafkatsError

/** The facts about the destination topic that a log directory or a cluster provides. */
export interface TopicFacts {
  /** The partitioner that the client's properties file (`--command-config`) sets, if any. */
  readonly configured?: ConfiguredPartitioner | undefined
  /**
   * Whether the command creates the topic, and nobody else can fill it meanwhile. Its keys then
   * need not be sampled.
   */
  readonly isNew?: boolean
  readonly sampleKeys: (search: KeySearch) => Promise<KeySearchEnd>
}

/** The source topic of a `copy`, whose partitions are merged by time. */
export interface CopiedTopic {
  /**
   * The name of the topic, or undefined if the records are not from the numbered partitions of one
   * topic.
   */
  readonly topic: string | undefined
  readonly partitions: number
  /**
   * Whether the copy appends to this very topic. Its producers have already chosen each record's
   * partition, so all records return.
   */
  readonly isDestination: boolean
  /**
   * Whether the records return to a destination with the same number of partitions even if it has
   * another name, or has no keys yet.
   */
  readonly keepsPartitions?: boolean | undefined
}

export interface ChooserOptions {
  /** The partitioner of `--partitioner`, if one was given. */
  readonly named?: NamedPartitioner | undefined
  /** The hash to use if the topic's keys prove none. The default is murmur2. */
  readonly preferred?: HashName | undefined
  /** Reads the input once more. For a pipe it may give only the beginning. */
  readonly preview?: FeedPreview | undefined
  /**
   * Whether the input is a pipe, whose preview is available only while its first rows are being
   * appended.
   */
  readonly isPipe?: boolean | undefined
  readonly copied?: CopiedTopic | undefined
  /**
   * Is called if a key without an origin is placed by the preferred hash, although the topic's keys
   * do not point to that hash.
   */
  readonly onPreferred?: (() => void) | undefined
  readonly onNote?: ((text: string) => void) | undefined
}

/** The two hooks through which the appender of a topic lets the chooser place its records. */
export interface Placing {
  readonly partitioner: PartitionerFactory
  /**
   * Wraps the appender's sink, so that rows wait while the chooser samples the topic or previews
   * the input. All records must go through the result. Call it after `partitioner`.
   */
  readonly guard: (sink: RecordSink) => RecordSink
}

/** The rule by which the destination's keys are spread over its partitions. */
interface KeyRule {
  /**
   * The hashes that map the sampled keys to the partitions that they are in. With too few keys,
   * none of them is proven.
   */
  readonly explaining: readonly HashName[]
  /** The hash for keys that neither return to their origin nor are in the sample. */
  readonly hash: HashName
  /**
   * The partitions of the sampled keys. It is present only if `hash` would move at least one of
   * them.
   */
  readonly sampled?: SampledPartitions | undefined
  /** Whether the topic is known to have no keys, because it is new or its sample is empty. */
  readonly isWithoutKeys?: boolean
  /** The note to print when the first key is placed by `hash`, if no hash explains the sample. */
  readonly note?: string | undefined
}

/**
 * Chooses the partition of every record that `append`, `import` or `copy` gives to a topic. The
 * first of these rules that applies decides:
 *
 * 1. `--partitioner`.
 * 2. The partitioner in the client's properties file.
 * 3. The row's origin, if the destination has the same topic name and all partitions of the input,
 *    and its keys do not show that it was repartitioned.
 * 4. The partition in which the sample of the topic's last records has the same key.
 * 5. The hash that the sample proves.
 * 6. murmur2, or the `preferred` hash.
 *
 * The work is lazy. The topic is sampled only when the first key arrives, and the input is
 * previewed only for the first row whose partition depends on the other rows.
 */
export class PartitionChooser {
  readonly #options: ChooserOptions
  readonly #originOf = originFinder()
  /**
   * The partitioner that rule 1 or 2 has chosen, or `exported` for a copy of a topic into itself.
   */
  #namedPartitioner: NamedPartitioner | undefined
  /**
   * The rule for keys. It is undefined until the topic has been sampled, unless the configuration
   * already decides it.
   */
  #keyRule: KeyRule | undefined
  /** The origins of all input rows. It is undefined until the input has been previewed. */
  #rowOrigins: RowOrigins | undefined
  /**
   * Whether the rows of the topic may return to their origins. It is undefined until that has been
   * decided for the whole input.
   */
  #mayReturn: boolean | undefined
  /**
   * Whether `#noteHash` has run for a key that was placed by the hash, so that no note is repeated.
   */
  #isNoted = false
  #partitionerOfRest: string | undefined

  constructor(options: ChooserOptions = {}) {
    this.#options = options
    this.#namedPartitioner = options.named
  }

  /**
   * The `--partitioner` with which a second run would place the rest of an interrupted copy as this
   * run did. It is undefined if the second run needs none.
   */
  get partitionerOfRest(): string | undefined {
    return this.#options.named?.name ?? this.#partitionerOfRest
  }

  /**
   * Wraps a preview that the caller is going to read anyway, so that the chooser collects the rows'
   * origins from it and need not read the input again itself.
   */
  watching(preview: FeedPreview): FeedPreview {
    if (this.#options.copied !== undefined && this.#namedPartitioner?.name !== 'exported')
      return preview
    return async () => {
      const feed = await preview()
      if (this.#rowOrigins !== undefined) return feed
      return async (sink) => {
        const seen = new RowOrigins()
        await walkFeed(feed, (rows) => {
          seen.add(rows)
          sink.add(rows)
        })
        this.#rowOrigins = seen
      }
    }
  }

  /**
   * Throws the error with which the rows of a file would be refused, so that this happens before
   * the topic is created or changed. It does nothing for a pipe.
   */
  async check(to: Destination, facts: TopicFacts): Promise<void> {
    this.#configure(to, facts)
    if (this.#options.isPipe === true || this.#options.preview === undefined) return
    if (this.#namedPartitioner?.name === 'exported') return this.#refuseMissingPartitions(to)
    if (this.#rowOrigins === undefined || !this.#placesByKey) return
    const look = (): Promise<KeyRule> => this.#sampleKeyRule(to, facts, [])
    if (this.#rowOrigins.hasKeyWithoutOrigin) this.#keyRule ??= await look()
    if (this.#rowOrigins.firstRows.size > 0) await this.#decideReturn(to, look)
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
    // Of the named partitioners only `exported` keeps partitions, and only if the destination has
    // all of them.
    if (this.#namedPartitioner !== undefined)
      return this.#namedPartitioner.name === 'exported' && copied.partitions <= to.partitions
    if (to.partitions === 1) return copied.partitions === 1
    if (this.#mayReturn !== true) return false
    // Records without a key need no sample of the topic, so a failure of sampling is left to the
    // first record that has a key.
    this.#keyRule ??= await this.#sampleKeyRule(to, facts, []).catch(() => undefined)
    const allReturn =
      this.#keyRule?.isWithoutKeys === true
        ? copied.keepsPartitions === true
        : this.#keyRule?.explaining.length === 0
    // All records return whatever their keys if the topic has no keys and the copy keeps
    // partitions, or if no hash explains the topic's keys. Otherwise `tryOut` must place them to
    // find out.
    if (!allReturn && !(await tryOut(preview, this.placing(facts)))) return false
    this.#partitionerOfRest = 'exported'
    return true
  }

  /**
   * Previews an input whose rows all go to one partition. Throws InvalidInputError if an older
   * value of a key would then come after a newer one.
   */
  async checkOnePartition(): Promise<void> {
    await this.#refuseHiddenValues(1)
  }

  /**
   * Wraps a feed so that {@link checkOnePartition} runs at its first row with an origin. An input
   * without such a row is therefore read only once.
   */
  guardOnePartition(feed: RecordFeed): RecordFeed {
    if (this.#options.preview === undefined) return feed
    let isChecked = false
    const gate: RowGate = {
      firstWaiting: ({ table, start, end }) => {
        // The rows of a uniform table name no origins, so none of them must wait.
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
    return (sink) => feed(new GatedSink(sink, gate))
  }

  /** Returns the hooks with which an appender places the records of one topic. */
  placing(facts: TopicFacts): Placing {
    let to: PartitionerOptions | undefined
    const appended: number[] = []
    return {
      partitioner: (options) => {
        this.#configure((to = options), facts)
        return this.#namedPartitioner?.create(options) ?? this.#partitioner(options, appended)
      },
      guard: (sink) => {
        const destination = to
        if (destination === undefined || !this.#placesByKey) return sink
        const look = (): Promise<KeyRule> => this.#sampleKeyRule(destination, facts, appended)
        return new GatedSink(sink, {
          firstWaiting: (rows) => this.#firstWaiting(rows, destination),
          wait: async ({ table, start }) => {
            if (this.#keyRule === undefined && table.hasKey(start)) this.#keyRule = await look()
            else await this.#decideReturn(destination, look, this.#originOf(table, start))
          },
        })
      },
    }
  }

  /**
   * Whether keys decide the partitions, which is so unless a partitioner was named that does not
   * hash.
   */
  get #placesByKey(): boolean {
    return this.#namedPartitioner === undefined || this.#namedPartitioner.hash !== undefined
  }

  /** Decides as much as is possible without the input's rows and the topic's keys. */
  #configure({ topic, partitions }: Destination, { configured, isNew }: TopicFacts): void {
    const { copied, named, preferred = 'murmur2' } = this.#options
    if (named === undefined && copied?.isDestination === true)
      this.#namedPartitioner = namedBuiltIn('exported')
    // With a single partition every hash gives the same result, so the topic need not be sampled.
    let hash = this.#namedPartitioner?.hash ?? (partitions === 1 ? preferred : undefined)
    if (this.#namedPartitioner === undefined && configured !== undefined && partitions > 1) {
      const ofFile = configuredPartitioner(configured)
      // A plain hash from the file is not made the partitioner. It only says where the topic's keys
      // belong, so that rows without a key may still return.
      if (ofFile.hash === undefined || ofFile.hashesNull === true) this.#namedPartitioner = ofFile
      hash = ofFile.hash
    }
    if (hash !== undefined) this.#keyRule = { explaining: [hash], hash }
    else if (isNew === true)
      this.#keyRule = { explaining: [], hash: preferred, isWithoutKeys: true }
    if (copied === undefined) return
    // A copy knows its source without a preview. Its rows may return if the destination has the
    // same number of partitions, and the same name unless `keepsPartitions` waives that.
    const isAlike = copied.keepsPartitions === true || copied.topic === topic
    this.#mayReturn = isAlike && copied.topic !== undefined && copied.partitions === partitions
  }

  /**
   * Returns the first row that must wait for the topic's sample or for the input's preview, or
   * `end` if none must.
   */
  #firstWaiting({ table, start, end }: InputRows, to: Destination): number {
    // No preview is needed once the return has been decided, nor for a uniform table, whose rows
    // name no origins.
    const isReturnSettled = this.#mayReturn !== undefined || table.isUniform
    if (this.#keyRule !== undefined && isReturnSettled) return end
    for (let row = start; row < end; row++) {
      if (this.#keyRule === undefined && table.hasKey(row)) return row
      if (!isReturnSettled && this.#dependsOnOthers(table, row, to)) return row
    }
    return end
  }

  /**
   * Returns whether a row's partition depends on the other rows, so that the input must be
   * previewed. A row whose key leads to its origin goes there by every rule, so a file of such rows
   * is read only once.
   */
  #dependsOnOthers(table: InputTable, row: number, { topic, partitions }: Destination): boolean {
    const from = this.#originOf(table, row)
    if (from === undefined) return false
    // A pipe can be previewed only at its beginning, so the decision cannot be put off.
    if (this.#options.isPipe === true) return true
    // A row that no key places depends on the others only if it could return: it is of this topic,
    // there are several partitions, and no partitioner was named.
    if (this.#keyRule === undefined || !table.hasKey(row))
      return from.topic === topic && partitions > 1 && this.#namedPartitioner === undefined
    const { hash, sampled } = this.#keyRule
    const byKey = sampled?.find(table, row) ?? hashOfRow(hash, table, row) % partitions
    return byKey !== from.partition
  }

  async #sampleKeyRule(
    { topic, partitions }: Destination,
    facts: TopicFacts,
    appended: readonly number[],
  ): Promise<KeyRule> {
    const { preferred = 'murmur2' } = this.#options
    const sample = new KeySample(partitions)
    const end = await facts.sampleKeys({ topic, partitions, sample, appended })
    const { explaining, proven } = sample.evidence(preferred)
    // A partition that could not be read does no harm if the other partitions prove a hash.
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
   * Previews the input, and decides whether its rows return to their origins. If some rows will be
   * placed by their keys instead, it refuses an input in which that would put a key's values in the
   * wrong order.
   * @param look samples the topic's keys
   * @param waiting the origin of the row that is waiting, which the preview of a pipe may not
   * include
   */
  async #decideReturn(
    to: Destination,
    look: () => Promise<KeyRule>,
    waiting?: TopicPartition,
  ): Promise<void> {
    if (this.#mayReturn !== undefined) return
    const { topic, partitions } = to
    const rows = await this.#collectOrigins()
    const least = waiting?.topic === topic ? waiting.partition + 1 : 0
    const hasAllOrigins = Math.max(least, rows.leastCountOf(topic)) <= partitions
    const keys = rows.hasKeys ? (this.#keyRule ??= await look()) : undefined
    // If the keys were hashed over fewer partitions than the empty destination has, they are spread
    // anew and do not return.
    const spreadsAnew = keys?.isWithoutKeys === true && rows.wereHashedForFewer(topic, partitions)
    const mayReturn = this.#namedPartitioner === undefined && hasAllOrigins && !spreadsAnew
    const allReturn =
      mayReturn &&
      keys?.explaining.length === 0 &&
      rows.firstRows.keys().every((from) => from.topic === topic)
    // If no hash explains the topic's keys and all rows are of this topic, every row returns, so no
    // key's values can change their order.
    if (!allReturn) await this.#refuseHiddenValues(partitions)
    this.#mayReturn = mayReturn
  }

  /**
   * Throws InvalidInputError for a row that would hide a newer value of its key, once all rows of
   * that key go to one partition (operations/append/key-order.ts).
   */
  async #refuseHiddenValues(partitions: number): Promise<void> {
    const rows = await this.#collectOrigins()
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
    const { firstRows, firstWithoutOrigin } = await this.#collectOrigins()
    if (firstWithoutOrigin !== undefined) throw missingPartition(firstWithoutOrigin, undefined, to)
    for (const [{ topic, partition }, place] of firstRows) {
      if (partition >= to.partitions)
        throw missingPartition(place, partitionDirName(topic, partition), to)
    }
  }

  async #collectOrigins(): Promise<RowOrigins> {
    if (this.#rowOrigins === undefined) await this.#read((this.#rowOrigins = new RowOrigins()).add)
    return this.#rowOrigins
  }

  async #read(add: (rows: InputRows) => void): Promise<void> {
    const { preview } = this.#options
    try {
      if (preview !== undefined) await walkFeed(await preview(), add)
    } catch (error) {
      // An invalid row only ends the preview. The append ends at the same row later, and reports
      // it.
      if (!(error instanceof InvalidLineError || error instanceof InvalidInputError)) throw error
    }
  }

  /**
   * Returns the partitioner that applies rules 3 to 6. It counts in `appended` the rows that each
   * partition gets before the topic is sampled.
   */
  #partitioner(options: PartitionerOptions, appended: number[]): Partitioner {
    const { topic, partitions } = options
    if (partitions === 1) return { partitionFor: () => 0 }
    const { copied } = this.#options
    const sticky = builtIn('uniform-sticky', options)
    const returning = builtIn('exported', options)
    let byKey: Partitioner | undefined
    return {
      partitionFor: (table, row, hasRoom) => {
        const keys = this.#keyRule
        const from = this.#mayReturn === true ? this.#originOf(table, row) : undefined
        const canReturn = from !== undefined && (copied !== undefined || from.topic === topic)
        // A row without a key returns if it may, and otherwise goes to the sticky partitioner.
        if (keys === undefined || !table.hasKey(row)) {
          const partition = (canReturn ? returning : sticky).partitionFor(table, row, hasRoom)
          if (keys === undefined) appended[partition] = (appended[partition] ?? 0) + 1
          return partition
        }
        // A row with a key goes to its origin (rule 3), else to the partition in which the sample
        // has that key (rule 4), else where the hash puts it (rules 5 and 6).
        if (canReturn && this.#returns(keys, table, row, from.partition, partitions))
          return returning.partitionFor(table, row, hasRoom)
        const sampled = keys.sampled?.find(table, row)
        if (sampled !== undefined) return sampled
        if (!this.#isNoted) this.#noteHash(keys, table, row)
        return (byKey ??= builtIn(keys.hash, options)).partitionFor(table, row, hasRoom)
      },
    }
  }

  /**
   * Returns whether a row with a key goes back to its origin `own`, which is one of the
   * destination's `count` partitions.
   */
  #returns(keys: KeyRule, table: InputTable, row: number, own: number, count: number): boolean {
    const { copied } = this.#options
    if (keys.isWithoutKeys === true && copied !== undefined) {
      // A copy into a topic without keys places records by their keys, to bring those of one key
      // together, unless it keeps partitions. A second run for the rest would find keys in the
      // topic and decide otherwise, so remember the choice for it.
      this.#partitionerOfRest = copied.keepsPartitions === true ? 'exported' : keys.hash
      return copied.keepsPartitions === true
    }
    // If no hash explains the topic's keys, nothing shows that it was repartitioned.
    if (keys.explaining.length === 0) return true
    const sampled = keys.sampled?.find(table, row)
    if (sampled !== undefined) return sampled === own
    // A few sampled keys that fit another hash by chance say nothing about the other keys, so the
    // row returns.
    if (!keys.explaining.includes(keys.hash)) return true
    // Otherwise the row returns only if a hash that explains the topic also leads to its origin.
    return keys.explaining.some((name) => hashOfRow(name, table, row) % count === own)
  }

  #noteHash({ explaining, hash, note }: KeyRule, table: InputTable, row: number): void {
    // Before the input has been previewed, a row with an origin gets here only if its hash leads
    // back to that origin, which needs no note.
    const isReturning = this.#mayReturn === undefined && this.#originOf(table, row) !== undefined
    if (note !== undefined && isReturning) return
    this.#isNoted = true
    if (note !== undefined) this.#options.onNote?.(note)
    else if (!explaining.includes(hash) && table.partitionOf(row) === undefined)
      this.#options.onPreferred?.()
  }
}

type Destination = Pick<PartitionerOptions, 'topic' | 'partitions'>

/**
 * Returns the error for a topic whose keys could not be sampled, because we refuse to guess where
 * keys belong. The error has the code of its cause but not its class, so that callers neither retry
 * it nor take it for damage.
 */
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
