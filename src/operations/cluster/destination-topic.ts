import { BrokerRefusedError, InvalidArgumentError } from '../../base/errors.ts'
import { type Cluster, isRetriable } from '../../client/cluster.ts'
import { unlessRefused } from '../../client/refusal.ts'
import {
  alterTopicConfigs,
  describeTopicConfigs,
  isSameConfig,
  type TopicConfigs,
} from '../../client/topic-admin.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import {
  type FormerRetention,
  formerRetention,
  hasPolicy,
  POLICY,
  RETENTION,
  retentionOff,
} from '../../internal-topics/placement/destination-configs.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { InputRows } from '../../records/input-table.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { HoldingSink } from '../append/holding-sink.ts'
import type { RecordSink } from '../append/sink.ts'
import {
  changeNotes,
  createIfMissing,
  isMissing,
  planChanges,
  planCreation,
  setConfigs,
} from './configure-topic.ts'
import { extentOf, type InputSurvey } from './input-survey.ts'
import { type Excess, RetentionLimits } from './retention-limits.ts'
import type { SourceCompaction } from './source-compaction.ts'

export interface DestinationOptions {
  /** The only partition that is written to. */
  readonly partition?: number | undefined
  /** A missing topic gets so many, and an existing one must have them. */
  readonly partitions?: number | undefined
  readonly compressionType: CompressionType
  /** Those of `--config`. */
  readonly configs: ConfigProperties
  readonly sourceCompaction?: SourceCompaction | undefined
  /** Of the whole input; undefined for a pipe. */
  readonly survey: InputSurvey | undefined
  /**
   * Throws if the topic would reject a record with these configs, which are undefined if the user may not see them.
   * @param plannedPartitions those of a topic that is still missing
   */
  readonly check: (
    configs: ConfigProperties | undefined,
    plannedPartitions?: number,
  ) => Promise<void>
  /** A missing topic is checked before it is created, as far as the cluster tells what it would be like. */
  readonly checksMissing?: boolean
  readonly now: () => bigint
  readonly onNote: (text: string) => void
}

/**
 * The topic of a cluster that records with their own timestamps are sent to. If retention would delete them, it is turned off in a
 * topic that this command has created, and any other topic is refused.
 */
export class DestinationTopic {
  /** Undefined unless retention was turned off. */
  formerRetention: FormerRetention | undefined
  readonly #cluster: Cluster
  readonly #name: string
  readonly #partitionCount: number
  readonly #options: DestinationOptions
  /** Undefined if the user may not see them. */
  #described: TopicConfigs | undefined
  /** The configs that an existing topic had before `--config`. */
  #earlier: ConfigProperties | undefined
  #mayTurnOff = false
  /** Why the retention of a created topic stays on. */
  #objection: string | undefined

  private constructor(
    cluster: Cluster,
    name: string,
    partitionCount: number,
    options: DestinationOptions,
  ) {
    this.#cluster = cluster
    this.#name = name
    this.#partitionCount = partitionCount
    this.#options = options
  }

