import type { Metric, Sample } from '../metrics/text.ts'
import type { LogManager } from '../../storage/index.ts'
import type { LeaderPartition } from './leader-partition.ts'
import type { Roles } from './roles.ts'

/**
 * The metrics of replication, under the names that Prometheus' JMX exporter gives to Kafka's.
 *
 * Kafka: core/server/ReplicaManager.scala, core/cluster/Partition.scala, core/server/AbstractFetcherThread.scala
 */
export function* replicationMetrics(
  { led, followed, isrChanges }: Pick<Roles, 'followed' | 'isrChanges' | 'led'>,
  { offline }: Pick<LogManager, 'offline'>,
): Generator<Metric, void, void> {
  const all = [...led.values()]
  const count = (is: (partition: LeaderPartition) => boolean): number => all.filter(is).length
  const gauges = [
    ['leadercount', 'Partitions that this broker leads.', all.length],
    [
      'underreplicatedpartitions',
      'Led partitions of which a replica is not in sync.',
      count(isUnderReplicated),
    ],
    [
      'underminisrpartitioncount',
      'Led partitions with fewer in-sync replicas than min.insync.replicas.',
      count(({ hasMinIsr }) => !hasMinIsr),
    ],
    [
      'atminisrpartitioncount',
      'Led partitions with just as many in-sync replicas as min.insync.replicas.',
      count(({ state, effectiveMinIsr }) => state.isr.length === effectiveMinIsr),
    ],
    [
      'reassigningpartitions',
      'Led partitions that move to other brokers.',
      count(({ state }) => state.addingReplicas.length + state.removingReplicas.length > 0),
    ],
    ['offlinereplicacount', 'Replicas whose log could not be opened.', offline.size],
  ] as const
  for (const [name, help, value] of gauges) {
    yield { name: `kafka_server_replicamanager_${name}`, help, type: 'gauge', samples: [{ value }] }
  }
  const counters = [
    ['isrshrinks', 'Times that replicas have left the in-sync replicas.', isrChanges.shrink],
    ['isrexpands', 'Times that a replica has joined the in-sync replicas.', isrChanges.expand],
  ] as const
  for (const [name, help, value] of counters) {
    yield {
      name: `kafka_server_replicamanager_${name}_total`,
      help,
      type: 'counter',
      samples: [{ value }],
    }
  }
  const lags = Array.from(followed, ({ topic, partition, highWatermark, log }): Sample => {
    const lag = (highWatermark ?? 0n) - log.logEndOffset
    return { labels: { topic, partition }, value: lag > 0n ? lag : 0n }
  })
  yield {
    name: 'kafka_server_fetcherlagmetrics_consumerlag',
    help: 'Offsets between a followed replica and the high watermark of its leader.',
    type: 'gauge',
    samples: lags,
  }
  yield {
    name: 'kafka_server_replicafetchermanager_maxlag',
    help: 'The largest of these.',
    type: 'gauge',
    samples: [
      {
        value: lags.reduce(
          (most, { value }) => (value > most ? value : most),
          0n as bigint | number,
        ),
      },
    ],
  }
}

function isUnderReplicated({ state: { isr, replicas } }: LeaderPartition): boolean {
  return isr.length < replicas.length
}
