/**
 * Runs a repair, or other work, on each partition that the user named. With several partitions, the
 * lock of a log directory is taken once for all of them, and the failure of one does not stop the
 * others. For `recover` and `reindex`, the repairs are also planned ahead, in memory and if
 * possible in worker threads (operations/repair/plans-ahead.ts).
 */
import { resolve } from 'node:path'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { errorJsonOf, type PartitionError } from '../../sources/error-json.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { topicSettings } from '../../sources/locate/partition/topic-settings.ts'
import { LockedLogDirs } from './locked-log-dirs.ts'
import { PlansAhead } from './plans-ahead.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import { withSharedDryRunOverlay, type RepairOptions } from './run-repair.ts'
import type { SideRepairKind } from './side-plan.ts'
import { refuseRunningBrokers, repairTargets } from './target.ts'
import { logDirOf, inStoredCase } from '../../storage/index.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { survey } from '../../sources/locate/survey.ts'

/**
 * The result of a command: a single result if the user named one partition directory, and a list
 * for a log directory or several paths.
 */
export type OneOrList<R> = R | readonly (R | PartitionError)[]

/** The callbacks through which a caller follows and interrupts the work on several partitions. */
export interface EachObservers {
  readonly signal?: AbortSignal | undefined
  /**
   * Called before each partition and after the last one, with the number of partitions that are
   * done.
   */
  readonly between?: ((targets: readonly RepairTarget[], done: number) => Promise<void>) | undefined
  /**
   * Called in place of `between` while the work holds a lock and still has files to write, so that
   * the process must not exit.
   * @internal
   */
  readonly betweenLocked?: EachObservers['between']
  /**
   * Receives the error of a partition if the result is a list. The error of a single partition is
   * thrown instead.
   */
  readonly onFailure?: ((error: unknown, target: RepairTarget) => void) | undefined
}

export interface RepairObservers extends EachObservers {
  /**
   * Wraps the repair of one partition. If the repair refuses to lose records, the wrapper may ask
   * the user and call it again with `acceptLoss`.
   */
  readonly around?:
    | ((repair: (acceptLoss: boolean | undefined) => RepairResult) => Promise<RepairResult>)
    | undefined
  /**
   * Adds the consequences for consumers to the result of each partition.
   * @internal
   */
  readonly consequences?:
    | { addTo(result: RepairResult, partition: PartitionPath): RepairResult }
    | undefined
}

interface RepairEachOptions<O extends RepairOptions> {
  /** The partitions to repair. By default they are all partitions of the source. */
  readonly targets?: readonly PartitionPath[]
  /**
   * Whether each partition takes and releases the locks itself. This is for repairs that may plan
   * for a long time, during which a signal must be able to end the process.
   */
  readonly locksEach?: boolean
  /**
   * The same repair in the form that can be planned ahead. Without it, no partition is planned
   * ahead.
   */
  readonly kind?: SideRepairKind<O>
}

/**
 * A result that is not reported yet, because the new files of its partition are still drafts: they
 * have temporary names until they have been synced.
 */
interface PendingResult {
  readonly index: number
  readonly target: PartitionPath
  readonly result: RepairResult
  readonly notes: readonly string[]
}

/** The maximum number of results that wait before their drafts are synced and renamed. */
const MAX_PENDING_RESULTS = 500

