/**
 * Rehearses the recovery that `kafkats adopt` will run when it copies partitions (the sources) into
 * a log directory (the destination). The rehearsal is a trial, which keeps all changes in memory
 * (storage/opening/trial.ts). A cut is recovery's removal of the end of a log. The trial yields a
 * permit, which allows the real run only the cuts that the trial has shown
 * (storage/opening/permit.ts).
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  CLEAN_SHUTDOWN_NAME,
  type ConfigProperties,
  diskFileSystem,
  ensureLossAccepted,
  ensureNoBroker,
  type Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LogManager,
  NO_EVIDENCE,
  openRecoveringIfUnclean,
  type Permit,
  permitFor,
  RECOVERY_POINT_CHECKPOINT_NAME,
  Trial,
  type TrialResult,
} from '../../storage/index.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { InvalidArgumentError, type KafkatsError } from '../../base/errors.ts'
import { ifIntact, isDataError } from '../../base/machine-failure.ts'
import { isPartOfLog } from './copy-partition.ts'
import type { AdoptionSource } from './source.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

export type OnRefused = (
  partition: Pick<AdoptionSource, 'name' | 'dir'>,
  error: KafkatsError,
) => void

export interface TrialOptions {
  readonly configOf: (topic: string) => ConfigProperties
  /** The topics whose records must have keys. */
  readonly keyed: ReadonlySet<string>
  /** Whether recovery may remove valid records that follow damage. */
  readonly acceptLoss: boolean
  /** Receives a partition whose log cannot be opened. */
  readonly onRefused: OnRefused | undefined
}

/** The state that the copy of a partition will have after it has been opened and recovered. */
export interface TriedCopy {
  /** The number of valid records that recovery will remove. */
  readonly records: number
  readonly segments: readonly { readonly baseOffset: bigint; readonly size: number }[]
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

/**
 * Opens in memory every log that the adoption recovers: the sources, and the logs that the
 * destination already has. An adoption that would lose records is thus refused before anything is
 * written.
 * @returns the state of each copy by `topic-partition`, without the refused partitions, and the
 * permit to open the destination with the copies in it
 * @throws LossNotAcceptedError, and the error of `Log.open` for a source if there is no `onRefused`
 */
export function tryLogs(
  sources: readonly AdoptionSource[],
  logDir: string,
  options: TrialOptions,
): { readonly tried: ReadonlyMap<string, TriedCopy>; readonly permit: Permit } {
  const { configOf, keyed, acceptLoss, onRefused } = options
  const wereSourcesClosedCleanly = sources.every(({ from }) => from.wasClosed)
  // One clean shutdown marker covers all logs of the destination, so a copy skips recovery only if
  // the destination and every source have one.
  const cleanShutdown = wereSourcesClosedCleanly && existsSync(join(logDir, CLEAN_SHUTDOWN_NAME))
  const copies = sources.flatMap((source) => {
    const config = configOf(source.topic)
    try {
      return { ...source, ...tryLog(source, { config, cleanShutdown }, keyed.has(source.topic)) }
    } catch (error) {
      if (onRefused === undefined || !isDataError(error)) throw error
      onRefused(source, error)
      return []
    }
  })
  const keyless = copies.find(({ lacksKeys }) => lacksKeys)
  if (keyless !== undefined) {
    throw new InvalidArgumentError(
      `nothing was changed, because ${keyless.name} has records without a key, which compaction would remove from ${keyless.topic}`,
      {
        file: keyless.dir,
        hint: '--config cleanup.policy=delete keeps them, and --config cleanup.policy=compact adopts them anyway',
      },
    )
  }
  ensureLossAccepted(copies, { acceptLoss }, (_, dirs) => {
    const partitionDirs = dirs.length === 1 ? dirs : [...new Set(dirs.map((dir) => dirname(dir)))]
    return advice`${kafkats('recover', { dirs: partitionDirs, flags: ['--salvage', 'DIR'] })} copies them, to be adopted instead; --accept-loss adopts the rest`
  })
  const destinationResult = tryLogDir(logDir, wereSourcesClosedCleanly, options)
  const logs = [...destinationResult.logs, ...copies.flatMap(({ result }) => result.logs)]
  const permit = permitFor(
    { logs, plannedLosses: [...destinationResult.plannedLosses, ...copies] },
    { acceptLoss },
  )
  return { tried: new Map(copies.map((copy) => [copy.name, copy])), permit }
}

/** Opens one source in a trial, as its copy will be opened in the destination. */
function tryLog(
  { fs: below, dir, name, from }: AdoptionSource,
  options: { readonly config: ConfigProperties; readonly cleanShutdown: boolean },
  needsKeys: boolean,
): TriedCopy & { readonly lacksKeys: boolean; readonly result: TrialResult } {
  // The last batch needs no check here, because each copy is checked in full before it is adopted.
  const trial = new Trial(below, { endCheck: 'none' })
  const { fs, permit } = trial
  // Hide the files that the copy will not have. The trial removes them only in memory.
  for (const file of fs.list(dir)) {
    if (!isPartOfLog(file) && fs.stat(join(dir, file))?.isFile === true) fs.remove(join(dir, file))
  }
  const log = runToCompletion(
    openRecoveringIfUnclean(dir, {
      ...options,
      fs,
      create: false,
      permit,
      isLogDirLocked: true,
      recoveryPoint: from.checkpoints.get(RECOVERY_POINT_CHECKPOINT_NAME)?.get(name),
      logStartOffset: from.checkpoints.get(LOG_START_OFFSET_CHECKPOINT_NAME)?.get(name),
    }),
  )
  try {
    // No evidence of lost offsets is passed, because the `adopt` command has already checked for
    // them.
    const result = trial.judge(NO_EVIDENCE)
    return {
      result,
      records: result.logs[0]?.records ?? 0,
      segments: log.segments.map(({ baseOffset, size }) => ({ baseOffset, size })),
      logStartOffset: log.logStartOffset,
      logEndOffset: log.logEndOffset,
      // Damage is reported when the copy is checked.
      lacksKeys: needsKeys && ifIntact(() => hasKeylessRecord(log)) === true,
    }
  } finally {
    log.abandon()
  }
}

function hasKeylessRecord(log: Log): boolean {
  for (const batch of log.uncheckedBatches())
    for (const { key } of batch.records()) if (key === null) return true
  return false
}

/**
 * Opens the destination's own logs in a trial. They are recovered if they are damaged, if the
 * destination was not closed cleanly, or if a source was not, because the adoption then removes the
 * clean shutdown marker.
 */
function tryLogDir(
  logDir: string,
  wereSourcesClosedCleanly: boolean,
  { configOf }: TrialOptions,
): TrialResult {
  const trial = new Trial(diskFileSystem, { endCheck: 'none' })
  if (existsSync(logDir)) {
    ensureNoBroker(diskFileSystem, logDir)
    if (!wereSourcesClosedCleanly) trial.fs.remove(join(logDir, CLEAN_SHUTDOWN_NAME))
    LogManager.open(logDir, { ...trial, configOf, brokerIsStopped: true }).abandon()
  }
  return trial.judge(NO_EVIDENCE)
}
