import { InvalidArgumentError } from '../../base/errors.ts'
import type { Broker } from '../broker.ts'
import type { BrokerStatus, PartitionStatus, TestCluster } from './test-cluster.ts'

/** The members of a test cluster that need no controller. */
export type TestClusterView = Pick<
  TestCluster,
  'bootstrapServers' | 'broker' | 'brokers' | 'partition' | 'partitions' | 'settled'
>

/** Shows a single broker as a cluster of one, so that the control endpoint describes both alike. */
export class SingleBrokerView implements TestClusterView {
  readonly #broker: Broker
  readonly #id: number

  constructor(broker: Broker) {
    this.#broker = broker
    this.#id = broker.services.metadata.image.nodeId
  }

  get bootstrapServers(): string[] {
    return this.#broker.bootstrapServers
  }

  get brokers(): BrokerStatus[] {
    const address = this.bootstrapServers.join()
    return [{ id: this.#id, address, dir: this.#broker.logs.root, state: 'running' }]
  }

  get partitions(): PartitionStatus[] {
    return [...this.#broker.services.metadata.image.topics.values()].flatMap(
      ({ name, partitions }) => partitions.map((_, index) => this.partition(name, index)),
    )
  }

  partition(topic: string, partition = 0): PartitionStatus {
    const { metadata, nodes } = this.#broker.services
    const image = metadata.image.topics.get(topic)?.partitions[partition]
    if (image === undefined)
      throw new InvalidArgumentError(`there is no partition ${topic}-${partition}`)
    const { leaderId: leader, isrNodes } = nodes.partitionRow(topic, partition, image)
    const { leaderEpoch } = image
    return { topic, partition, leader, leaderEpoch, isr: [...isrNodes], replicas: [this.#id] }
  }

  broker(id: number): Broker {
    if (id === this.#id) return this.#broker
    throw new InvalidArgumentError(`there is no broker ${id}`, {
      hint: `the only broker has the id ${this.#id}`,
    })
  }

  /** The only replica of a partition is always in sync. */
  settled(): Promise<void> {
    return Promise.resolve()
  }
}
