import type { ErrorName } from '../../base/error-codes.ts'
import { type Log, parsePartitionDir } from '../../storage/index.ts'
import type { BrokerServices } from '../services.ts'
import type { Metric, Sample } from './text.ts'
import type { TopicTraffic } from './traffic.ts'

/** The counters that come from a broker's listeners, and not from its services. */
export interface BrokerCounts {
  readonly connections: number
  /** The number of requests since the start, by API name. */
  readonly requests: ReadonlyMap<string, number>
}

/**
 * Yields the broker's metrics. They have the names that Prometheus' JMX exporter gives Kafka's
 * metrics, and those of kafka_exporter for groups, so that existing dashboards keep working.
 * @param groupIds all groups, or the error that listing them returned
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
  // The group metrics are left out while the coordinator is loading, because the groups are not
  // known yet.
  if (typeof groupIds !== 'string') yield* groupMetrics(services, groupIds)
}

function* logSamples(
  { logs }: BrokerServices['logs'],
  value: (log: Log) => number | bigint,
): Generator<Sample, void, void> {
  // Iterate over a copy, because a topic that is deleted and recreated during the scrape would
  // otherwise appear twice.
  for (const [name, { log }] of [...logs]) {
    const labels = parsePartitionDir(name)
    if (labels !== undefined && log.isOpen) yield { labels: { ...labels }, value: value(log) }
  }
}

/** Yields the number of the listed groups, their committed offsets and their lag. */
export function* groupMetrics(
  services: Pick<BrokerServices, 'groups' | 'logs'>,
  groupIds: readonly string[],
): Generator<Metric, void, void> {
  yield {
    name: 'kafka_coordinator_group_groupmetadatamanager_numgroups',
    help: 'Consumer groups.',
    type: 'gauge',
    samples: [{ value: groupIds.length }],
  }
  yield {
    name: 'kafka_consumergroup_current_offset',
    help: 'Committed offset of a group.',
    type: 'gauge',
    samples: offsetSamples(services, groupIds, (offset) => offset),
  }
  yield {
    name: 'kafka_consumergroup_lag',
    help: 'Offsets between the committed one and the high watermark, or those that a share group has not finished.',
    type: 'gauge',
    samples: lagSamples(services, groupIds),
  }
}

function* lagSamples(
  services: Pick<BrokerServices, 'groups' | 'logs'>,
  groupIds: readonly string[],
): Generator<Sample | undefined, void, void> {
  yield* offsetSamples(services, groupIds, (offset, end) =>
    end === undefined ? undefined : end - offset,
  )
  for (const consumergroup of groupIds) {
    yield
    for (const { lag, ...partition } of services.groups.shareOffsets?.lags(consumergroup) ?? [])
      yield lag === undefined ? undefined : { labels: { consumergroup, ...partition }, value: lag }
  }
}

/**
 * Yields a sample for each committed offset of the listed groups.
 * @param valueOf computes the sample from the offset and the high watermark, which is undefined if
 * the partition is on another broker; it returns undefined for no sample
 */
function* offsetSamples(
  { groups, logs }: Pick<BrokerServices, 'groups' | 'logs'>,
  groupIds: readonly string[],
  valueOf: (offset: bigint, end: bigint | undefined) => bigint | undefined,
): Generator<Sample | undefined, void, void> {
  for (const groupId of groupIds) {
    yield* groups.settleOffsets(groupId)
    yield
    for (const { topic, partition, offset } of groups.eachOffset(groupId)) {
      const value = valueOf(offset, logs.logs.get(`${topic}-${partition}`)?.log.highWatermark)
      const labels = { consumergroup: groupId, topic, partition }
      yield value === undefined ? undefined : { labels, value }
    }
  }
}
