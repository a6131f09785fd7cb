/**
 * Words the hints of errors and findings, which tell the user what to do next. A hint is created as
 * an `Advice` (base/text/advice.ts), whose commands may still lack their directory. The functions
 * here fill in the directory and the flags that it needs, so that the user can paste the command.
 */
import { basename, dirname } from 'node:path'
import type { KafkatsError } from '../base/errors.ts'
import type { Advice } from '../base/hint-parts.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import {
  logDirOf,
  diskFileSystem,
  hasStaleLock,
  isDirectory,
  parsePartitionDir,
} from '../storage/index.ts'
import { bestEffort } from '../base/machine-failure.ts'
import { devNull } from 'node:os'
import { hasWindowsShell } from '../base/platform/user.ts'
import {
  advice,
  adviceOf,
  type HintPlace,
  hintText,
  kafkats,
  hintPartsOf,
} from '../base/text/advice.ts'

/** The hint for a partition directory that is lost. */
export const REBUILD_HINT: Advice = advice`before the broker starts, rebuild it with ${kafkats('recover', { needsReplica: true })}`

/**
 * The warning about what happens to the log directory of a ZooKeeper-mode broker if it is started
 * in KRaft mode.
 */
export const KRAFT_WARNING =
  'without a migration, a broker in KRaft mode, such as Kafka 4, would rename all partitions as strays'

/**
 * The hint for records that retention would delete as soon as a broker starts. Kafka's first
 * retention check runs after `log.initial.task.delay.ms`, which is 30 seconds by default.
 */
export const EXPIRY_HINT =
  'to keep them, start the broker with log.initial.task.delay.ms=86400000, and raise retention.ms of the topics within that day'

/** The facts that the caller adds for wording a hint, beyond the file of the error or finding. */
export interface HintContext extends Omit<HintPlace, 'dir'> {
  /** Converts a directory to its display path, which is the path as the user gave it. */
  readonly displayDir?: (dir: string) => string
}

export interface ErrorContext extends HintContext {
  /**
   * The text that says how the other replicas can help. It replaces a hint that asks the user for a
   * replica.
   */
  readonly replicaHint?: string | undefined
  /** An additional hint from the running command, such as a flag that it offers. */
  readonly commandHint?: string | undefined
}

/**
 * Words a hint for `file`, which is a partition directory, a file in one, or a file in a log
 * directory. The commands in the hint get that directory as their argument.
 */
export function hintFor(file: string | undefined, hint: Advice, context: HintContext = {}): string {
  if (file === undefined) return hint.hint
  const dir = (): string => {
    const isPartitionDir =
      parsePartitionDir(basename(file)) !== undefined || isDirectoryOnDisk(file)
    const found = isPartitionDir ? file : dirname(file)
    return context.displayDir?.(found) ?? found
  }
  return hintText(hintPartsOf(hint), { ...context, dir, hasStaleLock: isBelowStaleLock })
}

/**
 * Replaces the hint of an error, in place, by its final text. An error can be shown more than once,
 * and later calls add only a `commandHint`.
 */
export function finishHint(error: KafkatsError, context: ErrorContext): void {
  const { file, hintParts } = error
  // Only the first call finds `hintParts`, because it clears them, so the replica hint is added
  // once.
  const replicaHint = hintParts && context.replicaHint
  const needsReplica = hintParts?.some((part) => typeof part !== 'string' && part.needsReplica)
  const ownAdvice = needsReplica === true && replicaHint !== undefined ? undefined : adviceOf(error)
  const hints = [ownAdvice && hintFor(file, ownAdvice, context), context.commandHint, replicaHint]
  const hint = hints.filter((each) => each !== undefined).join('; ')
  Object.assign(error, { hint: hint || error.hint, hintParts: undefined })
}

/**
 * Words the command line `kafkats NAME DIR FLAGS` of a repair so that it can be pasted, for a text
 * that is not an {@link Advice}.
 */
export type RepairCommandText = (name: string, dir: string, ...flags: readonly string[]) => string

/**
 * Quotes the words for the shell, and adds `--broker-is-stopped` if a crash has left the lock of
 * the log directory behind.
 */
export const repairCommand: RepairCommandText = (name, dir, ...flags) => {
  const consent = isBelowStaleLock(dir) ? ['--broker-is-stopped'] : []
  return ['kafkats', name, dir, ...flags, ...consent].map(shellQuoted).join(' ')
}

function isBelowStaleLock(dir: string): boolean {
  const fs = diskFileSystem
  return bestEffort(() => hasStaleLock(fs, logDirOf(fs, dir) ?? dir)) === true
}

/** Checks the disk, because a copy of a partition directory may have any name. */
function isDirectoryOnDisk(path: string): boolean {
  return bestEffort(() => isDirectory(diskFileSystem, path)) === true
}

/**
 * Words the command that writes the marker of a transaction, without its `--commit` or `--abort`.
 */
export function markerCommand(dir: string, producerId: bigint, producerEpoch: number): string {
  const noInput = hasWindowsShell() ? devNull : '/dev/null'
  return `kafkats append ${shellQuoted(dir)} ${noInput} --transactional --producer-id ${producerId} --producer-epoch ${producerEpoch}`
}
