/**
 * Reads the two kinds of files beside the `.log` files that describe transactions: producer
 * snapshots and transaction indexes.
 */
import { join } from 'node:path'
import { ifIntact } from '../../base/machine-failure.ts'
import {
  ABORTED_TXN_BYTES,
  type AbortedTxn,
  abortedTxnAt,
  type ProducerSnapshotEntry,
  readSnapshotFile,
  snapshotFileName,
  txnIndexFileName,
} from '../../storage/index.ts'
import type { LogPlace } from '../locate/log-place.ts'

const MAX_TXN_INDEX_BYTES = 1024 * 1024 * 1024

type LogFiles = Pick<LogPlace, 'fs' | 'dir'>

/** The state of the producers at the offset `from`, where a walk over the log begins. */
export interface ProducersAt {
  readonly from: bigint
  readonly producers: readonly ProducerSnapshotEntry[]
}

/** Reads the producer snapshot at the offset `from`; undefined if it is absent or damaged. */
export function findProducersAt({ fs, dir }: LogFiles, from: bigint): ProducersAt | undefined {
  const producers = ifIntact(() => readSnapshotFile(fs, join(dir, snapshotFileName(from))))
  return producers && { from, producers }
}

/**
 * Passes the entries of a segment's transaction index to `take`, without checking them.
 * @returns false if the file ends inside an entry
 */
export function readTxnIndex(
  { fs, dir }: LogFiles,
  baseOffset: bigint,
  take: (txn: AbortedTxn) => void,
): boolean {
  const index = fs.readFile(join(dir, txnIndexFileName(baseOffset)), MAX_TXN_INDEX_BYTES)
  const bytes = new DataView(index.buffer, index.byteOffset, index.length)
  for (let at = 0; at + ABORTED_TXN_BYTES <= index.length; at += ABORTED_TXN_BYTES)
    take(abortedTxnAt(bytes, at))
  return index.length % ABORTED_TXN_BYTES === 0
}
