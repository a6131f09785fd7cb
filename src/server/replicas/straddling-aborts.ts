import { join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import {
  type AbortedTransaction,
  type Log,
  readSnapshotFile,
  snapshotFileName,
} from '../../storage/index.ts'

const BATCHES_PER_STEP = 200

const abortsByLog = new WeakMap<Log, readonly AbortedTransaction[]>()

/**
 * Returns the transactions that begin in the remote segments of a tiered log and are aborted in its
 * local ones. A follower of Kafka 4.1.0 that has built its log from the bucket does not know where
 * they begin, so its transaction indexes leave them out or have them begin too late. They are found
 * from the bucket's producer snapshot and the local markers, and cached for each log.
 */
export function* straddlingAborts(
  log: Log,
  localLogStartOffset: bigint,
): Steps<readonly AbortedTransaction[]> {
  let aborted = abortsByLog.get(log)
  if (aborted === undefined) abortsByLog.set(log, (aborted = yield* find(log, localLogStartOffset)))
  return aborted
}

function* find(log: Log, startOffset: bigint): Steps<AbortedTransaction[]> {
  const snapshot = join(log.dir, snapshotFileName(startOffset))
  const producers = log.fs.exists(snapshot) ? readSnapshotFile(log.fs, snapshot) : []
  const open = new Map(
    producers.flatMap(({ producerId, currentTxnFirstOffset: first }) =>
      first < 0n ? [] : [[producerId, first]],
    ),
  )
  const aborted: AbortedTransaction[] = []
  let count = 0
  for (const batch of open.size === 0 ? [] : log.uncheckedBatches({ startOffset })) {
    const { producerId } = batch
    const firstOffset = batch.isControl ? open.get(producerId) : undefined
    if (firstOffset !== undefined) {
      const [marker] = batch.records()
      if (marker && readControlRecordType(marker.key, batch.place) === 'ABORT')
        aborted.push({ producerId, firstOffset })
      open.delete(producerId)
    }
    if (open.size === 0) break
    if (++count % BATCHES_PER_STEP === 0) yield
  }
  return aborted
}
