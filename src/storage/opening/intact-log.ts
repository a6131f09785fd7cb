import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { closeAfter } from '../../base/close-after.ts'
import { CorruptBatchError, InvalidRecordError } from '../../base/errors.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LOG_SUFFIX, logFileName, offsetsOfFiles } from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { BatchScanner } from '../segments/batch-scanner.ts'
import { ensureValid } from '../segments/recovery.ts'
import type { VerifiedLogs } from '../segments/verified-logs.ts'

/** Recovery follows in one step, which takes some 20 ms with so many. */
const MAX_BATCHES = 3000
const MAX_SEGMENTS = 10

export interface UnflushedLog {
  /** Names of the files in the directory. */
  readonly names: readonly string[]
  /** Segments that end below it are trusted, as recovery trusts them. */
  readonly recoveryPoint: bigint
  /** Learns which checksums are right. */
  readonly verifiedLogs: VerifiedLogs
}

/**
 * Whether recovery is short, and surely takes nothing from a log that was not closed: from the recovery point on, all bytes of its segments are valid
 * batches of format v2 with rising offsets. A log with transactions is left to recovery, which has to follow them.
 */
export function isIntact(fs: FileSystem, dir: string, log: UnflushedLog): boolean {
  const { names, recoveryPoint, verifiedLogs } = log
  const bases = offsetsOfFiles(names, LOG_SUFFIX)
  const first = bases.findLastIndex((base) => base <= recoveryPoint)
  const unflushed = bases.slice(Math.max(first, 0))
  if (unflushed.length > MAX_SEGMENTS) return false
  const left = { batches: MAX_BATCHES }
  return unflushed.every((base) => {
    const path = pathIn(dir, logFileName(base))
    return closeAfter(fs.open(path, 'read'), (file) => {
      using scanner = new BatchScanner(file, {
        end: file.openedSize ?? file.size(),
        read: 'headers',
      })
      try {
        if (!hasOnlyPlainBatches(scanner, base, left)) return false
        verifiedLogs.learn(path, scanner.end, scanner.end)
        return true
      } catch (error) {
        if (error instanceof CorruptBatchError || error instanceof InvalidRecordError) return false
        throw error
      }
    })
  })
}

function hasOnlyPlainBatches(
  scanner: BatchScanner,
  base: bigint,
  left: { batches: number },
): boolean {
  let next = base
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    const { magic, baseOffset, lastOffset } = batch
    if (--left.batches < 0 || magic < 2 || batch.isControl || batch.isTransactional) return false
    if (baseOffset < next || lastOffset < baseOffset || lastOffset - base > BigInt(MAX_INT32))
      return false
    ensureValid(batch, scanner)
    next = lastOffset + 1n
  }
  return scanner.position === scanner.end
}
