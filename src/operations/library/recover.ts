import { availableParallelism } from 'node:os'
import { basename } from 'node:path'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'
import type { PartitionError } from '../error-json.ts'
import { strayProblem } from '../loading/strays.ts'
import { resolvePath } from '../locate/resolve-path.ts'
import { type OneOrList, repairEach, type RepairObservers } from '../repair/each.ts'
import { recoverPartition, type RecoverOptions as PartitionOptions } from '../repair/recover.ts'
import type { RepairResult, RepairTarget } from '../repair/result.ts'
import { onDisk } from '../repair/run.ts'
import { logBytesIn } from '../summary/log-bytes.ts'
import { startProblems } from '../verify/run.ts'
import { type OperationOptions, pathsOf, yieldToEventLoop } from './operation.ts'
import { ifReadable } from '../../internal-topics/placement/directories.ts'

export interface RecoverOptions extends OperationOptions {
  /** Return what would be done, and change nothing. */
  readonly dryRun?: boolean | undefined
  /** Remove valid records too if they follow damage, as a broker does. */
  readonly acceptLoss?: boolean | undefined
  /** Keep what is removed, for `kafkats restore`; true by default. */
  readonly backup?: boolean | undefined
  /** Where to keep it; in the partition directory by default. */
  readonly backupDir?: string | undefined
  /** Work in a log directory even if its broker was not shut down cleanly. */
  readonly brokerIsStopped?: boolean | undefined
  /** Check from this offset on; by default from the checkpoint of the log directory, else from 0. */
  readonly recoveryPoint?: bigint | undefined
  /**
   * The other flags of the command, and its dialogue.
   * @internal
   */
  readonly command?: {
    readonly options: Partial<PartitionOptions>
    readonly observers: RepairObservers
  }
}

/**
 * Repairs partitions as a broker does after a crash. A partition directory gives one result, and rejects if it cannot be repaired:
 * with LossNotAcceptedError if valid records would go. A log directory or several paths give a list, in which such a partition
 * has an `error`. The signal is looked at between partitions.
 */
export async function recover(
  path: string | readonly string[],
  options: RecoverOptions = {},
): Promise<RepairResult | readonly (RepairResult | PartitionError)[]> {
  const paths = pathsOf(path)
  const { dryRun = false, backup = true, brokerIsStopped = false, acceptLoss = false } = options
  const { backupDir, recoveryPoint, signal, onNote, command } = options
  const given = { dryRun, backup, backupDir, brokerIsStopped, acceptLoss }
  const defaults = { config: {}, now: BigInt(Date.now()), threads: availableParallelism() }
  const all = { ...onDisk({ ...given, ...defaults }), recoveryPoint, ...command?.options }
  const observers = { signal, onNote, between: progressOf(options), ...command?.observers }
  const results = await repairEach(paths, all, recoverPartition, observers)
  if (onNote !== undefined) for (const text of startNotes(paths, results)) onNote(text)
  return results
}

function progressOf({ onProgress }: OperationOptions): RepairObservers['between'] {
  let sizes: readonly number[] | undefined
  const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)
  return async (targets: readonly RepairTarget[], done: number) => {
    if (onProgress !== undefined) {
      sizes ??= targets.map(({ dir }) => ifReadable(() => logBytesIn(dir)) ?? 0)
      onProgress({ doneBytes: sum(sizes.slice(0, done)), totalBytes: sum(sizes) })
    }
    await yieldToEventLoop()
  }
}

/** What still keeps a broker from starting on the log directories among the paths. */
function* startNotes(
  paths: readonly string[],
  results: OneOrList<RepairResult>,
): Generator<string, void> {
  const roots = paths.filter((path) => resolvePath(path).kind === 'data-root')
  for (const root of roots) {
    for (const { message, file, hint } of startProblems(diskFileSystem, root, roots)) {
      const remedy = hint === undefined ? '' : `; ${hint}`
      yield `a broker still does not start on ${root}: ${message} (${file})${remedy}`
    }
    const strays = strayProblem(diskFileSystem, root)
    if (strays !== undefined) yield `${strays}${settingsHint([results].flat())}`
  }
}

/** What was just cut from the metadata log still has settings of the topics. */
function settingsHint(results: readonly (RepairResult | PartitionError)[]): string {
  const metadata = results.find(({ partition }) => basename(partition) === METADATA_FOLDER)
  if (metadata === undefined || !('backup' in metadata) || metadata.backup === null) return ''
  return `. Run "kafkats restore ${shellQuoted(metadata.backup)}" first, because the removed records hold the topics' configs`
}
