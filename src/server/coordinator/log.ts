import type { ErrorName } from '../../base/error-codes.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import type { Isolation } from '../../storage/index.ts'
import type { Partition } from '../replicas/partition.ts'
import type { PartitionAppends } from '../replicas/replica-manager.ts'
import type { Clock } from '../scheduling/clock.ts'
import { CoordinatorLogReader, type PartitionReplay } from './log-reader.ts'

export interface CoordinatorLogOptions {
  readonly replicas: PartitionAppends
  readonly image: () => MetadataImage
  readonly clock: Clock
}

/**
 * The internal topic in which a coordinator keeps its state. A subclass for each topic, such as
 * `__consumer_offsets`, encodes and decodes its records.
 */
export class CoordinatorLog {
  protected readonly replicas: PartitionAppends
  protected readonly clock: Clock
  readonly #topic: string
  readonly #image: () => MetadataImage

  constructor(topic: string, options: CoordinatorLogOptions) {
    this.#topic = topic
    this.#image = options.image
    this.replicas = options.replicas
    this.clock = options.clock
  }

  /**
   * The number of partitions, which is 0 until the first FindCoordinator request has created the
   * topic.
   */
  get partitionCount(): number {
    return this.#image().topics.get(this.#topic)?.partitions.length ?? 0
  }

  /** Whether this broker leads the partition and its log is open. */
  serves(partition: number): boolean {
    return typeof this.target(partition) !== 'string'
  }

  /** Returns the partition if this broker serves it, and otherwise the error that says why not. */
  protected target(partition: number): Partition | ErrorName {
    return this.replicas.partition(this.#topic, partition)
  }

  /** Makes a reader that replays a partition from its log start, as far as `isolationOf` allows. */
  protected readerOf(
    partition: number,
    isolationOf: (target: Partition) => Isolation,
    replay: Omit<PartitionReplay, 'batches'>,
  ): CoordinatorLogReader {
    const batches: PartitionReplay['batches'] = (startOffset) => {
      const target = this.target(partition)
      if (typeof target === 'string') return undefined
      const isolation = isolationOf(target)
      return target.log.uncheckedBatches({ startOffset, isolation, needsWholeSegments: true })
    }
    return new CoordinatorLogReader({ ...replay, batches }, () => this.replicas.codecs)
  }
}
