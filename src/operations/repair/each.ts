import { resolve } from 'node:path'
import { errorJsonOf, type PartitionError } from '../../sources/error-json.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { topicSettings } from '../../sources/locate/topic-settings.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import { carryingDryRun, type RepairOptions } from './run.ts'
import { refuseRunningBrokers, repairTargets } from './target.ts'
import { inStoredCase } from '../../storage/index.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'

/** The result itself for one partition directory, and a list for a log directory or several paths. */
export type OneOrList<R> = R | readonly (R | PartitionError)[]

/** What the caller of work on several partitions learns of its course. */
export interface EachObservers {
  readonly signal?: AbortSignal | undefined
  /** Runs before each partition, and after the last one, with how many are done. */
  readonly between?: ((targets: readonly RepairTarget[], done: number) => Promise<void>) | undefined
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

/** Repairs each partition of a source, with the settings that the metadata log has for its topic. */
export function repairEach<O extends RepairOptions>(
  source: Source,
  options: O,
  repair: (target: PartitionPath, options: O) => RepairResult,
  observers: RepairObservers,
  targets = repairTargets(source),
): Promise<OneOrList<RepairResult>> {
  const { paths } = source
  const { around = (run) => run(options.acceptLoss), consequences } = observers
  const settingsOf = topicSettings(options.fs)
  if (targets.length > 1) refuseRunningBrokers(targets, options)
  source.reportLacks('partitions', targets)
  const carrying = isList(paths, targets) ? carryingDryRun(options) : options
  const work = (target: PartitionPath): RepairResult | Promise<RepairResult> => {
    const config = settingsOf(target.dir, options.config).applied
    return around((acceptLoss) => {
      const result = repair(target, { ...carrying, config, acceptLoss })
      return consequences?.addTo(result, target) ?? result
    })
  }
  return eachPartition(paths, targets, work, observers)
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
      if (!isList(paths, targets)) throw error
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
