import type { ErrorName } from '../../base/error-codes.ts'
import { type Log, parsePartitionFolder } from '../../storage/index.ts'
import type { BrokerServices } from '../services.ts'
import type { Metric, Sample } from './text.ts'
import type { TopicTraffic } from './traffic.ts'

/** What a broker counts besides its services. */
export interface BrokerCounts {
  readonly connections: number
  /** Requests by api since the start. */
  readonly requests: ReadonlyMap<string, number>
}

/**
 * The state of a broker as metrics. Names are those that Kafka's metrics get from Prometheus' JMX exporter, and for groups
 * those of kafka_exporter, so that dashboards can stay.
 */
export function* brokerMetrics(
  services: BrokerServices,
  { connections, requests }: BrokerCounts,
  groupIds: ErrorName | readonly string[],
): Generator<Metric, void, void> {
  const { logs, replicas } = services
  yield {
    name: 'kafka_network_requestmetrics_requests_total',
    help: 'Requests by api.',
    type: 'counter',
    samples: Array.from(requests, ([request, value]) => ({ labels: { request }, value })),
  }
  yield {
    name: 'kafka_server_socket_server_metrics_connection_count',
    help: 'Open connections.',
    type: 'gauge',
    samples: [{ value: connections }],
  }
  const traffic = [...replicas.traffic.topics]
  const byTopic = (value: (of: TopicTraffic) => number): Sample[] =>
    traffic.map(([topic, counts]) => ({ labels: { topic }, value: value(counts) }))
  yield {
    name: 'kafka_server_brokertopicmetrics_messagesin_total',
    help: 'Records appended.',
    type: 'counter',
    samples: byTopic(({ messagesIn }) => messagesIn),
  }
  yield {
    name: 'kafka_server_brokertopicmetrics_bytesin_total',
    help: 'Bytes of appended batches.',
    type: 'counter',
    samples: byTopic(({ bytesIn }) => bytesIn),
  }
  yield {
    name: 'kafka_server_brokertopicmetrics_bytesout_total',
    help: 'Bytes of batches sent to consumers.',
    type: 'counter',
    samples: byTopic(({ bytesOut }) => bytesOut),
  }
  yield {
    name: 'kafka_server_replicamanager_partitioncount',
    help: 'Partitions that are served.',
    type: 'gauge',
    samples: [{ value: logs.logs.size }],
  }
  yield {
    name: 'kafka_log_logmanager_offlinelogs',
    help: 'Partitions whose log could not be opened.',
    type: 'gauge',
    samples: [{ value: logs.offline.size }],
  }
  const byLog = (value: (log: Log) => number | bigint): Iterable<Sample> => logSamples(logs, value)
  yield {
    name: 'kafka_log_log_size',
    help: 'Bytes of the log.',
    type: 'gauge',
    samples: byLog((log) => log.sizeInBytes),
  }
  yield {
    name: 'kafka_log_log_numlogsegments',
    help: 'Segments of the log.',
    type: 'gauge',
    samples: byLog((log) => log.segments.length),
  }
  yield {
    name: 'kafka_log_log_logstartoffset',
    help: 'First offset of the log.',
    type: 'gauge',
    samples: byLog((log) => log.logStartOffset),
  }
  yield {
    name: 'kafka_log_log_logendoffset',
    help: 'Offset of the next record.',
    type: 'gauge',
    samples: byLog((log) => log.logEndOffset),
  }
  // While groups are loaded their number is not known.
  if (typeof groupIds !== 'string') yield* groupMetrics(services, groupIds)
}

function* logSamples(
  { logs }: BrokerServices['logs'],
  value: (log: Log) => number | bigint,
): Generator<Sample, void, void> {
  // A copy: a topic that is deleted and made again meanwhile would be there twice.
  for (const [name, { log }] of [...logs]) {
    const labels = parsePartitionFolder(name)
    if (labels !== undefined && log.isOpen) yield { labels: { ...labels }, value: value(log) }
  }
}

/** Those of the listed groups. */
export function* groupMetrics(
  services: Pick<BrokerServices, 'groups' | 'logs'>,
  listed: readonly string[],
): Generator<Metric, void, void> {
  yield {
    name: 'kafka_coordinator_group_groupmetadatamanager_numgroups',
    help: 'Consumer groups.',
    type: 'gauge',
    samples: [{ value: listed.length }],
  }
  yield {
    name: 'kafka_consumergroup_current_offset',
    help: 'Committed offset of a group.',
    type: 'gauge',
    samples: offsetSamples(services, listed, (offset) => offset),
  }
  yield {
    name: 'kafka_consumergroup_lag',
    help: 'Offsets between the committed one and the high watermark.',
    type: 'gauge',
    samples: offsetSamples(services, listed, (offset, end) =>
      end === undefined ? undefined : end - offset,
    ),
  }
}

/** @param valueOf gets the high watermark, if the partition is here, and returns undefined for no sample */
function* offsetSamples(
  { groups, logs }: Pick<BrokerServices, 'groups' | 'logs'>,
  listed: readonly string[],
  valueOf: (offset: bigint, end: bigint | undefined) => bigint | undefined,
): Generator<Sample | undefined, void, void> {
  for (const groupId of listed) {
    yield* groups.settleOffsets(groupId)
    yield
    for (const { topic, partition, offset } of groups.eachOffset(groupId)) {
      const value = valueOf(offset, logs.logs.get(`${topic}-${partition}`)?.log.highWatermark)
      const labels = { consumergroup: groupId, topic, partition }
      yield value === undefined ? undefined : { labels, value }
    }
  }
}
