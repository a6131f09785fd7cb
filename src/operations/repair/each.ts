import { resolve } from 'node:path'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { errorJsonOf, type PartitionError } from '../../sources/error-json.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { topicSettings } from '../../sources/locate/topic-settings.ts'
import { LockedRoots } from './locked-roots.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import { carryingDryRun, type RepairOptions } from './run.ts'
import { refuseRunningBrokers, repairTargets } from './target.ts'
import { dataRootOf, inStoredCase } from '../../storage/index.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'

/** The result itself for one partition directory, and a list for a log directory or several paths. */
export type OneOrList<R> = R | readonly (R | PartitionError)[]

/** What the caller of work on several partitions learns of its course. */
export interface EachObservers {
  readonly signal?: AbortSignal | undefined
  /** Runs before each partition, and after the last one, with how many are done. */
  readonly between?: ((targets: readonly RepairTarget[], done: number) => Promise<void>) | undefined
  /**
   * Takes the place of `between` while the work holds a lock and has files to write, so that the
   * process must not end.
   * @internal
   */
  readonly betweenLocked?: EachObservers['between']
  /** Takes the error of a partition in a list. */
  readonly onFailure?: ((error: unknown, target: RepairTarget) => void) | undefined
}

export interface RepairObservers extends EachObservers {
  /** Runs the repair of a partition. It may run it again with `acceptLoss`, once somebody has agreed. */
  readonly around?:
    | ((repair: (acceptLoss: boolean | undefined) => RepairResult) => Promise<RepairResult>)
    | undefined
  /**
   * Adds to the result of each partition what follows from it for consumers.
   * @internal
   */
  readonly consequences?:
    { addTo(result: RepairResult, partition: PartitionPath): RepairResult } | undefined
}

/**
 * Repairs each partition of a source, with the settings that the metadata log has for its topic.
 * @param choice.locksEach a plan may take long, so a signal must be able to end the process in it
 */
export async function repairEach<O extends RepairOptions>(
  source: Source,
  options: O,
  repair: (target: PartitionPath, options: O) => RepairResult,
  observers: RepairObservers,
  choice: { readonly targets?: readonly PartitionPath[]; readonly locksEach?: boolean } = {},
): Promise<OneOrList<RepairResult>> {
  const { paths } = source
  const { targets = repairTargets(source), locksEach = false } = choice
  const { around = (run) => run(options.acceptLoss), consequences } = observers
  const { between, betweenLocked = between } = observers
  const settingsOf = topicSettings(options.fs)
  if (targets.length > 1) refuseRunningBrokers(targets, options)
  source.reportLacks('partitions', targets)
  const carrying = isList(paths, targets) ? carryingDryRun(options) : options
  const locksOnce = targets.length > 1 && !options.dryRun && !locksEach
  const roots = new LockedRoots(options.fs, targets.length)
  const work = (given: PartitionPath): RepairResult | Promise<RepairResult> => {
    const config = settingsOf(given.dir, options.config).applied
    return around((acceptLoss) => {
      const fs = locksOnce ? roots.enter(dataRootOf(options.fs, given.dir)) : carrying.fs
      const target = locksOnce ? { ...given, fs } : given
      try {
        const result = repair(target, { ...carrying, fs, config, acceptLoss })
        return consequences?.addTo(result, target) ?? result
      } catch (error) {
        // A question may follow, and nothing may be left to do while it waits.
        if (error instanceof LossNotAcceptedError) roots.close()
        throw error
      }
    })
  }
  let results: OneOrList<RepairResult>
  try {
    results = await eachPartition(paths, targets, work, {
      ...observers,
      between: async (all, done) => (roots.isLocked ? betweenLocked : between)?.(all, done),
    })
  } finally {
    roots.close()
    for (const target of targets) {
      const failure = roots.failures.get(target.dir)
      if (failure !== undefined) observers.onFailure?.(failure, target)
    }
  }
  if (!('length' in results)) return results
  return results.map((result, i) => {
    const failure = roots.failures.get(targets[i]?.dir ?? '')
    if (failure === undefined || 'error' in result) return result
    return { partition: result.partition, error: errorJsonOf(failure) }
  })
}

/** Does some work on each partition. In a list, a failing one does not stop the others. */
export async function eachPartition<T extends RepairTarget, R>(
  paths: readonly string[],
  targets: readonly T[],
  work: (target: T) => R | Promise<R>,
  { signal, between, onFailure }: EachObservers,
): Promise<OneOrList<R>> {
  const results: (R | PartitionError)[] = []
  let only: R | undefined
  for (const target of targets) {
    await yieldToEventLoop()
    await between?.(targets, results.length)
    signal?.throwIfAborted()
    try {
      only = await work(target)
      results.push(only)
    } catch (error) {
      if (!isList(paths, targets) || error === signal?.reason) throw error
      onFailure?.(error, target)
      results.push({ partition: target.shown, error: errorJsonOf(error) })
    }
  }
  await between?.(targets, results.length)
  return only === undefined || isList(paths, targets) ? results : only
}

/** The results of all targets, in the form that the paths ask for. */
export function oneOrList<R>(
  paths: readonly string[],
  targets: readonly RepairTarget[],
  results: readonly R[],
): OneOrList<R> {
  return isList(paths, targets) ? results : (results[0] ?? results)
}

/** Whether a list of partitions was named: several paths, or a log directory, however many partitions it holds. */
function isList(paths: readonly string[], targets: readonly RepairTarget[]): boolean {
  return paths.length > 1 || targets[0]?.dir !== inStoredCase(resolve(paths[0] ?? ''))
}
