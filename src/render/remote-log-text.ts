import type { RemoteLogRecord } from '../kafka/protocol/messages/remote-log-records.ts'

/**
 * A record of `__remote_log_metadata` as Kafka's own tool prints it, which is the text of its Java objects.
 *
 * Kafka: server/log/remote/storage/{RemoteLogSegmentMetadata,RemoteLogSegmentMetadataUpdate,RemotePartitionDeleteMetadata}.java
 */
export function remoteLogText(record: RemoteLogRecord): string {
  const { type, value } = record
  switch (type) {
    case 'RemoteLogSegmentMetadataRecord':
      return objectText('RemoteLogSegmentMetadata', {
        remoteLogSegmentId: segmentId(value.remoteLogSegmentId),
        startOffset: value.startOffset,
        endOffset: value.endOffset,
        brokerId: value.brokerId,
        maxTimestampMs: value.maxTimestampMs,
        eventTimestampMs: value.eventTimestampMs,
        segmentLeaderEpochs: epochs(value.segmentLeaderEpochs),
        segmentSizeInBytes: value.segmentSizeInBytes,
        customMetadata: customMetadata(value.customMetadata),
        state: SEGMENT_STATES[value.remoteLogSegmentState],
        txnIdxEmpty: value.txnIndexEmpty,
      })
    case 'RemoteLogSegmentMetadataUpdateRecord':
      return objectText('RemoteLogSegmentMetadataUpdate', {
        remoteLogSegmentId: segmentId(value.remoteLogSegmentId),
        customMetadata: customMetadata(value.customMetadata),
        state: SEGMENT_STATES[value.remoteLogSegmentState],
        eventTimestampMs: value.eventTimestampMs,
        brokerId: value.brokerId,
      })
    case 'RemotePartitionDeleteMetadataRecord':
      return objectText('RemotePartitionDeleteMetadata', {
        topicPartition: topicPartition(value.topicIdPartition),
        state: DELETE_STATES[value.remotePartitionDeleteState],
        eventTimestampMs: value.eventTimestampMs,
        brokerId: value.brokerId,
      })
    case 'RemoteLogSegmentMetadataSnapshotRecord':
      return objectText('RemoteLogSegmentMetadataSnapshot', {
        segmentId: value.segmentId,
        startOffset: value.startOffset,
        endOffset: value.endOffset,
        maxTimestampMs: value.maxTimestampMs,
        segmentLeaderEpochs: epochs(value.segmentLeaderEpochs),
        segmentSizeInBytes: value.segmentSizeInBytes,
        customMetadata: customMetadata(value.customMetadata),
        state: SEGMENT_STATES[value.remoteLogSegmentState],
        txnIdxEmpty: value.txnIndexEmpty,
      })
  }
}

/** Kafka: RemoteLogSegmentState.java */
const SEGMENT_STATES: readonly string[] = [
  'COPY_SEGMENT_STARTED',
  'COPY_SEGMENT_FINISHED',
  'DELETE_SEGMENT_STARTED',
  'DELETE_SEGMENT_FINISHED',
]

/** Kafka: RemotePartitionDeleteState.java */
const DELETE_STATES: readonly string[] = [
  'DELETE_PARTITION_MARKED',
  'DELETE_PARTITION_STARTED',
  'DELETE_PARTITION_FINISHED',
]

function objectText(name: string, fields: Readonly<Record<string, unknown>>): string {
  const list = Object.entries(fields).map(([field, value]) => `${field}=${String(value)}`)
  return `${name}{${list.join(', ')}}`
}

interface TopicIdPartition {
  readonly name: string
  readonly id: string
  readonly partition: number
}

function topicPartition({ name, id, partition }: TopicIdPartition): string {
  return `${id}:${name}-${partition}`
}

function segmentId({
  topicIdPartition,
  id,
}: {
  readonly topicIdPartition: TopicIdPartition
  readonly id: string
}): string {
  return objectText('RemoteLogSegmentId', {
    topicIdPartition: topicPartition(topicIdPartition),
    id,
  })
}

/** Formats leader epochs and their offsets as Java prints a sorted map. */
function epochs(
  entries: readonly { readonly leaderEpoch: number; readonly offset: bigint }[],
): string {
  const sorted = [...entries].sort((a, b) => a.leaderEpoch - b.leaderEpoch)
  return `{${sorted.map(({ leaderEpoch, offset }) => `${leaderEpoch}=${offset}`).join(', ')}}`
}

function customMetadata(bytes: Buffer | null): string {
  return bytes === null ? 'Optional.empty' : `Optional[CustomMetadata{${bytes.length} bytes}]`
}
