/**
 * Distinguishes the unused space of a preallocated segment from zeros that are damage. No other
 * code makes this decision.
 */
import { basename, join, resolve } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { TopicConfigs } from '../../kafka/internal-topics/placement/topic-configs.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  logDirOf,
  isLogInUse,
  logFileName,
  segmentBases,
  ZerosError,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'
import { nodeLayoutOf } from '../locate/resolve-path.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { topicOfDir } from './replica-facts.ts'

/**
 * Space that a broker has preallocated. `note` tells the user about this assumption, and is
 * undefined while that broker is running.
 */
export interface UnusedSpace {
  readonly note: string | undefined
}

/**
 * Decides whether the zeros that a `ZerosError` reports are preallocated space. Returns undefined
 * for any other error, and if other files prove that the zeros have replaced records.
 */
export function findUnusedSpace(log: PartitionDir, error: KafkatsError): UnusedSpace | undefined {
  if (!(error instanceof ZerosError)) return undefined
  const { file = '', position = 0 } = error
  return ifIntact(() => {
    if (!isPreallocated(log, basename(file))) return undefined
    const dir = resolve(log.dir)
    if (isLogInUse(log.fs, dir, logDirOf(log.fs, dir))) return { note: undefined }
    if (new MissingOffsets(log).atEnd()?.fate === 'lost') return undefined
    return {
      note: `the zeros from byte ${position} of ${file} on are taken for preallocated space`,
    }
  })
}

/**
 * Whether a file is the active segment of a log that is not closed, and has a preallocated size.
 */
export function isPreallocated(log: PartitionDir, name: string): boolean {
  const { fs, dir } = log
  const [last, before] = segmentBases(fs, dir)
    .toReversed()
    .map((base) => logFileName(base))
  if (name !== last) return false
  const sizeOf = (each: string): number => fs.stat(join(dir, each))?.size ?? 0
  // Closing a log trims its active segment.
  const logDir = logDirOf(fs, dir)
  if (logDir !== undefined && fs.exists(join(logDir, CLEAN_SHUTDOWN_NAME))) return false
  const configs = (log.node ?? nodeLayoutOf(fs, dir))?.effectiveConfigsOf(topicOfDir(log))
  return isPreallocatedSize(sizeOf(name), configs, () =>
    before === undefined ? 0 : sizeOf(before),
  )
}

/**
 * Whether an active segment has the size that `preallocate` gives it, which is `segment.bytes`. A
 * broker's own default is not recorded in any file of the log, so if no config is known, a round
 * size counts unless the previous segment is larger. The zeros that a crash leaves end wherever the
 * last append did, which is rarely a round size.
 */
export function isPreallocatedSize(
  size: number,
  configs: TopicConfigs | undefined,
  sizeBefore: () => number,
): boolean {
  const preallocate = configs?.get('preallocate').value
  if (preallocate !== undefined) return preallocate.trim().toLowerCase() === 'true'
  const segmentBytes = configs?.get('segment.bytes').value
  if (segmentBytes !== undefined) return Number(segmentBytes) === size
  const isRound = size % 1024 === 0 || size % 1000 === 0
  return isRound && sizeBefore() <= size
}
