import type { Cluster } from '../../../client/cluster.ts'
import {
  HIGH_WATERMARK,
  listOffsets,
  LOG_END,
  LOG_START,
  nameOf,
} from '../../../client/list-offsets.ts'
import { refusal } from '../../../client/refusal.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  createTopic,
  describeTopicConfigs,
  type TopicConfigs,
} from '../../../client/topic-admin.ts'
import { BrokerRefusedError, InvalidArgumentError } from '../../../errors.ts'
import type { ConfigProperties } from '../../../storage/index.ts'
import type { NamedTopic } from '../summary/partitions.ts'
import { configChanges, type ConfigPlan, hasArrived } from './configs.ts'
import type { SourceTopic } from './source-topics.ts'

export interface TargetOptions {
  readonly existing: NamedTopic | undefined
  readonly brokerCount: number
  readonly replicationFactor: number | undefined
  readonly onNote: (text: string) => void
}

export interface LogRange {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

const VALIDATE = { validateOnly: true }
const MIN_ISR = 'min.insync.replicas'

/** A topic in the cluster, which need not exist yet. */
export class TargetTopic {
  readonly cluster: Cluster
  readonly name: string
  readonly existed: boolean
  readonly partitionCount: number
  replicationFactor: number | undefined
  /** What the topic had before the restore; for a new one the defaults of the brokers. */
  configs: TopicConfigs = { effective: {}, own: {} }
  /** The configs of the source that {@link acceptedConfigs} has changed or left out. */
  readonly changedConfigs: { readonly change: string; readonly reason: string }[] = []
  readonly #source: SourceTopic
  readonly #options: TargetOptions

  private constructor(cluster: Cluster, source: SourceTopic, options: TargetOptions) {
    const { existing, brokerCount } = options
    const { layout, partitions, targetName: name } = source
    this.cluster = cluster
    this.#source = source
    this.#options = options
    this.name = name
    this.existed = existing !== undefined
    const needed = Math.max(layout?.partitionCount ?? 0, (partitions.at(-1)?.partition ?? 0) + 1)
    this.partitionCount = existing?.partitions.length ?? needed
    if (layout === undefined ? this.partitionCount < needed : this.partitionCount !== needed) {
      throw this.unfit(
        `the number of partitions of ${name} is ${this.partitionCount} in the cluster and ${needed} in the source`,
        this.partitionCount < needed
          ? `give it ${needed} partitions with kafka-topics.sh --alter, or `
          : '',
      )
    }
    // A mirror has one replica of everything, which says nothing about its cluster.
    const before = layout?.replicationFactor ?? 1
    this.replicationFactor =
      existing?.partitions[0]?.replicaNodes.length ??
      options.replicationFactor ??
      (before > 1 ? Math.min(before, brokerCount) : undefined)
  }

