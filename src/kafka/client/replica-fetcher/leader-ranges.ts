import { byPartitionName } from '../by-partition-name.ts'
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import type { ListOffsetsPartition } from '../../protocol/messages/list-offsets-request.ts'
import type { ListOffsetsPartitionResponse } from '../../protocol/messages/list-offsets-response.ts'
import type { Brokers } from '../cluster.ts'
import { LIST_OFFSETS } from '../exchanges.ts'
import { refusal } from '../refusal.ts'
import { EARLIEST, LATEST } from '../list-offsets.ts'
import type { LeaderRange, PartitionCopy } from './partition-copy.ts'

type RequestedPartition = Pick<PartitionCopy, 'name' | 'topic' | 'partition' | 'leaderEpoch'>

/**
 * Returns the leader's offset range for one of the requested partitions.
 * @throws BrokerRefusedError if the leader has returned none for this partition
 */
export type RangeOf = (copy: RequestedPartition) => LeaderRange

/**
 * Asks a leader where the logs of some partitions begin and end, with two ListOffsets requests for
 * all of them.
 * @param replicaId the id of the broker that asks, or -1 for a consumer. A new leader gives
 * consumers no end offset until its followers have caught up.
 */
export async function leaderRanges(
  cluster: Brokers,
  leader: number,
  copies: readonly RequestedPartition[],
  replicaId = -1,
): Promise<RangeOf> {
  const list = async (timestamp: bigint): Promise<(copy: RequestedPartition) => bigint> => {
    const found =
      copies.length === 0
        ? undefined
        : await listOffsets(cluster, leader, copies, { timestamp, replicaId })
    return ({ name }) => {
      const { errorCode = ERROR_CODES.NONE, offset = -1n } = found?.get(name) ?? {}
      if (errorCode === ERROR_CODES.NONE && offset >= 0n) return offset
      const error = errorCode === ERROR_CODES.NONE ? 'OFFSET_NOT_AVAILABLE' : errorName(errorCode)
      throw refusal(error, `the leader returns no offset of ${name}`)
    }
  }
  const startOf = await list(EARLIEST)
  const endOf = await list(LATEST)
  return (copy) => ({ logStartOffset: startOf(copy), endOffset: endOf(copy) })
}

/** Sends one ListOffsets request, and returns the responses keyed by names such as `orders-0`. */
async function listOffsets(
  cluster: Brokers,
  leader: number,
  copies: readonly RequestedPartition[],
  { timestamp, replicaId }: { readonly timestamp: bigint; readonly replicaId: number },
): Promise<ReadonlyMap<string, ListOffsetsPartitionResponse>> {
  const byTopic = new Map<string, ListOffsetsPartition[]>()
  for (const { topic, partition, leaderEpoch } of copies) {
    const partitions = byTopic.get(topic) ?? []
    partitions.push({ partitionIndex: partition, currentLeaderEpoch: leaderEpoch, timestamp })
    byTopic.set(topic, partitions)
  }
  const { topics } = await cluster.send(leader, LIST_OFFSETS, {
    replicaId,
    isolationLevel: 0,
    timeoutMs: 0,
    topics: Array.from(byTopic, ([name, partitions]) => ({ name, partitions })),
  })
  return byPartitionName(topics)
}
