import { join } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import {
  type BackupManifest,
  type FileSystem,
  LOG_SUFFIX,
  offsetOfFileName,
  segmentBases,
} from '../../storage/index.ts'
import { offsetsAre } from '../../sources/finding.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import { endOfBatches } from './end-of-batches.ts'

/**
 * The gaps that a backup leaves when it is restored, because retention has since deleted the segments that followed its own.
 * @param logStartOffset the checkpointed one afterwards, below which a gap is none
 */
export function undoGaps(
  fs: FileSystem,
  { dir, shown, backupDir }: RepairTarget & { readonly backupDir: string },
  { files, following }: BackupManifest,
  logStartOffset = 0n,
): Pick<RepairResult, 'findings' | 'isStillDamaged'> {
  const [firstBase = 0n] = segmentBases(fs, dir)
  const returning = files
    .filter(({ file, sizeBefore }) => file.endsWith(LOG_SUFFIX) && sizeBefore !== null)
    .map(({ file, kept }) => ({ base: offsetOfFileName(file) ?? 0n, kept }))
    .filter(({ base }) => base < firstBase)
  const followers = following?.flatMap((name) => offsetOfFileName(name) ?? [])
  const findings = returning.flatMap(({ base, kept }, i) => {
    const to = returning[i + 1]?.base ?? firstBase
    const end =
      followers !== undefined || kept === null
        ? followers?.find((each) => each > base)
        : endOfBatches(fs, join(backupDir, kept))
    const from = highest(logStartOffset, end ?? to)
    if (from >= to) return []
    // An older backup does not tell this gap from one that was there before.
    const cause =
      followers === undefined ? 'if a later command deleted them,' : 'a later command deleted them;'
    const message = `${offsetsAre(from, to - 1n, 'missing')} after the restored segments: ${cause} restore its backup too, or run it again`
    return { file: shown, message }
  })
  return {
    findings,
    ...(findings.length > 0 && followers !== undefined && { isStillDamaged: true }),
  }
}
