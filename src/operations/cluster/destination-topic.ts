/**
 * Keeps a command from sending records with old timestamps to a topic whose retention would delete
 * them at once.
 *
 * Retention deletes a log from its start, so an old record is safe in a partition where recent
 * records precede it. The "preceding records" below are that knowledge about each partition
 * (operations/cluster/preceding-records.ts).
 */
import type { Cluster } from '../../kafka/client/cluster.ts'
import {
  type PreviousRetention,
  hasPolicy,
  isSameConfig,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { CompressionType } from '../../records/compression.ts'
import type { InputTable } from '../../records/input-table.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'
import { GatedSink } from '../append/gated-sink.ts'
import { PrecedingRecords, type RowTimes } from '../append/preceding-records.ts'
import {
  type Excess,
  excessText,
  type AgeAndSize,
  ageAndSizeOf,
  isStoredUncompressed,
  RetentionError,
  retentionIn,
  RetentionLimits,
} from '../append/retention-limits.ts'
import type { RecordSink } from '../append/sink.ts'
import {
  knownConfigs,
  planDestinationTopic,
  sharingPartitions,
  type TopicOptions,
  type DestinationState,
  turnRetentionOff,
} from './configure-topic.ts'
import { listPrecedingRecords } from './preceding-records.ts'

/**
 * Receives a row of the input and the index of its partition among those that are written to. The
 * index is undefined if the partition is chosen at random.
 */
export type OnPlaced = (table: InputTable, row: number, partition: number | undefined) => void

export interface DestinationOptions extends TopicOptions {
  readonly compressionType: CompressionType
  /**
   * Whether records are sent even if retention would delete them. A topic that the command creates
   * still keeps them if it can.
   */
  readonly acceptLoss: boolean
  /**
   * Throws if the topic would reject a record with these configs, which are undefined if the user
   * may not see them.
   * @param plannedPartitions the partition count that a topic which is still missing would get
   */
  readonly check: (
    configs: ConfigProperties | undefined,
    plannedPartitions?: number,
  ) => Promise<void>
  /**
   * Reads the input once more after {@link check}, and reports the partition that each record would
   * go to. It is undefined for a pipe.
   */
  readonly place?: ((partitions: number, onPlaced: OnPlaced) => Promise<void>) | undefined
  /**
   * Returns the size of the input's batches if an existing topic gets them whole, with their codec.
   * Otherwise it returns undefined.
   */
  readonly wholeBytes: () => Promise<number | undefined>
}

/** A destination that has passed all checks that are possible without a change. */
export interface CheckedDestination {
  readonly isMissing: boolean
  /** Creates or configures the topic. If the result is not what the cluster has announced, it is checked again. */
  readonly open: () => Promise<DestinationTopic>
}

/** The minimum time for which a listing of the preceding records is reused. */
const MIN_LISTING_MS = 1000n

/**
 * The topic of a cluster that records with their own timestamps are sent to. If retention would delete them, a topic that the
 * command creates has it turned off, and any other topic is refused.
 */
export class DestinationTopic {
  readonly #cluster: Cluster
  readonly name: string
  readonly #options: DestinationOptions
  #state: DestinationState
  /**
   * Which partitions have recent records that protect older ones. It is undefined until the input
   * has an old record.
   */
  #preceding: PrecedingRecords | undefined
  #listedAtMs = 0n

  private constructor(
    cluster: Cluster,
    name: string,
    options: DestinationOptions,
    state: DestinationState,
  ) {
    this.#cluster = cluster
    this.name = name
    this.#options = options
    this.#state = state
  }

  /**
   * Plans the topic, and checks the input against it. This is the only way to get a destination, so
   * that nothing is created or configured before the checks.
   * @throws InvalidArgumentError if the topic would not keep its own records or those of the input,
   * and BrokerRefusedError
   */
  static async check(
    cluster: Cluster,
    name: string,
    options: DestinationOptions,
  ): Promise<CheckedDestination> {
    const plan = await planDestinationTopic(cluster, name, options)
    const topic = new DestinationTopic(cluster, name, options, plan)
    await topic.#check(plan.isNew)
    const open = async (): Promise<DestinationTopic> => {
      const state = await plan.apply()
      // Another client has created the topic meanwhile, so it is checked again as an existing one.
      if (state === undefined) return (await DestinationTopic.check(cluster, name, options)).open()
      topic.#state = state
      if (!isAsPlanned(state, plan)) {
        await topic.#check(false).catch((error: unknown) => {
          if (state.previousRetention)
            options.onNote(`${name} was created with retention turned off`)
          throw error
        })
      }
      topic.#noteLostConfigs()
      return topic
    }
    return { isMissing: plan.isNew, open }
  }

  /** Whether the command has created the topic. */
  get isNew(): boolean {
    return this.#state.isNew
  }

  /**
   * The retention that the topic would otherwise have had; undefined unless retention was turned
   * off.
   */
  get previousRetention(): PreviousRetention | undefined {
    return this.#state.previousRetention
  }

  /**
   * Wraps the sink through which the records go. The wrapper buffers rows while the cluster must be
   * asked or changed for them, and throws InvalidArgumentError for records of a pipe that retention
   * would delete.
   */
  guard(sink: RecordSink): RecordSink {
    const { mustWait, wait } = this.#gate(() => sink.flush())
    return new GatedSink(sink, {
      firstWaiting: (rows) => (mustWait(ageAndSizeOf(rows)) ? rows.start : rows.end),
      wait,
    })
  }

  /**
   * Returns the check of {@link guard} and {@link admit} for batches. It judges one timestamp
   * of each batch, that of a record which protects the others from retention. A topic with a limit of
   * bytes has been checked against the whole input.
   */
  batchGuard(
    flush: () => Promise<void>,
  ): (timestamp: bigint, partition: number) => Promise<void> | undefined {
    const { mustWait, wait } = this.#gate(flush)
    // Retention keeps a batch if it keeps an older one of the same partition, so most batches need
    // no check.
    const oldestAdmitted: bigint[] = []
    const check = async (time: bigint, partition: number): Promise<void> => {
      while (mustWait({ oldestTime: time, bytes: 0 })) await wait()
      this.admit({ timestampOf: () => time, defaultTimestamp: time }, 0, partition)
      oldestAdmitted[partition] = time
    }
    return (time, partition) =>
      time >= 0n && time < (oldestAdmitted[partition] ?? Infinity)
        ? check(time, partition)
        : undefined
  }

  /**
   * Returns two functions: `mustWait` says whether the cluster has to be asked or changed before
   * some records are sent, and `wait` does that.
   */
  #gate(flush: () => void | Promise<void>): {
    readonly mustWait: (extent: AgeAndSize) => boolean
    readonly wait: () => Promise<void>
  } {
    let check = this.#arrivalCheck()
    return {
      mustWait: (extent) => check(extent),
      wait: async () => {
        if (this.#allowsOldAfterRecent) {
          // The leaders must have the earlier records of this command before they are asked.
          await flush()
          await this.#listPreceding()
        } else {
          this.#state = await turnRetentionOff(this.#cluster, this.name, this.#state)
          check = this.#arrivalCheck()
        }
      },
    }
  }

  /**
   * Throws InvalidArgumentError for an old row that retention would delete. Call it for each row
   * that has passed {@link guard}, before the row is sent.
   */
  readonly admit = (table: RowTimes, row: number, partition: number | undefined): void => {
    if (this.#preceding?.isLost(table, row, partition) === true)
      throw this.#refusalOfRow('the remaining records were not sent', table, row, partition)
  }

  /** The configs of the topic, as far as they are known. */
  get configs(): ConfigProperties {
    return knownConfigs(this.#state)
  }

  /**
   * Whether old records are allowed in partitions where recent ones precede them. A new topic has
   * its retention turned off for them instead.
   */
  get #allowsOldAfterRecent(): boolean {
    return !this.#state.isNew && this.#limits(Infinity).letsOldFollow
  }

  /**
   * Returns the topic's retention limits.
   * @param partitions the number of partitions that share the input's bytes; Infinity skips the
   * size limit
   * @param ignored the limits to leave out, by default those under which the user has accepted a
   * loss
   */
  #limits(
    partitions: number,
    ignored = this.#options.acceptLoss ? RETENTION_CONFIGS : this.#state.accepted,
  ): RetentionLimits {
    const { sourceRetention, now } = this.#options
    return new RetentionLimits(this.configs, { ignored, partitions, sourceRetention, now })
  }

  async #check(isMissing: boolean): Promise<void> {
    const { check, place, survey, compressionType, wholeBytes } = this.#options
    const { described, partitions } = this.#state
    if (partitions !== undefined)
      await check(described?.effective, isMissing ? partitions : undefined)
    // The size limit is not checked for a pipe, which may be endless.
    const hasSize = place !== undefined && isStoredUncompressed(compressionType, this.configs)
    const limits = this.#limits(hasSize ? (partitions ?? Infinity) : Infinity)
    // The survey counts bytes before compression, but whole batches may be stored as they arrive.
    const keepsCodec = !this.#state.isNew && this.configs['compression.type'] === 'producer'
    const stored = limits.judgesSize && keepsCodec ? await wholeBytes() : undefined
    const bytes = Math.min(survey.bytes, stored ?? Infinity)
    const excess = this.#allowsOldAfterRecent
      ? limits.findTooMany(bytes)
      : limits.findExcess({ oldestTime: survey.oldestTime, bytes })
    if (excess !== undefined) throw this.#refusal('no record was sent', excess)
    if (!this.#allowsOldAfterRecent || survey.oldestTime >= limits.oldBefore) return
    const { oldBefore, keeps } = await this.#listPreceding()
    if (keeps.every(Boolean)) return
    // `keeps` says of each partition whether it has a recent record. Some have none, so the input
    // is read again to see whether an old record would reach one of them before a recent record
    // does.
    const trial = new PrecedingRecords(oldBefore, keeps)
    await place?.(keeps.length, (table, row, partition) => {
      if (trial.isLost(table, row, partition))
        throw this.#refusalOfRow('no record was sent', table, row, partition)
    })
  }

  async #listPreceding(): Promise<PrecedingRecords> {
    const { partitions: length = 0, described } = this.#state
    const { partition, now } = this.#options
    const places = Array.from({ length }, (_, index) => ({
      topic: this.name,
      partition: partition ?? index,
    }))
    const limits = this.#limits(Infinity)
    const defaults = { 'retention.ms': String(parseLogConfig({}).retentionMs) }
    const usual = described ? undefined : new RetentionLimits(defaults, { now })
    const listed = await listPrecedingRecords(this.#cluster, places, limits, usual)
    this.#listedAtMs = now()
    return (this.#preceding = listed)
  }

  /**
   * Returns a check for each group of rows that arrives. The check returns true if the cluster must
   * be asked or changed first, and throws for rows that retention would delete.
   */
  #arrivalCheck(): (extent: AgeAndSize) => boolean {
    const { isNew, partitions = 1, previousRetention, objection, accepted } = this.#state
    const { acceptLoss, now, onNote } = this.#options
    const mayTurnOff = isNew && previousRetention === undefined && objection === undefined
    // A topic with a size limit is often fed by an endless pipe, so the bytes count only for a
    // topic that the command has created.
    const limits = mayTurnOff
      ? this.#limits(sharingPartitions(partitions, this.#options), accepted)
      : this.#limits(Infinity)
    const isAgeAccepted = accepted.includes('retention.ms') || (acceptLoss && !mayTurnOff)
    // These limits refuse nothing, and only cause one warning: the size limit, and the age limit if
    // the user has accepted a loss by it.
    let warningLimits: RetentionLimits | undefined = this.#limits(
      partitions,
      isAgeAccepted ? [] : ['retention.ms'],
    )
    const listingMs = limits.marginMs / 2n + MIN_LISTING_MS
    return (extent) => {
      const excess = limits.findExcess(extent)
      if (excess !== undefined) {
        // A topic that the command has created first gets its retention turned off.
        if (mayTurnOff) return true
        if (!this.#allowsOldAfterRecent)
          throw this.#refusal('the remaining records were not sent', excess)
        // Old records may follow recent ones, which `admit` checks for each row. It needs a listing
        // of the preceding records that is not too old.
        if (this.#preceding === undefined || now() > this.#listedAtMs + listingMs) return true
      }
      const warningExcess = warningLimits?.findExcess(extent)
      if (warningExcess === undefined) return false
      warningLimits = undefined
      onNote(
        `retention may soon delete records, because ${excessText(this.name, this.configs, warningExcess)}`,
      )
      return false
    }
  }

  /**
   * Warns if the topic deletes records sooner than their source does, and the user has not chosen
   * that.
   */
  #noteLostConfigs(): void {
    const { sourceCompaction, sourceRetention, configs: given, onNote } = this.#options
    const { isNew, described } = this.#state
    if (described === undefined || (isNew && 'cleanup.policy' in given)) return
    const configs = described.effective
    if (sourceCompaction && !hasPolicy(configs, 'compact') && configs['retention.ms'] !== '-1')
      onNote(`the source is compacted, but ${this.name} deletes records by their age`)
    const own = retentionIn(configs)
    const limitOf = (value = '-1'): number => (Number(value) < 0 ? Infinity : Number(value))
    for (const [name, value] of Object.entries(retentionIn(sourceRetention?.configs))) {
      if (isNew && !(name in given) && limitOf(own[name]) < limitOf(value))
        onNote(
          `the source has ${name}=${value}, but the cluster has given ${this.name} ${own[name]}`,
        )
    }
  }

  #refusalOfRow(
    outcome: string,
    table: RowTimes,
    row: number,
    to: number | undefined,
  ): RetentionError {
    const partition = this.#options.partition ?? to ?? this.#preceding?.keeps.indexOf(false)
    const timestamp = table.timestampOf(row) ?? 0n
    const excess = this.#limits(Infinity).excessOfOld(timestamp, `${this.name}-${partition}`)
    return this.#refusal(outcome, excess)
  }

  /**
   * Builds the error for records that retention would delete. No remedy in it changes an existing
   * topic, because others may rely on its retention.
   */
  #refusal(outcome: string, excess: Excess): RetentionError {
    const { isNew, described, objection } = this.#state
    const remedies = [
      objection === undefined
        ? 'a topic that the command creates keeps them'
        : `retention cannot be turned off, because ${objection}`,
    ]
    if (described === undefined && !isNew)
      remedies.push('with the ACL DESCRIBE_CONFIGS, the command sees the real limit')
    const [topic, configs] = [this.name, this.configs]
    return new RetentionError(excess, { outcome, topic, configs, remedies })
  }
}

function isAsPlanned(state: DestinationState, plan: DestinationState): boolean {
  const planned = plan.described?.effective ?? {}
  return (
    state.partitions === plan.partitions &&
    Object.entries(state.described?.effective ?? {}).every(([name, value]) =>
      isSameConfig(value, planned[name]),
    )
  )
}