  /** Changes nothing. Throws InvalidArgumentError for another number of partitions, and BrokerRefusedError if it cannot be created. */
  static async find(
    cluster: Cluster,
    source: SourceTopic,
    options: TargetOptions,
  ): Promise<TargetTopic> {
    const topic = new TargetTopic(cluster, source, options)
    if (topic.existed) topic.configs = await describeTopicConfigs(cluster, topic.name)
    // A policy of the cluster may demand configs, and those of the source are checked later.
    else
      await topic.#create({}, VALIDATE).catch((error: unknown) => {
        if (!(error instanceof BrokerRefusedError) || error.kafkaError !== 'POLICY_VIOLATION')
          throw error
      })
    if ((options.replicationFactor ?? topic.replicationFactor) !== topic.replicationFactor) {
      options.onNote(
        `${topic.name} exists, and keeps its replication factor of ${topic.replicationFactor}`,
      )
    }
    return topic
  }

  /** It is the very topic that the source is a copy of. */
  get isOriginal(): boolean {
    const { topicId } = this.#source
    return topicId !== undefined && topicId === this.#options.existing?.topicId
  }

  get isCompacted(): boolean {
    return this.configs.effective['cleanup.policy']?.includes('compact') === true
  }

  get hasOneReplicaByDefault(): boolean {
    const { brokerCount, replicationFactor: given } = this.#options
    return !this.existed && given === undefined && this.replicationFactor === 1 && brokerCount > 1
  }

  hasOtherRecords(partition: number, offset: bigint): InvalidArgumentError {
    return this.unfit(
      `${this.name}-${partition} has other records in the cluster than in the source, from offset ${offset} on`,
    )
  }

  /** The error for a topic that cannot take the records of the source. */
  unfit(reason: string, remedy = ''): InvalidArgumentError {
    const { name } = this.#source
    return new InvalidArgumentError(`nothing was changed, because ${reason}`, {
      hint: `${remedy}restore it beside that topic with --rename ${name}=${this.name}-restored, or choose the other topics with --topic`,
    })
  }

  /** The configs of the source that this cluster takes. Another Kafka version may have written them. */
  async acceptedConfigs(): Promise<ConfigProperties> {
    const { replicationFactor = Infinity } = this
    const all = { ...this.#source.configs }
    // The source had Kafka's default, and that of these brokers would remove records.
    if (this.isCompacted) all['cleanup.policy'] ??= 'delete'
    if (Number(all[MIN_ISR]) > replicationFactor) {
      this.changedConfigs.push({
        change: `${MIN_ISR}=${all[MIN_ISR]} is lowered to ${replicationFactor}`,
        reason: 'there are no more replicas',
      })
      all[MIN_ISR] = String(replicationFactor)
    }
    if ((await this.#objectionTo(all)) === undefined) return all
    const accepted: Record<string, string> = {}
    for (const [key, value] of Object.entries(all)) {
      const objection = await this.#objectionTo({ ...accepted, [key]: value })
      if (objection === undefined) accepted[key] = value
      else
        this.changedConfigs.push({
          change: `${key}=${value} is left out`,
          reason: `otherwise ${objection}`,
        })
    }
    return accepted
  }

  /** Throws BrokerRefusedError unless the topic can have these configs. */
  async validate(configs: ConfigProperties): Promise<void> {
    if (!this.existed) return this.#create(configs, VALIDATE)
    await alterTopicConfigs(
      this.cluster,
      this.name,
      configChanges(this.configs.own, configs),
      VALIDATE,
    )
  }

  /** Creates or changes the topic. Whether the user may change a new topic afterwards can be asked only now. */
  async prepare({ during, after }: ConfigPlan): Promise<void> {
    if (this.existed) return this.alter(this.configs.own, during)
    await this.#create(during)
    await alterTopicConfigs(this.cluster, this.name, configChanges(during, after), VALIDATE)
  }

  /** Changes the configs, and waits until the leaders know that: they learn it after the controller has answered. */
  async alter(from: ConfigProperties, to: ConfigProperties): Promise<void> {
    const { cluster, name } = this
    const changes = configChanges(from, to)
    if (Object.keys(changes).length === 0) return
    await alterTopicConfigs(cluster, name, changes)
    await awaitTopicConfigs(cluster, name, (own) => hasArrived(to, own))
  }

  /** The offsets of the source's partitions in the cluster, in their order. It waits for records that are still being replicated. */
  ranges(): Promise<LogRange[]> {
    const places = this.#source.partitions.map(({ partition }) => ({ topic: this.name, partition }))
    return this.cluster.retrying(async () => {
      const listed = await listOffsets(this.cluster, places, [LOG_START, LOG_END, HIGH_WATERMARK])
      return places.map(nameOf).map((name) => {
        const at = listed.get(name) ?? refusal('LEADER_NOT_AVAILABLE', `${name} has no leader`)
        if (typeof at !== 'function') throw at
        const logEndOffset = at(HIGH_WATERMARK).offset
        if (logEndOffset >= at(LOG_END).offset)
          return { logStartOffset: at(LOG_START).offset, logEndOffset }
        throw refusal('NOT_ENOUGH_REPLICAS', `the last records of ${name} are not replicated yet`)
      })
    })
  }

  /** Why the cluster calls configs invalid. Any other refusal is met again when the final configs are checked. */
  async #objectionTo(configs: ConfigProperties): Promise<string | undefined> {
    try {
      await this.validate({ ...configs, ...this.configs.own })
      return undefined
    } catch (error) {
      if (!(error instanceof BrokerRefusedError)) throw error
      return error.kafkaError === 'INVALID_CONFIG' ? error.message : undefined
    }
  }

  async #create(configs: ConfigProperties, options?: typeof VALIDATE): Promise<void> {
    const { name, partitionCount: partitions, replicationFactor } = this
    const created = await createTopic(
      this.cluster,
      { name, partitions, replicationFactor, configs },
      options,
    )
    if (created === undefined)
      throw refusal('TOPIC_ALREADY_EXISTS', `the topic ${name} was created meanwhile`, {
        hint: 'repeat the command',
      })
    this.replicationFactor ??= created.replicationFactor ?? undefined
    if (Object.keys(configs).length === 0) this.configs = { effective: created.effective, own: {} }
  }
}
