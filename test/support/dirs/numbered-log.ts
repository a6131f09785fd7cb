import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'

/** One batch: its first offset, and a time for each record. A marker has one. */
export interface NumberedBatch {
  readonly at: number
  readonly times: readonly number[]
  readonly transaction?: 'open' | 'COMMIT' | 'ABORT'
  readonly epoch?: number
  /** It takes the place of truncated records, and its values begin with `w` to differ from theirs. */
  readonly isReplacement?: boolean
}

export const FIRST_TIME = 1_700_000_000_000

/** The key of a record is `k` and its offset, and its value `v` and its offset. */
export function numberedBatch(
  { at, times, transaction, epoch = 0, isReplacement = false }: NumberedBatch,
  baseSequence = 0,
): Buffer {
  const producer = { producerId: 7n, producerEpoch: 0 }
  const place = { baseOffset: BigInt(at), partitionLeaderEpoch: epoch }
  if (transaction === 'COMMIT' || transaction === 'ABORT') {
    const timestamp = BigInt(FIRST_TIME + (times[0] ?? 0))
    return buildEndTransactionMarker(
      { type: transaction, coordinatorEpoch: 0 },
      { ...producer, ...place, timestamp },
    )
  }
  const builder = new BatchBuilder({
    ...place,
    ...(transaction && { ...producer, isTransactional: true, baseSequence }),
  })
  for (const [n, time] of times.entries())
    builder.append(BigInt(FIRST_TIME + time), {
      key: Buffer.from(`k${at + n}`),
      value: Buffer.from(`${isReplacement ? 'w' : 'v'}${at + n}`),
    })
  return builder.build() ?? Buffer.alloc(0)
}

/** Writes and closes a small partition whose indexes have by default an entry for every second batch. */
export function writeNumberedLog(
  dir: string,
  segments: readonly (readonly NumberedBatch[])[],
  indexIntervalBytes = 100,
): string {
  const log = Log.open(dir, { config: { 'index.interval.bytes': String(indexIntervalBytes) } })
  let sequence = 0
  for (const [n, batches] of segments.entries()) {
    if (n > 0) log.roll()
    for (const batch of batches) {
      log.appendAsFollower(numberedBatch(batch, sequence))
      if (batch.transaction === 'open') sequence += batch.times.length
    }
  }
  log.close()
  return dir
}

/** The records of some batches, without markers. A transaction without a marker counts as aborted. */
export function recordsOf(batches: readonly NumberedBatch[]) {
  return batches.flatMap(({ at, times, transaction }, index) => {
    if (transaction === 'COMMIT' || transaction === 'ABORT') return []
    const marker = batches
      .slice(index)
      .find((each) => each.transaction === 'COMMIT' || each.transaction === 'ABORT')
    const isCommitted = transaction === undefined || marker?.transaction === 'COMMIT'
    return times.map((time, n) => ({ offset: at + n, time: FIRST_TIME + time, isCommitted }))
  })
}
