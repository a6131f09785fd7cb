/**
 * Compares two nodes' copies of the KRaft metadata log, to find out whether they have the same
 * history. They do not if, for example, a controller was formatted again and has formed a new
 * quorum.
 */
import { highest } from '../../../base/collections/highest.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { readAnyMetadataRecord } from '../../../kafka/protocol/metadata-record.ts'
import type { MetadataCopy } from './metadata-copy.ts'

/**
 * Returns the first offset at which two copies have different batches, or undefined if they agree
 * wherever both have one. Raft logs are identical up to any batch that they share, so a binary
 * search is enough.
 */
export function findDivergence(a: MetadataCopy, b: MetadataCopy): bigint | undefined {
  const differs = (offset: bigint): boolean => {
    const [one, other] = [a.findBatch(offset), b.findBatch(offset)]
    return one !== undefined && other !== undefined && one.crc !== other.crc
  }
  let low = highest(a.logStartOffset, b.logStartOffset)
  let high = (a.logEndOffset < b.logEndOffset ? a : b).logEndOffset - 1n
  if (high < low) return undefined
  if (differs(low)) return low
  if (!differs(high)) return undefined
  while (high - low > 1n) {
    const middle = (low + high) / 2n
    if (differs(middle)) high = middle
    else low = middle
  }
  return high
}

/**
 * Returns a sentence on why a single quorum cannot have written both copies, or undefined if it
 * can. A copy of the same quorum may lag, and may end in records that were never committed.
 * Snapshots and partition directories result only from committed records.
 *
 * @param newer the copy with the higher last epoch and end offset
 * @param isOnDisk returns whether any partition directory has a given topic id
 */
export function findConflict(
  newer: MetadataCopy,
  older: MetadataCopy,
  isOnDisk: (topicId: string) => boolean,
): string | undefined {
  const committed = older.snapshots.at(-1)?.offset ?? 0n
  const offset = findDivergence(newer, older)
  if (offset !== undefined) {
    const differ = `their records differ from offset ${offset} on`
    const epoch = older.findBatch(offset)?.epoch
    // An epoch has one leader, so one quorum never writes different batches at the same offset and
    // epoch.
    if (epoch === newer.findBatch(offset)?.epoch) return `${differ}, in the same epoch ${epoch}`
    const created = ifIntact(() => [...topicsCreated(older, offset)]) ?? []
    // No topic is created before the first records of a log are committed.
    const wasCommitted = committed > offset || created.some((id) => offset === 0n || isOnDisk(id))
    return wasCommitted ? `${differ}, although the older ones were committed` : undefined
  }
  // An elected leader has all committed records, so its log cannot end before another node's
  // snapshot.
  if (newer.endOffset < committed && newer.contents.log !== undefined)
    return `the one with the higher epoch ends at offset ${newer.endOffset}, before the other's snapshot at ${committed}`
  if (older.logEndOffset > newer.logStartOffset) return undefined
  // Retention has left the two copies no offset in common, so only their timestamps can be
  // compared.
  const [first, later] = [older.findBatch(0n), newer.findBatch(newer.logStartOffset)]
  return first !== undefined && later !== undefined && first.timestamp > later.timestamp
    ? `one began at offset 0 after the other had reached offset ${newer.logStartOffset}`
    : undefined
}

/** Yields the ids of the topics that a copy's records create from an offset on. */
export function* topicsCreated(copy: MetadataCopy, offset: bigint): Generator<string, void, void> {
  for (const batch of copy.batchesFrom(offset)) {
    for (const { value } of batch.isControl ? [] : batch.records()) {
      const record = value === null ? undefined : readAnyMetadataRecord(value).record
      if (record?.type === 'TopicRecord') yield record.value.topicId
    }
  }
}
