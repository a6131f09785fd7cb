import type { Steps } from '../../base/concurrency/steps.ts'
import type {
  MetadataChange,
  MetadataImage,
  MetadataStore,
} from '../../kafka/internal-topics/metadata/image.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataRecord } from '../../kafka/protocol/messages/metadata-records.ts'
import { recordsOfChange } from '../metadata/change-records.ts'
import type { ClusterControl } from './cluster-control.ts'
import type { ControllerLog } from './controller-log.ts'
import type { ReplicationControl } from './replication-control.ts'
import type { TopicControl } from './topic-control.ts'

/** The parts of a controller. */
export interface Controls {
  readonly log: ControllerLog
  readonly cluster: ClusterControl
  readonly replication: ReplicationControl
  readonly topics: TopicControl
}

/**
 * Adapts the test controller's log to `MetadataStore`, so that the admin handlers of a single node
 * can write configs, quotas, users, ACLs and features to it.
 */
export class ControllerMetadataStore implements MetadataStore {
  readonly #controls: Controls
  readonly #nodeId: number

  /** @param nodeId the node whose own configs the image shows, and the only one whose configs can be altered */
  constructor(controls: Controls, nodeId: number) {
    this.#controls = controls
    this.#nodeId = nodeId
  }

  get image(): MetadataImage {
    return this.#controls.log.image(this.#nodeId)
  }

  get lastOffset(): bigint {
    return this.#controls.log.endOffset - 1n
  }

  get leaderEpoch(): number {
    return this.#controls.log.epoch
  }

  apply(changes: readonly MetadataChange[]): MetadataImage {
    const { log, cluster, replication } = this.#controls
    log.write(
      changes.flatMap((change) =>
        change.kind === 'unregister-broker'
          ? cluster.unregistration(change)
          : [...this.#recordsOf(change), ...this.#elrResets(change)],
      ),
    )
    // A changed config may have enabled unclean elections, so partitions without a leader are tried
    // again.
    log.write(replication.electMissingLeaders())
    return this.image
  }

  #recordsOf(change: MetadataChange): MetadataRecord[] {
    const { image } = this
    const level = metadataLevel(image.features)
    // The broker's identity is a placeholder. Only the records of partitions and producer ids name
    // a broker, and those do not come through here.
    return recordsOfChange(change, image, { nodeId: -1, directoryId: '', brokerEpoch: -1n, level })
  }

  /**
   * Returns the record that clears the eligible leader replicas (ELR) when `min.insync.replicas`
   * changes. Such replicas are known to have all acknowledged records only under the value with
   * which they left the ISR.
   */
  #elrResets(change: MetadataChange): MetadataRecord[] {
    if (change.kind !== 'configure' || !change.values.has('min.insync.replicas')) return []
    const { type, name } = change.resource
    if (!this.#controls.replication.hasElr || (type !== 'topic' && name !== '')) return []
    return [{ type: 'ClearElrRecord', value: { topicName: name } }]
  }

  *change(decide: () => readonly MetadataChange[]): Steps<boolean> {
    yield
    const changes = decide()
    this.apply(changes)
    return changes.length > 0
  }

  close(): void {
    // The controller closes its log itself.
  }
}
