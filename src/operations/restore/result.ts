import type { PreviousRetention } from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { MirrorState } from '../../kafka/internal-topics/placement/mirror-state.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** A part of the source that cannot be read. */
export interface RestoreDamage {
  /** The name of the partition in the source. */
  readonly partition: string
  /** The first and last affected offsets, both included. Each is null if it is not known. */
  readonly firstOffset: bigint | null
  readonly lastOffset: bigint | null
  readonly message: string
}

export interface RestoredPartition {
  readonly partition: number
  /** The number of committed records that the source has. */
  readonly records: number
  /** The number of those records that the cluster had before this run. */
  readonly recordsBefore: number
  /** The offset of the first record in the cluster. The others follow it without a gap. */
  readonly baseOffset: bigint
}

export interface RestoredTopic {
  /** The topic's name in the cluster. */
  readonly topic: string
  readonly sourceTopic: string
  readonly existed: boolean
  readonly partitionCount: number
  /** The replication factor; null if the cluster chooses it and does not report it. */
  readonly replicationFactor: number | null
  /** The topic's own configs after the restore. */
  readonly config: ConfigProperties
  /**
   * Whether the source's configs are known. If not, the brokers' default retention may delete
   * records that the topic used to keep.
   */
  readonly hasSourceConfigs: boolean
  /** The configs that turn retention on again, as far as they are known. Null stands for the brokers' default. */
  readonly retention: PreviousRetention
  /** How many restored records that retention would now delete at most; null if a default of the brokers is unknown. */
  readonly expiringRecords: number | null
  /** The partitions that the source has. */
  readonly partitions: readonly RestoredPartition[]
}

export interface RestoredOffset {
  readonly groupId: string
  /** The topic's name in the cluster. */
  readonly topic: string
  readonly partition: number
  readonly sourceOffset: bigint
  /** The offset of the same record in the cluster. */
  readonly offset: bigint
  readonly metadata: string
  /** The offset that the group had committed in the cluster; null if it had none. */
  readonly offsetBefore: bigint | null
  /**
   * The result for this offset. `kept` means that the group was already at or beyond it. After
   * `has-members` and `failed`, it is not committed.
   */
  readonly outcome: 'committed' | 'kept' | 'has-members' | 'failed'
}

export interface RestoredSchemas {
  /** The number of versions that the source has, including the softly deleted ones. */
  readonly versions: number
  /** The number of those versions that the registry had before this run. */
  readonly versionsBefore: number
  /** The number of versions that this run deletes softly, because the source has them as deleted. */
  readonly deletions: number
  /** The number of subjects and contexts whose config this run sets. */
  readonly configs: number
}

/** What a restore into a cluster has done, or would do. */
export interface ClusterRestore {
  /** Whether the restore was carried out; false for a plan. */
  readonly executed: boolean
  /** Whether the records were read back, and equal those of the source. */
  readonly compared: boolean
  readonly topics: readonly RestoredTopic[]
  readonly offsets: readonly RestoredOffset[]
  /** What goes into the schema registry; absent without `--schema-registry`. */
  readonly schemas?: RestoredSchemas
  readonly damage: readonly RestoreDamage[]
  /** The chosen topics that the source's metadata log has, and of which the source has no partition. */
  readonly absentTopics: readonly string[]
  /** The mirror's record of what it lacks of these topics; null if the source is not a mirror. */
  readonly mirror: MirrorState | null
}
