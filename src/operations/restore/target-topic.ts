import { SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { type Cluster, reworded } from '../../kafka/client/cluster.ts'
import { HIGH_WATERMARK, listOffsets, LOG_END, LOG_START } from '../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../kafka/client/partition-id.ts'
import { refusal } from '../../kafka/client/refusal.ts'
import {
  alterTopicConfigs,
  awaitTopicConfigs,
  configsIfDescribed,
  type CreatedTopic,
  createTopic,
  describeTopicConfigs,
  type DescribedTopicConfigs,
} from '../../kafka/client/topic-admin.ts'
import { hasPolicy } from '../../kafka/internal-topics/placement/destination-configs.ts'
import { BrokerRefusedError, InvalidArgumentError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  type AcceptedConfigs,
  acceptedConfigs,
  configChanges,
  type Objection,
  objectionTo,
  withoutConfigs,
} from '../cluster/accepted-configs.ts'
import { RestoreJournal, type RestoreJournalEntry } from './restore-journal.ts'
import type { SourceTopic } from './source-topics.ts'
import type { TargetCluster } from './target-cluster.ts'
import type { OnPlanNote } from './plan-notes.ts'

export interface TargetOptions {
  readonly replicationFactor: number | undefined
  /** The number of replicas that a mirror has recorded. */
  readonly mirroredReplicas: number | undefined
  readonly onNote: OnPlanNote
}

export interface TargetLogRange {
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

const VALIDATE_ONLY = { validateOnly: true }
/** The key in {@link TargetCluster.defaults} for which the numbers of partitions and replicas do not matter. */
const ANY_TOPIC = ''

/**
 * The topic in a running cluster that a restore writes to, which need not exist yet. The class
 * validates and changes its configs, lists its offsets, and builds the errors for a topic that
 * cannot take the records.
 *
 * It deals with these sets of configs:
 *
 * - `configs.own` has the configs that are set on the topic itself, as the cluster describes them.
 * - `configs.effective` has the value of every config: the own ones, and the brokers' defaults for
 *   the others.
 * - {@link requestedConfigs} has the own configs as they were found or last requested. They differ
 *   from `configs.own` if the cluster has clamped or ignored a value. Changes are computed from
 *   this set, so that such a value is not requested again.
 * - The brokers' defaults are learned by validating the creation of a topic. All topics of a
 *   restore share them through {@link TargetCluster.defaults}.
 * - The `configs`, `from` and `to` of the methods that validate, create or alter are complete sets
 *   of own configs, and not changes.
 */
export class TargetTopic {
  readonly cluster: Cluster
  readonly name: string
  readonly existed: boolean
  readonly partitionCount: number
  replicationFactor: number | undefined
  /** Whether the cluster can change the configs of an existing topic. */
  readonly canAlter: boolean
  readonly journal: RestoreJournal
  /**
   * The entry of the restore journal (operations/restore/restore-journal.ts) before this run;
   * undefined if there was none.
   */
  readonly earlierJournalEntry: RestoreJournalEntry | undefined
  /** The topic's id; undefined while the topic does not exist. */
  topicId: string | undefined
  /**
   * The configs as the cluster last described them. Before the topic exists, they are the brokers'
   * defaults as far as those are known.
   */
  configs: DescribedTopicConfigs = { effective: {}, own: {} }
  /**
   * Whether the cluster describes the configs. If not, {@link configs} has only the values that
   * were requested.
   */
  isDescribed = true
  /** The own configs that the topic would have if the cluster clamped and ignored none. */
  requestedConfigs: ConfigProperties = {}
  readonly #source: SourceTopic
  readonly #options: TargetOptions
  readonly #brokerCount: number
  readonly #defaults: TargetCluster['defaults']
  /**
   * The cached results of validations, keyed by their configs. A validation counts against the
   * cluster's quota of partitions like a creation, so each is made once, and with few partitions.
   */
  readonly #validations = new Map<string, Objection>()
  /** The partition count with which the creation of the topic is validated first. */
  #validatedPartitions = 1

  private constructor(shared: TargetCluster, source: SourceTopic, options: TargetOptions) {
    const { cluster, brokerCount } = shared
    const { layout, partitions, targetName: name } = source
    const existing = shared.topics.get(name)
    this.cluster = cluster
    this.canAlter = shared.canAlter
    this.#brokerCount = brokerCount
    this.#defaults = shared.defaults
    this.#source = source
    this.#options = options
    this.name = name
    this.existed = existing !== undefined
    this.topicId = existing && (existing.topicId ?? ZERO_UUID)
    this.journal = new RestoreJournal(shared.clusterId, name)
    this.earlierJournalEntry =
      this.topicId === undefined ? undefined : this.journal.read(this.topicId)
    const needed = Math.max(layout?.partitionCount ?? 0, (partitions.at(-1)?.partition ?? 0) + 1)
    this.partitionCount = existing?.partitions.length ?? needed
    // If no metadata log has the source's partition count, the topic only needs enough partitions.
    // Otherwise the counts must be equal.
    if (layout === undefined ? this.partitionCount < needed : this.partitionCount !== needed) {
      throw this.unfitError(
        `the number of partitions of ${name} is ${this.partitionCount} in the cluster and ${needed} in the source`,
        this.partitionCount < needed
          ? `give it ${needed} partitions with kafka-topics.sh --alter, or `
          : '',
      )
    }
    // A replication factor of 1 is not carried over, because the metadata log of a mirror has one
    // replica of everything.
    const before = options.mirroredReplicas ?? layout?.replicationFactor ?? 1
    this.replicationFactor =
      existing?.partitions[0]?.replicaNodes.length ??
      options.replicationFactor ??
      (before > 1 ? Math.min(before, brokerCount) : undefined)
  }

  /**
   * Looks the topic up in the cluster, and changes nothing. Throws InvalidArgumentError if it has
   * another number of partitions than the source, and BrokerRefusedError if it cannot be created.
   */
  static async find(
    shared: TargetCluster,
    source: SourceTopic,
    options: TargetOptions,
  ): Promise<TargetTopic> {
    const topic = new TargetTopic(shared, source, options)
    if (topic.existed) topic.configs = await describeTopicConfigs(topic.cluster, topic.name)
    else await topic.#findDefaults(shared)
    topic.requestedConfigs = topic.configs.own
    if ((options.replicationFactor ?? topic.replicationFactor) !== topic.replicationFactor) {
      options.onNote(
        `${topic.name} exists, and keeps its replication factor of ${topic.replicationFactor}`,
        {
          name: topic.name,
          ofSeveral: (names) => `${names} exist, and keep their replication factors`,
        },
      )
    }
    return topic
  }

  /** Whether this is the very topic that the source is a copy of, with the same topic id. */
  get isOriginal(): boolean {
    const { topicId } = this.#source
    return topicId !== undefined && topicId === this.topicId
  }

  get isCompacted(): boolean {
    return hasPolicy(this.configs.effective, 'compact')
  }

  get hasOneReplicaByDefault(): boolean {
    const { replicationFactor: given } = this.#options
    return (
      !this.existed && given === undefined && this.replicationFactor === 1 && this.#brokerCount > 1
    )
  }

  /**
   * Returns the error for a partition whose records differ from the source's from `offset` on.
   * @param transactionAt the offset of the source's batch at that place, if the batch is
   * transactional
   */
  otherRecordsError(
    partition: number,
    offset: bigint,
    transactionAt?: bigint,
  ): InvalidArgumentError {
    const fact = `${this.name}-${partition} has other records in the cluster than in the source, from offset ${offset} on`
    if (transactionAt === undefined) return this.unfitError(fact)
    const sent = this.earlierJournalEntry?.partitions.find((each) => each.partition === partition)
    // The restore journal proves the cause if the earlier restore has read past the transaction,
    // and has written past this offset.
    const hasPassed =
      sent !== undefined &&
      offset < BigInt(sent.endOffset) &&
      transactionAt < BigInt(sent.sourceEndOffset)
    return this.unfitError(
      `${fact}: an earlier restore ${hasPassed ? 'has' : 'may have'} sent the records behind the transaction at offset ${transactionAt} of the source, which had not ended then, and its records cannot be put before them`,
    )
  }

  /** The error for a topic that cannot take the records of the source. */
  unfitError(reason: string, remedy = ''): InvalidArgumentError {
    const { name } = this.#source
    const ofIds =
      name === SCHEMAS_TOPIC
        ? "; either way, the cluster's registry may have other schemas under the ids of the restored records"
        : ''
    return new InvalidArgumentError(`nothing was changed, because ${reason}`, {
      hint: `${remedy}restore it beside that topic with --rename ${name}=${this.name}-restored, or leave it out with --exclude-topic ${name}${ofIds}`,
    })
  }

  /**
   * Returns the error for a config that would reject or change the records, and that the restore
   * cannot lift while it sends them.
   * @param config the name of the config
   * @param effect the config's value and what it does, as words that "of TOPIC" can follow, such as
   * "cleanup.policy=compact rejects the records without a key"
   * @param reason why the cluster does not have the value that the restore asked for, if that is
   * known
   */
  obstructingConfigError(
    config: string,
    effect: string,
    reason: string | undefined,
  ): BrokerRefusedError {
    const { name } = this.#source
    const message = `no record was sent, because ${effect} of ${this.name}`
    const remedy = this.existed
      ? `restore it as a new topic with another ${config}, using --rename and --config`
      : `have the cluster allow another ${config} for the topic`
    return new BrokerRefusedError(reason === undefined ? message : `${message}, and ${reason}`, {
      hint: `${remedy}, or leave it out with --exclude-topic ${name}`,
    })
  }

  /**
   * Returns the error for a retention limit that cannot be turned off, and that would delete the
   * oldest records at once.
   */
  retentionLimitError(name: string, limit: string, reason: string | undefined): BrokerRefusedError {
    const message = `no record was sent, because ${name}=${limit} would delete the oldest records of ${this.name} at once`
    return new BrokerRefusedError(reason === undefined ? message : `${message}, and ${reason}`, {
      hint: `give --config the highest ${name} that the cluster allows, or leave the topic out with --exclude-topic ${this.#source.name}; --config ${name}=${limit} restores them anyway`,
    })
  }

  /**
   * Returns configs in which the named ones have the brokers' defaults, as far as the cluster
   * reveals them.
   */
  async defaultsOf(names: readonly string[]): Promise<ConfigProperties> {
    const { own, effective } = this.configs
    if (names.every((name) => own[name] === undefined)) return effective
    // A topic's own config hides the default, so the cluster is asked what a new topic would get.
    if (!this.#defaults.has(ANY_TOPIC)) {
      const topic = { name: `${this.name}-restored`, partitions: 1, configs: {} }
      const answer = createTopic(this.cluster, topic, VALIDATE_ONLY).catch((error: unknown) => {
        if (error instanceof BrokerRefusedError) return undefined
        throw error
      })
      this.#defaults.set(ANY_TOPIC, answer)
    }
    return (await this.#defaults.get(ANY_TOPIC))?.effective ?? {}
  }

  /**
   * Returns as many of the changes from `from` to `to` as the cluster accepts, and changes nothing.
   */
  findAcceptedConfigs(from: ConfigProperties, to: ConfigProperties): Promise<AcceptedConfigs> {
    return acceptedConfigs(from, to, (configs) => this.#objectionTo(configs))
  }

  /** Throws BrokerRefusedError unless the topic can have these configs. */
  async validate(configs: ConfigProperties): Promise<void> {
    const error = await this.#objectionTo(configs)
    if (error === undefined) return
    const hint = `give --config and --replication-factor values that the cluster allows, or leave the topic out with --exclude-topic ${this.#source.name}`
    throw reworded(error, error.message, hint)
  }

  /** Creates the topic with these own configs. */
  async create(configs: ConfigProperties): Promise<void> {
    const { cluster, name } = this
    await this.#createOrValidate(configs, this.partitionCount)
    this.topicId = (await cluster.retrying(() => cluster.currentLeadersOf(name))).topicId
    this.#updateConfigs(configs, await configsIfDescribed(cluster, name))
  }

  /** Changes the topic's own configs to `to`, and waits until the leaders have applied them. */
  async alter(to: ConfigProperties): Promise<void> {
    const { cluster, name, configs, isDescribed } = this
    const changes = configChanges(this.requestedConfigs, to)
    if (Object.keys(changes).length === 0) return
    await alterTopicConfigs(cluster, name, changes)
    this.#updateConfigs(
      to,
      isDescribed ? await awaitTopicConfigs(cluster, name, configs, changes) : undefined,
    )
  }

  /**
   * Lists the offset range in the cluster of each of the source's partitions, in their order. It
   * waits for records that are still being replicated.
   */
  ranges(): Promise<TargetLogRange[]> {
    const places = this.#source.partitions.map(({ partition }) => ({ topic: this.name, partition }))
    return this.cluster.retrying(async () => {
      const listed = await listOffsets(this.cluster, places, [LOG_START, LOG_END, HIGH_WATERMARK])
      return places.map(nameOfPartition).map((name) => {
        const offsetsOf =
          listed.get(name) ?? refusal('LEADER_NOT_AVAILABLE', `${name} has no leader`)
        // A partition's result is a function that returns its offsets, or an error.
        if (typeof offsetsOf !== 'function') throw offsetsOf
        const logEndOffset = offsetsOf(HIGH_WATERMARK).offset
        if (logEndOffset >= offsetsOf(LOG_END).offset)
          return { logStartOffset: offsetsOf(LOG_START).offset, logEndOffset }
        throw refusal('NOT_ENOUGH_REPLICAS', `the last records of ${name} are not replicated yet`)
      })
    })
  }

  /**
   * Records the configs after a creation or a change, and discards the validations of the previous
   * state.
   * @param described the cluster's description; if it is undefined, the requested values are
   * assumed
   */
  #updateConfigs(
    requestedConfigs: ConfigProperties,
    described: DescribedTopicConfigs | undefined,
  ): void {
    this.requestedConfigs = requestedConfigs
    this.isDescribed = described !== undefined
    const defaults = withoutConfigs(this.configs.effective, Object.keys(this.configs.own))
    this.configs = described ?? {
      own: requestedConfigs,
      effective: { ...defaults, ...requestedConfigs },
    }
    this.#validations.clear()
  }

  /**
   * Learns the default configs by validating the topic's creation. That also checks the numbers of
   * partitions and replicas, once for all topics that have the same.
   */
  async #findDefaults({ defaults }: TargetCluster): Promise<void> {
    const key = `${this.partitionCount} ${this.replicationFactor}`
    if (!defaults.has(key)) {
      const request = this.#createOrValidate({}, this.partitionCount, VALIDATE_ONLY)
      defaults.set(
        key,
        objectionTo(request).then((error) => (error === undefined ? request : undefined)),
      )
    }
    const created = await defaults.get(key)
    // The cluster objects to the topic without configs, so its partition count is still unchecked,
    // and later validations must use it.
    if (created === undefined) this.#validatedPartitions = this.partitionCount
    else this.#learnDefaults(created, {})
  }

  async #objectionTo(configs: ConfigProperties): Promise<Objection> {
    const key = JSON.stringify(Object.entries(configs).sort())
    if (!this.#validations.has(key))
      this.#validations.set(key, await this.#validateAtCluster(configs))
    return this.#validations.get(key)
  }

  /**
   * Asks the cluster whether the topic can have these own configs, and changes nothing. It
   * validates a change if the topic exists, and otherwise its creation.
   */
  async #validateAtCluster(configs: ConfigProperties): Promise<Objection> {
    const { cluster, name, partitionCount } = this
    if (this.topicId !== undefined)
      return objectionTo(
        alterTopicConfigs(
          cluster,
          name,
          configChanges(this.requestedConfigs, configs),
          VALIDATE_ONLY,
        ),
      )
    const error = await objectionTo(
      this.#createOrValidate(configs, this.#validatedPartitions, VALIDATE_ONLY),
    )
    if (error === undefined || this.#validatedPartitions === partitionCount) return error
    // A policy may demand more partitions.
    return objectionTo(this.#createOrValidate(configs, partitionCount, VALIDATE_ONLY))
  }

  /**
   * Sends CreateTopics, and learns the brokers' defaults from the response. With
   * {@link VALIDATE_ONLY}, the cluster only checks the request, and creates nothing.
   */
  async #createOrValidate(
    configs: ConfigProperties,
    partitions: number,
    options?: typeof VALIDATE_ONLY,
  ): Promise<CreatedTopic> {
    const { cluster, name, replicationFactor } = this
    const created = await createTopic(
      cluster,
      { name, partitions, replicationFactor, configs },
      options,
    )
    if (created === undefined)
      throw refusal('TOPIC_ALREADY_EXISTS', `the topic ${name} was created meanwhile`, {
        hint: 'repeat the command',
      })
    this.#learnDefaults(created, configs)
    return created
  }

  /**
   * Takes the brokers' defaults from a CreateTopics response. The requested configs hide their
   * defaults, and are left out.
   */
  #learnDefaults(
    { replicationFactor, effective }: CreatedTopic,
    requestedConfigs: ConfigProperties,
  ): void {
    this.replicationFactor ??= replicationFactor ?? undefined
    const defaults = {
      ...withoutConfigs(effective, Object.keys(requestedConfigs)),
      ...this.configs.effective,
    }
    this.configs = { effective: defaults, own: {} }
  }
}
