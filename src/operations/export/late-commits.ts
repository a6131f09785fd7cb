/**
 * Protects `export --resume` from missing a transaction that was committed late. An export of a
 * stopped log skips the records of open transactions and continues after them. A broker that is
 * started on the log may still commit them, and they then lie before the offset at which the export
 * resumes.
 */
import { highest, lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { onListing } from '../../sources/locate/partition/live-partition.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { consume } from '../../read/consume.ts'
import { ListingReader } from '../../read/partition/listing-reader.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import {
  type ResumedPartition,
  type ComparisonOptions,
  type EarlierRows,
  restartHint,
} from './same-log.ts'
import { REPORTED_ELSEWHERE } from '../../sources/omission.ts'

/**
 * Throws InvalidArgumentError if the export lacks committed records before its last row, because
 * they can no longer be added in order.
 */
export async function requireNoLateCommit(
  partitions: readonly ResumedPartition[],
  rows: EarlierRows,
  options: ComparisonOptions,
): Promise<void> {
  // Only the default isolation continues past an open transaction.
  if (options.selection.isolation !== 'default') return
  const wanted = new Map<ResumedPartition, bigint[]>()
  for (const each of partitions) wanted.set(each, await offsetsToFind(each, options))
  // One scan of the file looks for one offset of each partition, so several rounds may be needed.
  for (let index = 0; ; index++) {
    const round = [...wanted].flatMap(([{ source, label }, { [index]: offset }]) =>
      offset === undefined ? [] : [{ source, label, offset }],
    )
    if (round.length === 0) return
    // A Parquet directory records the transactions that it has, and those were excluded already. So
    // it lacks all of these offsets.
    const found = options.isDirectory
      ? undefined
      : await rows.find(new Map(round.map(({ label, offset }) => [label, { offset }])))
    const lacking = round.find(({ label }) => found?.has(label) !== true)
    if (lacking === undefined) continue
    throw new InvalidArgumentError(
      `${options.path} lacks offset ${lacking.offset} of ${lacking.source.name}, whose transaction was committed after later records were exported; nothing was added`,
      { hint: restartHint(options) },
    )
  }
}

/**
 * Returns the producers whose committed transactions span an exported offset, for the resume point.
 * Returns undefined if the read cannot have skipped an open transaction.
 */
export function findCommittedProducerIds(
  { partitionDir }: PartitionSource,
  offset: bigint,
  { selection }: ComparisonOptions,
): bigint[] | undefined {
  if (partitionDir === undefined || selection.isolation !== 'default') return undefined
  return committedAcross(partitionDir, offset).transactions.map(({ producerId }) => producerId)
}

function committedAcross(
  partitionDir: PartitionPath,
  offset: bigint,
): {
  readonly transactions: ReturnType<ListingReader['committedAcross']>
  readonly logStartOffset: bigint
} {
  return onListing(partitionDir, (listed) => {
    const reader = new ListingReader(listed, { logStartOffset: storedStartOf(listed) })
    return { transactions: reader.committedAcross(offset), logStartOffset: reader.logStartOffset }
  })
}

/**
 * Returns the offsets that the export must contain: for each transaction that was committed after
 * the last row and is not known to be exported, its last selected offset before that row.
 */
async function offsetsToFind(
  { source, last }: ResumedPartition,
  options: ComparisonOptions,
): Promise<bigint[]> {
  // A read of a cluster never skips an open transaction.
  if (source.partitionDir === undefined) return []
  const { committedProducerIds: exportedProducerIds } = last
  // Without that list in its resume point, it is unknown which transactions a directory has.
  if (options.isDirectory && exportedProducerIds === undefined) return []
  const { transactions, logStartOffset } = committedAcross(source.partitionDir, last.offset)
  const uncheckedTransactions = transactions.filter(
    ({ producerId }) => exportedProducerIds?.includes(producerId) !== true,
  )
  if (uncheckedTransactions.length === 0) return []
  const { selection, signal, yieldToEventLoop } = options
  const firstOffsets = new Map(uncheckedTransactions.map((it) => [it.producerId, it.firstOffset]))
  const requestedOffset = typeof selection.startAt === 'bigint' ? selection.startAt : undefined
  const first = lowest(last.offset, ...firstOffsets.values())
  const startAt = highest(first, logStartOffset, source.segment, requestedOffset)
  if (startAt >= last.offset) return []
  const endOffset = last.offset + 1n
  const pass = await source.open({ ...selection, isolation: undefined, startAt, endOffset })
  const offsets = new Map<bigint, bigint>()
  await consume(pass, source, {
    signal,
    yieldToEventLoop,
    // Damage among the records that are exported already is no reason to stop.
    skipDamaged: true,
    ...REPORTED_ELSEWHERE,
    take: ({ batch: { producerId, baseOffset }, records }) => {
      // The batch belongs to another producer, or to an earlier transaction of this one.
      if (baseOffset < (firstOffsets.get(producerId) ?? endOffset)) return true
      for (const { offset } of records()) offsets.set(producerId, offset)
      return true
    },
  }).finally(() => pass.close())
  return [...offsets.values()].filter((offset) => offset < last.offset)
}
