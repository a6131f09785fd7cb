import { Args } from '@oclif/core'
import { dirname } from 'node:path'
import { pendingSignals } from '../../base/concurrency/yield-every.ts'
import { KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { RepairRefusedError } from '../../sources/start-checks/refusal.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { Source, type SourceOptions } from '../../sources/locate/source.ts'
import {
  type TopicSettings,
  topicSettings,
  withheldText,
} from '../../sources/locate/topic-settings.ts'
import { Consequences } from '../../operations/groups/consequences.ts'
import {
  hasWork,
  type RepairResult,
  type RepairTarget,
  takesRecords,
} from '../../operations/repair/result.ts'
import { leaveDisk, onDisk, type RepairOptions } from '../../operations/repair/run.ts'
import { ensureAccepted } from '../../operations/repair/planned-losses.ts'
import { repairTarget } from '../../operations/repair/target.ts'
import type { EachObservers, OneOrList, RepairObservers } from '../../operations/repair/each.ts'
import { isHealthy, repairSummary } from '../../render/repair/summary.ts'
import { repairText, type TextLength } from '../../render/repair/result.ts'
import { settingsText } from '../../render/repair/settings.ts'
import { plural } from '../../render/format.ts'
import { wrap } from '../../render/wrap.ts'
import { BaseCommand, EXIT, exitStatusFor, type ExitStatus } from './base-command.ts'
import { nowOf } from '../flags/common.ts'
import { parseConfig } from '../flags/parse.ts'
import { partitionArgs } from './partitions-command.ts'
import type { RepairFlags } from '../flags/repair.ts'
import { agrees, asksFirst, withConsent } from '../question.ts'
import { damageInResult } from '../../sources/omission.ts'

/** A command that repairs, cuts or removes. */
export abstract class RepairCommand<R> extends BaseCommand<R> {
  static override enableJsonFlag = true
  protected readonly consequences = new Consequences()

  protected optionsOf(flags: RepairFlags): RepairOptions {
    const options = onDisk(
      {
        config: parseConfig(flags.config ?? []),
        now: nowOf(flags.now),
        kafkaVersion: flags['kafka-version'],
        dryRun: flags['dry-run'],
        backup: !flags['no-backup'],
        backupDir: flags['backup-dir'],
        brokerIsStopped: flags['broker-is-stopped'],
        acceptLoss: flags['accept-loss'],
        acceptsCut: flags.yes,
        followLinks: flags['follow-links'],
        // While a repair is planned, a signal may end the process at once. After that the partition
        // is finished first.
        beforeChange: () => this.interruption.hold(),
        onLoss: (text) => this.note(text),
      },
      (text) => this.note(text),
    )
    this.closeAtEnd({ close: () => leaveDisk(options) })
    return options
  }

  /** Repairs take their paths as they are on the disk. */
  protected sourceOf(
    paths: readonly unknown[],
    { topic, topics, partition, takesLost, takesFreeLogs }: SourceOptions,
    { fs }: RepairOptions,
  ): Source {
    return new Source(fs, paths.map(String), {
      topic,
      topics,
      partition,
      takesLost,
      takesFreeLogs,
      onNote: (text) => this.note(text),
      omissions: this.omissions,
    })
  }

  protected layoutOf({ verbose }: Pick<RepairFlags, 'verbose'>): TextLength {
    return { width: this.width, isVerbose: verbose }
  }

  protected override exitStatusOf(error: unknown): ExitStatus {
    return error instanceof RepairRefusedError ? EXIT.corrupt : exitStatusFor(error)
  }

  /** Shows a plan and asks. After a no it says that nothing was changed, which is a failure. */
  protected async confirms(plan: string): Promise<boolean> {
    if (await agrees(`${plan}Do it?`)) return true
    this.note('nothing was changed')
    this.setExitStatus(EXIT.failed)
    return false
  }

  /** Ends a dry run with the refusal that the repair itself would meet. */
  protected reportRefusal(ensure: () => void): void {
    try {
      ensure()
    } catch (error) {
      if (this.jsonEnabled()) this.setExitStatus(this.exitStatusOf(error))
      else this.reportError(error)
    }
  }

  /** Prints the errors of the partitions of a list, and ends it at a signal. What is wrong with a file of their log directory is printed once. */
  protected async printFailures<T>(work: (observers: EachObservers) => Promise<T>): Promise<T> {
    const inRoot = new Map<string, number>()
    const onFailure: EachObservers['onFailure'] = (error, target) => {
      const file = (error instanceof KafkatsError && error.file) || ''
      const before = inRoot.get(file) ?? 0
      if (dirname(file) === dirname(target.dir)) inRoot.set(file, before + 1)
      if (!this.jsonEnabled() && before === 0) this.reportError(error)
      this.setExitStatus(this.exitStatusOf(error))
    }
    const { interruption } = this
    const results = await work({
      onFailure,
      signal: interruption.signal,
      between: () => interruption.release(),
      betweenLocked: () => pendingSignals(),
    })
    await interruption.release()
    for (const [file, count] of inRoot) {
      if (count > 1 && !this.jsonEnabled())
        this.note(`the error for ${file} concerns ${plural(count - 1, 'other partition')}, too`)
    }
    return results
  }
}

/** What a command does with one partition. */
interface PartitionRepair<R> {
  /** Throws if the command does not work on the partition, before anything is printed. */
  readonly refuse?: (target: RepairTarget, options: RepairOptions) => void
  /** The settings that decide, of those that are known. */
  readonly settings?: (target: RepairTarget, options: RepairOptions) => RepairOptions['config']
  readonly repair: (target: PartitionPath, options: RepairOptions) => R
  readonly text?: (result: R, length?: TextLength) => string
}

/**
 * `truncate`, `compact` and `retain` on one partition directory. Its topic's settings come from the metadata log of the data
 * root, and `--config` goes before them. `L` is the result of a command that also takes a list of partitions.
 */
export abstract class PartitionRepairCommand<
  R extends RepairResult,
  L = never,
> extends RepairCommand<R | L> {
  static override args = {
    dir: Args.string({ description: 'A partition directory.', required: true, ignoreStdin: true }),
  }

  /**
   * Does the work on one partition and prints the result. In a terminal it first shows what will go, and asks; after a no the
   * result is that of a dry run.
   */
  protected async repairOne(
    path: string,
    flags: RepairFlags,
    { refuse, settings, repair, text = repairText }: PartitionRepair<R>,
  ): Promise<R> {
    const given = this.optionsOf(flags)
    const target = repairTarget(path, given.fs)
    this.sourceOf([path], {}, given).notePassedOver()
    const known = topicSettings(given.fs)(target.dir, given.config)
    const options = { ...given, config: known.applied }
    const layout = this.layoutOf(flags)
    refuse?.(target, options)
    if (settings !== undefined) this.#printSettings(() => settings(target, options), known)
    if (!options.dryRun && asksFirst(flags)) {
      const plan = this.consequences.addTo(repair(target, { ...options, dryRun: true }), target)
      const shown = text(plan, { ...layout, isQuestion: true })
      // Without consent the repair itself refuses to lose valid records, and names them.
      if ((plan.recordsRemoved ?? 0) > 0 || plan.lost !== undefined || plan.takesKeptRecords) {
        const warning = plan.takesKeptRecords ? 'This mirror may have their only copy. ' : ''
        options.acceptLoss = await agrees(`${shown}${warning}Do it?`)
      } else if (takesRecords(plan) && !(await this.confirms(shown))) return plan
    }
    const result = this.consequences.addTo(repair(target, options), target)
    this.print(text(result, layout))
    if (options.dryRun) this.reportRefusal(() => ensureAccepted([result], options))
    return result
  }

  /** Prints the settings that decide, before anything is done, and notes the defaults that would decide otherwise. */
  #printSettings(decide: () => RepairOptions['config'], known: TopicSettings): void {
    let settings: RepairOptions['config'] | undefined
    try {
      settings = decide()
      this.print(wrap(settingsText(settings, known.configs), this.width))
    } finally {
      // If the known settings do not suffice, any default may be the one that the user looks for.
      for (const each of known.withheld) {
        if (settings === undefined || (settings[each.name] ?? each.value) !== each.value)
          this.note(withheldText(each))
      }
    }
  }
}