  /**
   * Creates or configures the topic. An existing one is changed only after all checks.
   * @throws InvalidArgumentError if it would not keep its own records or those of the survey, and BrokerRefusedError
   */
  static async prepare(
    cluster: Cluster,
    name: string,
    options: DestinationOptions,
  ): Promise<DestinationTopic> {
    const { partitions, configs, checksMissing, onNote } = options
    if (checksMissing === true && (await isMissing(cluster, name)))
      await checkMissing(cluster, name, options)
    const isCreated = await createIfMissing(cluster, { name, partitions, configs }, onNote)
    const topic = await DestinationTopic.#describe(cluster, name, options)
    await (isCreated ? topic.#prepareCreated() : topic.#prepareExisting())
    return topic
  }

  /** Throws as {@link prepare} would, and changes nothing. */
  static async rehearse(
    cluster: Cluster,
    name: string,
    options: DestinationOptions,
  ): Promise<void> {
    if (!(await isMissing(cluster, name))) {
      await (await DestinationTopic.#describe(cluster, name, options)).#checkExisting()
      return
    }
    await checkMissing(cluster, name, options)
    options.onNote(
      options.partitions === undefined
        ? `${name} does not exist, and the cluster may not create it for a producer; --partitions N creates it`
        : `${name} does not exist, and would be created`,
    )
  }

  static async #describe(
    cluster: Cluster,
    name: string,
    options: DestinationOptions,
  ): Promise<DestinationTopic> {
    const { length } = await partitionsOfTopic(cluster, name, { partition: options.partition })
    if (length !== (options.partitions ?? length)) {
      throw new InvalidArgumentError(
        `${name} has ${length === 1 ? '1 partition' : `${length} partitions`}, and in a cluster --partitions only creates a missing topic`,
        { hint: 'leave it out, or name a new topic' },
      )
    }
    const topic = new DestinationTopic(cluster, name, length, options)
    topic.#described = await unlessRefused(describeTopicConfigs(cluster, name))
    return topic
  }

  /** All configs of the topic; none if the user may not see them. */
  get configs(): ConfigProperties {
    return this.#described?.effective ?? {}
  }

  /** The sink through which the records go. It throws InvalidArgumentError for an old record that no survey has shown. */
  guard(sink: RecordSink): RecordSink {
    let check = this.#arrivalCheck()
    return new HoldingSink(sink, {
      firstWaiting: (rows) => (check(rows) ? rows.start : rows.end),
      wait: async () => {
        await this.#turnOff()
        check = this.#arrivalCheck()
      },
    })
  }

  async #prepareCreated(): Promise<void> {
    const { sourceCompaction: compaction, configs: given, survey, check, onNote } = this.#options
    const wantsCompaction = compaction !== undefined && given[POLICY] === undefined
    const isCompacted = wantsCompaction && (await this.#compact(compaction))
    const changes = retentionOff(this.configs, this.#chosenLimits(this.configs))
    this.#objection = await this.#objectionTo(changes)
    this.#mayTurnOff = this.#objection === undefined && Object.keys(changes).length > 0
    // If the check refuses, the corrected command finds a topic that it has not created, and that must keep the records too.
    const hasExcess = survey && this.#enforcedLimits(this.configs, 1).findExcess(survey)
    if (this.#mayTurnOff && (hasExcess || (wantsCompaction && !isCompacted))) await this.#turnOff()
    await check(this.#described?.effective).catch((error: unknown) => {
      if (this.formerRetention) onNote(`${this.#name} was created with retention turned off`)
      throw error
    })
    if (!this.#mayTurnOff) this.#checkSurvey(this.configs)
    if (wantsCompaction) this.#noteLostCompaction()
  }

  /** @returns false if the topic stays as it is */
  async #compact({ configs, isGuess }: SourceCompaction): Promise<boolean> {
    const changes = { ...configs, ...this.#options.configs }
    if (isGuess || (await this.#objectionTo(changes)) !== undefined) return false
    // A topic that was made compacted later may have records without a key, which it would not take now.
    if (this.#options.survey?.hasKeyless === true) return false
    await this.#set(changes)
    return true
  }

  /** @returns the configs that have to be changed */
  async #checkExisting(): Promise<ConfigProperties> {
    const { configs: given, onNote } = this.#options
    const before = this.#described
    this.#earlier = before?.effective
    const changes = await planChanges(this.#cluster, this.#name, given, this.#earlier, onNote)
    const after = { ...this.configs, ...changes }
    await this.#options.check(before && after)
    this.#checkSurvey(after)
    return changes
  }

  async #prepareExisting(): Promise<void> {
    const { sourceCompaction, onNote } = this.#options
    const before = this.#described
    const changes = await this.#checkExisting()
    await this.#set(changes)
    for (const text of changeNotes(this.#name, changes, { before, after: this.#described }))
      onNote(text)
    if (sourceCompaction !== undefined) this.#noteLostCompaction()
  }

  #noteLostCompaction(): void {
    const { configs } = this
    if (this.#described === undefined || hasPolicy(configs, 'compact')) return
    if (configs['retention.ms'] !== '-1')
      this.#options.onNote(
        `the source is compacted, but ${this.#name} deletes records by their age`,
      )
  }

  #checkSurvey(configs: ConfigProperties): void {
    // The size of compressed batches is not known beforehand.
    const isPlain =
      this.#options.compressionType === 'none' &&
      ['producer', 'uncompressed'].includes(configs['compression.type'] ?? 'producer')
    const limits = this.#enforcedLimits(configs, isPlain ? this.#partitionCount : Infinity)
    const { survey } = this.#options
    const excess = this.#described && survey && limits.findExcess(survey)
    if (excess !== undefined) throw this.#refusal('no record was sent', excess)
  }

  /** Returns a check of the rows that arrive, which says whether retention must be turned off first. */
  #arrivalCheck(): (rows: InputRows) => boolean {
    const { configs } = this
    const { now, onNote } = this.#options
    // A topic with a size limit is often fed by an endless pipe, so only a created one counts the bytes.
    const enforced = this.#enforcedLimits(configs, this.#mayTurnOff ? 1 : Infinity)
    let noted =
      this.formerRetention === undefined
        ? new RetentionLimits(configs, this.#partitionCount, now)
        : undefined
    return (rows) => {
      const extent = extentOf(rows)
      const excess = enforced.findExcess(extent)
      if (excess !== undefined && this.#mayTurnOff) return true
      if (excess !== undefined && this.#described !== undefined)
        throw this.#refusal('the remaining records were not sent', excess)
      const accepted = noted?.findExcess(extent)
      if (accepted === undefined) return false
      noted = undefined
      onNote(`retention may soon delete records, because ${this.#excessText(accepted)}`)
      return false
    }
  }

  /** The limits other than those that the user has chosen. */
  #enforcedLimits(configs: ConfigProperties, partitions: number): RetentionLimits {
    const chosen = Object.keys(this.#chosenLimits(configs)).map((name) => [name, '-1'] as const)
    const others = { ...configs, ...Object.fromEntries(chosen) }
    return new RetentionLimits(others, partitions, this.#options.now)
  }

  /** The limits that the user has repeated, or given to a new topic. Whoever changes that of an existing one may well want the records kept. */
  #chosenLimits(configs: ConfigProperties): ConfigProperties {
    return Object.fromEntries(
      Object.entries(this.#options.configs).filter(
        ([name, value]) =>
          RETENTION.includes(name) &&
          [configs, this.#earlier].every((it) => isSameConfig(value, it?.[name] ?? value)),
      ),
    )
  }

  async #turnOff(): Promise<void> {
    const changes = retentionOff(this.configs, this.#chosenLimits(this.configs))
    const former = formerRetention(changes, this.#described?.own ?? {})
    this.#mayTurnOff = false
    await this.#set(changes)
    const isOff = Object.keys(changes).every((name) => (this.configs[name] ?? '-1') === '-1')
    if (isOff) this.formerRetention = former
    else this.#objection = 'the cluster has kept a limit'
  }

  async #set(changes: ConfigProperties): Promise<void> {
    this.#described = await setConfigs(this.#cluster, this.#name, changes, this.#described)
  }

  /** Why the cluster does not take some configs; undefined if it does. */
  async #objectionTo(changes: ConfigProperties): Promise<string | undefined> {
    try {
      await alterTopicConfigs(this.#cluster, this.#name, changes, { validateOnly: true })
      return undefined
    } catch (error) {
      if (error instanceof BrokerRefusedError && !isRetriable(error)) return error.message
      throw error
    }
  }

  #excessText({ name, value, reason }: Excess): string {
    const has = this.#described === undefined ? 'may have the default' : 'has'
    return `${this.#name} ${has} ${name}=${value} and ${reason}`
  }

  #refusal(outcome: string, excess: Excess): InvalidArgumentError {
    const { name, value } = excess
    const remedy =
      this.#objection === undefined
        ? `--config ${name}=-1 turns that limit off`
        : `retention cannot be turned off, because ${this.#objection}`
    return new InvalidArgumentError(
      `${outcome}, because retention would soon delete records: ${this.#excessText(excess)}`,
      {
        hint: `${remedy}; --config ${name}=${this.configs[name] ?? value} sends the records anyway`,
      },
    )
  }
}

async function checkMissing(
  cluster: Cluster,
  name: string,
  { partition = 0, partitions, configs, check }: DestinationOptions,
): Promise<void> {
  const planned = await planCreation(cluster, { name, partitions, configs })
  const count = planned?.partitions ?? undefined
  if (planned === undefined || count === undefined) return
  if (partition >= count)
    throw new InvalidArgumentError(
      `${name} does not exist, and would have no partition ${partition}`,
    )
  await check(Object.keys(planned.effective).length > 0 ? planned.effective : undefined, count)
}
