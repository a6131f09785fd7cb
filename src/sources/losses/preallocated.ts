/** The one place that tells the unused space of a preallocated segment from zeros that are damage. */
import { basename, join, resolve } from 'node:path'
import type { KafkatsError } from '../../base/errors.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { TopicConfigs } from '../../internal-topics/placement/topic-configs.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  dataRootOf,
  isLogInUse,
  logFileName,
  segmentBases,
  ZerosError,
} from '../../storage/index.ts'
import type { PartitionDir } from '../locate/log-place.ts'
import { nodeAround } from '../locate/resolve-path.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { topicOf } from './replica-facts.ts'

/** Space that a broker has reserved. Beside that broker it gets no note. */
export interface UnusedSpace {
  readonly note: string | undefined
}

/** Undefined for any other error, and for zeros in the place of offsets that other files prove. */
export function findUnusedSpace(log: PartitionDir, error: KafkatsError): UnusedSpace | undefined {
  if (!(error instanceof ZerosError)) return undefined
  const { file = '', position = 0 } = error
  return ifIntact(() => {
    if (!isPreallocated(log, basename(file))) return undefined
    const dir = resolve(log.dir)
    if (isLogInUse(log.fs, dir, dataRootOf(log.fs, dir))) return { note: undefined }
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
  const root = dataRootOf(fs, dir)
  if (root !== undefined && fs.exists(join(root, CLEAN_SHUTDOWN_NAME))) return false
  const configs = (log.node ?? nodeAround(fs, dir))?.effectiveConfigsOf(topicOf(log))
  return isPreallocatedSize(sizeOf(name), configs, () =>
    before === undefined ? 0 : sizeOf(before),
  )
}

/**
 * Whether an active segment has the size that `preallocate` gives it, which is `segment.bytes`. A
 * broker's default is in no file of the log, so without a config a round size counts, unless the
 * segment before is larger. The zeros of a crash end wherever the last append did.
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
