/** Words the warnings and notes that the `retain` command prints around its plan. */
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { KeptLog, RetentionImpact } from '../../operations/retain/impact.ts'
import { formatBytes } from '../format.ts'
import type { RepairCommandText } from '../../sources/hints.ts'

/** Returns the warnings that are printed before a retention plan and the request to confirm it. */
export function retentionWarnings(impact: RetentionImpact, command: RepairCommandText): string[] {
  const { metadataErrors } = impact
  const remedy =
    metadataErrors.length > 0
      ? ''
      : '; if the node has a metadata log, name all its log directories, and choose with --topic'
  return [
    ...metadataErrors.map(
      (message) =>
        `the metadata log cannot be read completely, so the topics' own limits do not apply, and only its readable part shows which topics are compacted: ${message}`,
    ),
    ...noteIfAny(
      impact.unknownTopics,
      (names) =>
        `the configs of ${names} are unknown, so this may delete records that compaction or unlimited retention would keep${remedy}`,
    ),
    ...noteIfAny(
      impact.unlimitedTopics,
      (names) => `--config overrides the unlimited retention of ${names}`,
    ),
    ...noteIfAny(
      impact.protectedTopics,
      (names) =>
        `--config does not lower the limits of ${names}, because applications keep their state there; it does for a topic that --topic names`,
    ),
    ...impact.misdated.map(
      (dir) =>
        `a time index of ${dir} is wrong, so a broker may remove recent records or keep old ones; "${command('reindex', dir)}" rebuilds it`,
    ),
  ]
}

/** Returns notes on what occupies the space that the plan does not free, and on how to free it. */
export function remainingSpaceNotes(impact: RetentionImpact, command: RepairCommandText): string[] {
  return [
    ...sized(
      impact.deletedBytes,
      '.deleted files',
      'a broker removes them when it starts, and you may delete them now',
    ),
    ...sized(
      impact.backupBytes,
      'the backups of repairs',
      'delete the kafkats-cut-* directories that you no longer need',
    ),
    ...impact.largestLogs.map(
      (log) => `${log.partition} holds ${formatBytes(log.bytes)}${causeText(log, command)}`,
    ),
  ]
}

function noteIfAny(names: readonly string[], text: (names: string) => string): string[] {
  return names.length === 0 ? [] : [text(namesText(names))]
}

function sized(sizes: ReadonlyMap<string, number>, what: string, remedy: string): string[] {
  const total = formatBytes([...sizes.values()].reduce((sum, bytes) => sum + bytes, 0))
  return noteIfAny([...sizes.keys()], (names) => `${what} hold ${total} in ${names}; ${remedy}`)
}

function causeText(
  { partition, bytes, oldestSegmentBytes, why }: KeptLog,
  command: RepairCommandText,
): string {
  const limit = `retention.bytes=${bytes - oldestSegmentBytes}`
  const retain = `"${command('retain', partition, '--config', limit, '--no-backup')}"`
  switch (why) {
    case 'limits':
      return oldestSegmentBytes === bytes
        ? ` in one segment, and only whole segments are removed; ${retain} deletes all its records`
        : `, and only whole segments are removed; ${retain} deletes the oldest, of ${formatBytes(oldestSegmentBytes)}`
    case 'uncommitted':
      return ', and its oldest segment reaches above the high watermark; a broker can remove it once the replicas have caught up'
    case 'compacted':
      return `, and is compacted; "kafkats compact ${shellQuoted(partition)} --config cleanup.policy=compact --dry-run" shows what compaction would free`
    case 'empty-policy':
      return ', and its cleanup.policy is empty, which removes nothing; move it to a larger disk'
    case 'internal':
      return ' of internal state; move it to a larger disk rather than delete from it'
    case 'tiered':
      return ', and is tiered; a broker frees that space if you lower local.retention.bytes'
    case 'set-aside':
      return ', and is a stray or moves between disks; delete it if another directory has its records'
  }
}
