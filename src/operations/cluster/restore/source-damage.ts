import { highest } from '../../../base/collections/highest.ts'
import { logFileName } from '../../../storage/index.ts'
import { absenceText } from '../../../sources/locate/absence.ts'
import type { NodePaths } from '../../../sources/locate/nodes.ts'
import {
  currentPartitions,
  type PartitionPath,
  rootStateOf,
} from '../../../sources/locate/resolve-path.ts'
import { holesOf, isDamage } from '../../repair/refill/holes.ts'
import { Replica } from '../../repair/refill/replica.ts'
import { Survey } from '../../repair/refill/survey.ts'
import type { RestoreDamage } from './result.ts'

/** What `recover --from` would repair in a log. A last write that a crash or a snapshot has cut is no damage, and gets a note. */
export function damageIn(path: PartitionPath, onNote: (text: string) => void): RestoreDamage[] {
  const { fs, name: partition } = path
  const log = new Replica(fs, path)
  // The checkpoints are read before the log, to which a broker may be appending.
  const { former } = log
  const holes = holesOf({ log, former, survey: new Survey(log), options: { fs, config: {} } })
  return holes.flatMap((hole) => {
    const { segment, position, end, from, to, where, isTail, absence } = hole
    if (!isDamage(hole) || (absence?.fate === 'unknown' && absence.evidence === 'high-watermark')) {
      if (absence?.fate === 'unknown') onNote(absenceText(absence, partition))
      return []
    }
    const firstOffset = highest(from, former.logStartOffset)
    if (to <= firstOffset && where !== 'log-end') return []
    if (to <= firstOffset && isTail && former.root?.cleanShutdown !== true) {
      onNote(`${partition} ends in an incomplete batch at offset ${from}, which is left out`)
      return []
    }
    const message =
      end > position
        ? `${end - position} bytes at byte ${position} of ${logFileName(segment)} are no intact batch`
        : 'no segment has them'
    return { partition, firstOffset, lastOffset: to > firstOffset ? to - 1n : null, message }
  })
}

/** The partitions that belong in the log directories, and have lost their whole log. */
export function lostPartitions(
  { roots, node }: NodePaths,
  isWanted: (topic: string) => boolean,
): RestoreDamage[] {
  const paths = roots.flatMap(currentPartitions).filter(({ topic }) => isWanted(topic))
  // A backup may have only some topics on purpose.
  const topics = new Set(paths.map(({ topic }) => topic))
  const emptied = paths.flatMap((path) => {
    if (path.hasLog) return []
    const { logStartOffset: firstOffset = 0n, highWatermark = 0n } = rootStateOf(path) ?? {}
    if (highWatermark <= firstOffset) return []
    return {
      partition: path.name,
      firstOffset,
      lastOffset: highWatermark - 1n,
      message: 'its directory has no segment',
    }
  })
  const missing = node
    .absentPartitions()
    .filter(({ topic, whereabouts }) => topics.has(topic) && whereabouts.kind === 'missing')
    .map(({ name }) => ({
      partition: name,
      firstOffset: null,
      lastOffset: null,
      message: 'its directory is missing',
    }))
  return [...emptied, ...missing]
}