/** Repairs each partition of a source, with the configs that the metadata log has for its topic. */
export async function repairEach<O extends RepairOptions>(
  source: Source,
  options: O,
  repair: (target: PartitionPath, options: O) => RepairResult,
  observers: RepairObservers,
  choice: RepairEachOptions<O> = {},
): Promise<OneOrList<RepairResult>> {
  const { paths } = source
  const { targets = repairTargets(source), locksEach = false, kind } = choice
  const { around = (run) => run(options.acceptLoss), consequences } = observers
  const { between, betweenLocked = between } = observers
  const settingsOf = topicSettings(options.fs)
  if (targets.length > 1) refuseRunningBrokers(targets, options)
  survey(source, 'partitions', { created: targets })
  // In a dry run of several partitions, each one sees the changes of the earlier ones.
  const sharedOptions = isList(paths, targets) ? withSharedDryRunOverlay(options) : options
  const isMany = targets.length > 1 && !locksEach
  const logDirs = new LockedLogDirs(sharedOptions, isMany ? targets.length : 1)
  const plans =
    isMany && kind !== undefined ? new PlansAhead(kind, source, targets, options) : undefined

  const unreported: PendingResult[] = []
  const reported = new Map<number, RepairResult | PartitionError>()
  /** Gives the drafts their final names, and then reports the results that waited for that. */
  const report = async (): Promise<void> => {
    logDirs.locked?.renameDrafts()
    for (const { index, target, result, notes } of unreported.splice(0)) {
      // A deferred write of this partition has failed, which is reported at the end in place of its
      // result.
      if (logDirs.failureOf(target.dir) !== undefined) continue
      for (const text of notes) options.onLoss?.(text)
      try {
        reported.set(index, await around(() => consequences?.addTo(result, target) ?? result))
      } catch (error) {
        reported.set(index, failed(target, error, observers))
      }
    }
  }

  /**
   * Applies the plan that was made ahead for a partition. Returns undefined if there is none, or if
   * it is out of date.
   */
  const applyPlan = async (
    given: PartitionPath,
    index: number,
  ): Promise<RepairResult | undefined> => {
    const plan = await plans?.planAt(index)
    if (plan === undefined) return undefined
    let result: RepairResult | undefined
    try {
      result = logDirs.apply(given, plan)
      const target = { ...given, fs: logDirs.locked ?? given.fs }
      if (result !== undefined) unreported.push({ index, target, result, notes: plan.notes })
    } finally {
      if (
        result === undefined ||
        logDirs.locked?.hasDrafts !== true ||
        unreported.length >= MAX_PENDING_RESULTS
      )
        await report()
    }
    return result
  }

  /** Plans and repairs a partition in this thread. */
  const repairWithoutPlan = async (given: PartitionPath): Promise<RepairResult> => {
    await report()
    const config = settingsOf(given.dir, options.config).applied
    return around((acceptLoss) => {
      logDirs.settle(logDirOf(options.fs, given.dir))
      const lockedLogDir = logDirs.locked
      const fs = lockedLogDir ?? sharedOptions.fs
      const target = lockedLogDir === undefined ? given : { ...given, fs }
      try {
        const result = repair(target, { ...sharedOptions, fs, lockedLogDir, config, acceptLoss })
        return consequences?.addTo(result, target) ?? result
      } catch (error) {
        // The user may now be asked for consent, and no write may be pending while the question
        // waits.
        if (error instanceof LossNotAcceptedError) logDirs.close()
        throw error
      }
    })
  }

  let results: OneOrList<RepairResult>
  try {
    results = await runOnEachPartition(
      paths,
      targets,
      async (target, index) => (await applyPlan(target, index)) ?? repairWithoutPlan(target),
      {
        ...observers,
        between: async (all, done) =>
          (logDirs.locked?.isLocked === true ? betweenLocked : between)?.(all, done),
      },
    )
  } finally {
    const stopped = plans?.close()
    logDirs.close()
    await report()
    for (const target of targets) {
      const failure = logDirs.failureOf(target.dir)
      if (failure !== undefined) observers.onFailure?.(failure, target)
    }
    await stopped
  }
  if (!('length' in results)) return results
  // A partition whose deferred write has failed gets that error in place of its result, unless it
  // has an error already.
  return results.map((result, i) => {
    const failure = logDirs.failureOf(targets[i]?.dir ?? '')
    if (failure === undefined || 'error' in result) return reported.get(i) ?? result
    return { partition: result.partition, error: errorJsonOf(failure) }
  })
}

function failed(
  target: RepairTarget,
  error: unknown,
  { onFailure }: EachObservers,
): PartitionError {
  onFailure?.(error, target)
  return { partition: target.displayPath, error: errorJsonOf(error) }
}

/**
 * Does some work on each partition in turn. If the result is a list, a partition that fails gets an
 * error entry and does not stop the others.
 */
export async function runOnEachPartition<T extends RepairTarget, R>(
  paths: readonly string[],
  targets: readonly T[],
  work: (target: T, index: number) => R | Promise<R>,
  { signal, between, onFailure }: EachObservers,
): Promise<OneOrList<R>> {
  const results: (R | PartitionError)[] = []
  let only: R | undefined
  for (const target of targets) {
    await yieldToEventLoop()
    await between?.(targets, results.length)
    signal?.throwIfAborted()
    try {
      only = await work(target, results.length)
      results.push(only)
    } catch (error) {
      if (!isList(paths, targets) || error === signal?.reason) throw error
      results.push(failed(target, error, { onFailure }))
    }
  }
  await between?.(targets, results.length)
  return only === undefined || isList(paths, targets) ? results : only
}

/**
 * Returns the only result if the paths name a single partition directory, and otherwise the list.
 */
export function oneOrList<R>(
  paths: readonly string[],
  targets: readonly RepairTarget[],
  results: readonly R[],
): OneOrList<R> {
  return isList(paths, targets) ? results : (results[0] ?? results)
}

/**
 * Whether the result must be a list, because the user named several paths, or a log directory with
 * any number of partitions.
 */
function isList(paths: readonly string[], targets: readonly RepairTarget[]): boolean {
  return paths.length > 1 || targets[0]?.dir !== inStoredCase(resolve(paths[0] ?? ''))
}
