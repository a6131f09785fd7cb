import { basename, dirname } from 'node:path'
import type { KafkatsError } from '../base/errors.ts'
import type { Advice } from '../base/hint-parts.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import {
  dataRootOf,
  diskFileSystem,
  hasStaleLock,
  isFolder,
  parsePartitionFolder,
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
  partsOf,
} from '../base/text/advice.ts'

/** What to do where a partition directory is lost. */
export const REBUILD_HINT: Advice = advice`before the broker starts, rebuild it with ${kafkats('recover', { needsReplica: true })}`

/** What happens to the log directory of a broker with ZooKeeper after a switch to KRaft. */
export const KRAFT_WARNING =
  'without a migration, a broker in KRaft mode, such as Kafka 4, would rename all partitions as strays'

/** Kafka's first retention check comes after `log.initial.task.delay.ms`, 30 seconds by default. */
export const EXPIRY_HINT =
  'to keep them, start the broker with log.initial.task.delay.ms=86400000, and raise retention.ms of the topics within that day'

/** What the caller knows about an error or a finding, beyond its file. */
export interface HintContext extends Omit<HintPlace, 'dir'> {
  /** Gives a directory as the user wrote it. */
  readonly shownDir?: (dir: string) => string
}

export interface ErrorContext extends HintContext {
  /** How the other replicas help. It replaces a hint that asks for a replica. */
  readonly replicaHint?: string | undefined
  /** What the running command offers, such as a flag. */
  readonly commandHint?: string | undefined
}

/** Words a hint for `file`, which is a partition directory, or a file in one or in a log directory. */
export function hintFor(file: string | undefined, hint: Advice, context: HintContext = {}): string {
  if (file === undefined) return hint.hint
  const dir = (): string => {
    const isOwn = parsePartitionFolder(basename(file)) !== undefined || isDirectory(file)
    const found = isOwn ? file : dirname(file)
    return context.shownDir?.(found) ?? found
  }
  return hintText(partsOf(hint), { ...context, dir, hasStaleLock: isBelowStaleLock })
}

/** Gives the hint of an error its final words. An error can be shown more than once, and later calls add only a `commandHint`. */
export function finishHint(error: KafkatsError, context: ErrorContext): void {
  const { file, hintParts } = error
  const replicaHint = hintParts && context.replicaHint
  const needsReplica = hintParts?.some((part) => typeof part !== 'string' && part.needsReplica)
  const own = needsReplica === true && replicaHint !== undefined ? undefined : adviceOf(error)
  const hints = [own && hintFor(file, own, context), context.commandHint, replicaHint]
  const hint = hints.filter((each) => each !== undefined).join('; ')
  Object.assign(error, { hint: hint || error.hint, hintParts: undefined })
}

/** Words a repair of `dir` that can be pasted, for a text that is not an {@link Advice}. */
export type RepairCommandText = (name: string, dir: string, ...flags: readonly string[]) => string

export const repairCommand: RepairCommandText = (name, dir, ...flags) => {
  const consent = isBelowStaleLock(dir) ? ['--broker-is-stopped'] : []
  return ['kafkats', name, dir, ...flags, ...consent].map(shellQuoted).join(' ')
}

function isBelowStaleLock(dir: string): boolean {
  const fs = diskFileSystem
  return bestEffort(() => hasStaleLock(fs, dataRootOf(fs, dir) ?? dir)) === true
}

/** A copy of a partition may have any name. */
function isDirectory(path: string): boolean {
  return bestEffort(() => isFolder(diskFileSystem, path)) === true
}

/** The command that writes the marker of a transaction, without its `--commit` or `--abort`. */
export function markerCommand(dir: string, producerId: bigint, producerEpoch: number): string {
  const noInput = hasWindowsShell() ? devNull : '/dev/null'
  return `kafkats append ${shellQuoted(dir)} ${noInput} --transactional --producer-id ${producerId} --producer-epoch ${producerEpoch}`
}
