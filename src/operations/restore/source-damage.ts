/**
 * Finds the damage in the source of a restore before anything is sent: damaged bytes, lost offsets
 * and whole partitions that are missing.
 */
import { highest } from '../../base/collections/highest.ts'
import { logFileName, type TopicPartition } from '../../storage/index.ts'
import { absenceText, fateText, absenceReasonOf } from '../../sources/losses/absence.ts'
import type { ExpectedLog } from '../../sources/locate/partition/expected-log.ts'
import { lostLogs } from '../../sources/losses/loss-report.ts'
import { vanishedPartitionsOf } from '../../sources/losses/lost-partitions.ts'
import type { NodePaths } from '../../sources/locate/cluster/nodes.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { tryLoading } from '../../sources/start-checks/load-trial.ts'
import { holesOf } from '../recover/refill/holes.ts'
import { LogCopy } from '../recover/refill/log-copy.ts'
import { LogSurvey } from '../recover/refill/survey.ts'
import type { RestoreDamage } from './result.ts'
import type { OnPlanNote } from './plan-notes.ts'

/**
 * Returns the damaged bytes and the lost offsets of a log. Missing offsets that may or may not be
 * lost get only a note, and so does a last write that a crash has left incomplete.
 */
export function damageIn(path: PartitionPath, onNote: OnPlanNote): RestoreDamage[] {
  const { fs, name: partition } = path
  const log = new LogCopy(fs, path)
  // The expected log, which is what the checkpoints and other side files say that the log held, is
  // read first, because a broker may be appending to the log.
  const { expectedLog } = log
  const holes = holesOf({
    log,
    expectedLog,
    survey: new LogSurvey(log),
    options: { fs, config: {} },
  })
  return holes.flatMap(({ segment, position, end, from, to, where, isTail, absence }) => {
    // A hole is a place in the log with damaged bytes, missing offsets, or both. Its `absence` says
    // whether the offsets are lost, were removed on purpose, or may be either (`unknown`).
    const isLost = absence?.fate === 'lost'
    const hasBadBytes = end > position
    if (absence?.fate === 'unknown' && !hasBadBytes)
      onNote(absenceText(absence, partition), {
        name: partition,
        ofSeveral: (names) =>
          `offsets of ${names} are ${fateText(absence)}: ${absenceReasonOf(absence)}`,
      })
    if (!isLost && !hasBadBytes) return []
    const firstOffset = highest(from, expectedLog.logStartOffset)
    // A hole that has no offset at or above the log start offset takes nothing from the restore.
    if (to <= firstOffset && where !== 'log-end') return []
    if (!isLost && where === 'log-end' && isTail && isLoaded(expectedLog)) {
      onNote(`${partition} ends in an incomplete batch at offset ${from}, which is left out`, {
        name: partition,
        ofSeveral: (names) => `${names} end in incomplete batches, which are left out`,
      })
      return []
    }
    const message = hasBadBytes
      ? `${end - position} bytes at byte ${position} of ${logFileName(segment)} are no intact batch`
      : 'no segment has them'
    return { partition, firstOffset, lastOffset: to > firstOffset ? to - 1n : null, message }
  })
}

/**
 * Whether a broker would load the log despite its incomplete tail. A broker truncates a tail only
 * after a crash. After a clean shutdown, some tails keep it from loading the partition, which
 * `verify` reports as damage.
 */
function isLoaded({ fs, dir, logDirState }: ExpectedLog): boolean {
  return (
    logDirState?.cleanShutdown !== true || tryLoading(fs, dir, logDirState)?.refusal === undefined
  )
}

/** The wanted partitions and topics that the log directories of a source lack. */
export interface AbsentLogs {
  /** The partitions that have lost their whole log. */
  readonly damage: readonly RestoreDamage[]
  /**
   * The topics of the metadata log that have no directory. The check of the source's completeness
   * reports them (sources/locate/survey.ts).
   */
  readonly topics: readonly string[]
}

export function absentLogs(
  source: Source,
  sourceNode: NodePaths,
  isWanted: (topic: string) => boolean,
): AbsentLogs {
  const present = new Set(source.named.flatMap(partitionsAt).map(({ topic }) => topic))
  const isRestored = ({ topic }: TopicPartition): boolean => present.has(topic) && isWanted(topic)
  const lost = lostLogs(source, isRestored).map(({ path, absence }) => ({
    partition: path.name,
    firstOffset: absence.from,
    lastOffset: absence.to - 1n,
    message: path.fs.exists(path.dir) ? 'its directory has no segment' : 'its directory is missing',
  }))
  const vanished = vanishedPartitionsOf(sourceNode)
    .filter(isRestored)
    .map(({ path, logStartOffset = null }) => ({
      partition: path.name,
      firstOffset: logStartOffset,
      lastOffset: null,
      message: 'its directory is missing',
    }))
  // Several replicas of a partition may be lost.
  const byName = new Map([...lost, ...vanished].map((each) => [each.partition, each]))
  return {
    damage: [...byName.values()].sort((a, b) =>
      a.partition.localeCompare(b.partition, 'en', { numeric: true }),
    ),
    topics: sourceNode.node.topicNames
      .filter((topic) => isWanted(topic) && !present.has(topic))
      .sort(),
  }
}