/**
 * `recover` and `reindex`: any number of partitions. `--json` prints the result itself for one partition directory, and a
 * list of results for a log directory or several paths.
 */
export abstract class PartitionsRepairCommand<
  R extends { readonly partition: string },
> extends RepairCommand<OneOrList<R>> {
  static override strict = false
  static override args = partitionArgs

  /**
   * Runs the repair of all partitions with observers that ask before records go, and print each result. A dry run that finds
   * work ends with status 3, and so does a repair that leaves damage.
   */
  protected async printRepairs(
    options: RepairOptions,
    layout: TextLength,
    repairAll: (observers: RepairObservers) => Promise<OneOrList<RepairResult>>,
    question = options.backup
      ? 'Accept this loss, and keep what is removed in a backup?'
      : 'Accept this loss for good?',
  ): Promise<OneOrList<RepairResult>> {
    let damagedCount = 0
    const around: RepairObservers['around'] = async (repair) => {
      const result = await withConsent(options.acceptLoss, question, async (acceptLoss) => {
        try {
          return repair(acceptLoss)
        } catch (error) {
          // A signal ends the process at the question, and one that came earlier replaces it.
          if (error instanceof LossNotAcceptedError) {
            await this.interruption.release()
            this.interruption.signal.throwIfAborted()
          }
          throw error
        }
      })
      if (layout.isVerbose === true || !isHealthy(result))
        this.print(repairText(result, { ...layout, isNew: this.said.isNew }))
      const needsWork = hasWork(result) || (result.lacking ?? []).length > 0
      if (result.isStillDamaged === true || (options.dryRun && needsWork)) {
        const count = plural(++damagedCount, 'partition needs', 'partitions need')
        this.omissions.add(
          damageInResult(`${count} ${options.dryRun ? 'repair' : 'another repair'}`),
        )
      }
      return result
    }

    const { consequences } = this
    const results = await this.printFailures((observers) =>
      repairAll({ ...observers, around, consequences }),
    )
    if ('length' in results) {
      const done = results.flatMap((result) => ('error' in result ? [] : result))
      this.print(repairSummary(done, results.length - done.length, layout))
    } else if (layout.isVerbose !== true && isHealthy(results))
      this.print(repairText(results, layout))
    return results
  }
}
