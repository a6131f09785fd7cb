/**
 * Finds out how far the log cleaner can have got, by searching for a key that occurs twice. The
 * result shows whether an empty segment beyond the cleaner's checkpoint can be the cleaner's work
 * (sources/losses/gap-facts.ts).
 */
import { join } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { txnIndexFileName } from '../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../scan/partition-walk.ts'
import type { ExpectedLog } from '../locate/partition/expected-log.ts'

/**
 * The limits on the number of keys and on the bytes that are read on each side of the cleaner's
 * checkpoint. They bound the time and the memory of a search in which no key recurs.
 */
const MAX_KEYS = 100_000
const MAX_BYTES = 64 * 1024 * 1024

interface KeyedRecord {
  readonly key: string
  readonly offset: bigint
  readonly isTransactional: boolean
}

/**
 * Returns an offset beyond which the cleaner cannot have emptied a segment, or undefined if the
 * search finds no proof. The proof is a key that recurs above the cleaner's checkpoint: a cleaner
 * that had mapped the later record would have removed the earlier one.
 */
export function findCleanerLimit(expected: ExpectedLog): bigint | undefined {
  const firstDirty = highest(expected.logStartOffset, expected.cleanedTo)
  return ifIntact(() => {
    const [clean, dirty] = [new Set<string>(), new Set<string>()]
    for (const { key, offset } of keyedRecords(expected, expected.logStartOffset)) {
      if (offset >= firstDirty) break
      clean.add(key)
    }
    let previousOffset = firstDirty - 1n
    for (const { key, offset, isTransactional } of keyedRecords(expected, firstDirty)) {
      // The records that supersede those of an emptied segment follow it, so even a full offset map
      // has reached the first record after that segment. Aborted records, however, are removed
      // without being superseded.
      if (!isTransactional && (clean.has(key) || dirty.has(key)))
        return hasAbortsAfter(expected, previousOffset) ? offset : previousOffset
      if (dirty.has(key)) return offset
      dirty.add(key)
      previousOffset = offset
    }
    return undefined
  })
}

function hasAbortsAfter({ fs, dir, bases }: ExpectedLog, offset: bigint): boolean {
  return bases.some(
    (base) => base > offset && (fs.stat(join(dir, txnIndexFileName(base)))?.size ?? 0) > 0,
  )
}

function* keyedRecords({ fs, dir }: ExpectedLog, startOffset: bigint): Generator<KeyedRecord> {
  let [count, bytes] = [0, 0]
  for (const event of new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset })) {
    if (event.kind !== 'batch' || event.batch.isControl) continue
    const { isTransactional, sizeInBytes } = event.batch
    bytes += sizeInBytes
    for (const { key, offset } of event.batch.records()) {
      if (key === null || offset < startOffset) continue
      bytes += key.length
      if (++count > MAX_KEYS || bytes > MAX_BYTES) return
      yield { key: key.toString('latin1'), offset, isTransactional }
    }
    if (bytes > MAX_BYTES) return
  }
}
