/**
 * The base classes of the commands that change the files of a stopped log: `recover`, `reindex`,
 * `truncate`, `compact`, `retain`, `erase` and `restore`. All of these count as repairs here. A
 * repair is first planned as a dry run, and its plan has the same type as its result. The classes
 * turn flags into `RepairOptions`, ask the user before records are lost, and print the results. The
 * work itself is in operations/repair/run-repair.ts.
 */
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
} from '../../sources/locate/partition/topic-settings.ts'
import { ConsumerImpact } from '../../operations/groups/consumer-impact.ts'
import {
  hasWork,
  type RepairResult,
  type RepairTarget,
  removesRecords,
} from '../../operations/repair/result.ts'
import {
  closeRepairOptions,
  openRepairOptions,
  type RepairOptions,
} from '../../operations/repair/run-repair.ts'
import { ensureAccepted } from '../../operations/repair/planned-losses.ts'
import { repairTarget } from '../../operations/repair/target.ts'
import type {
  EachObservers,
  OneOrList,
  RepairObservers,
} from '../../operations/repair/each-partition.ts'
import { isHealthy, repairSummary } from '../../render/repair/summary.ts'
import {
  closingText,
  partitionText,
  repairText,
  type RepairTextOptions,
} from '../../render/repair/result.ts'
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

/** A command that repairs a log, truncates it or removes records from it. */
export abstract class RepairCommand<R> extends BaseCommand<R> {
  static override enableJsonFlag = true
  /** Adds to a result what the shorter log means for consumer groups and open transactions. */
  protected readonly consequences = new ConsumerImpact()

  /**
   * Builds the options of a repair from its flags. The file system in them is released when the
   * command ends.
   */
  protected optionsOf(flags: RepairFlags): RepairOptions {
    const options = openRepairOptions(
      {
        config: parseConfig(flags.config ?? []),
        now: nowOf(flags.now),
        kafkaVersion: flags['kafka-version'],
        dryRun: flags['dry-run'],
        backup: !flags['no-backup'],
        backupDir: flags['backup-dir'],
        brokerIsStopped: flags['broker-is-stopped'],
        acceptLoss: flags['accept-loss'],
        // A cut is recovery's removal of the valid records that follow damage. Unlike
        // --accept-loss, --yes does not give up lost offsets.
        acceptsCut: flags.yes,
        followLinks: flags['follow-links'],
        // While a repair is being planned, a signal may end the process at once. From the first
        // change on, signals are deferred until the partition is finished.
        beforeChange: () => this.interruption.deferSignals(),
        onLoss: (text) => this.note(text),
      },
      (text) => this.note(text),
    )
    this.closeAtEnd({ close: () => closeRepairOptions(options) })
    return options
  }

  /**
   * Resolves the paths of a repair. Unlike {@link open}, it takes them as plain paths on the disk,
   * and opens no buckets or archives.
   */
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

  protected layoutOf({ verbose }: Pick<RepairFlags, 'verbose'>): RepairTextOptions {
    return { width: this.width, isVerbose: verbose }
  }

  protected override exitStatusOf(error: unknown): ExitStatus {
    return error instanceof RepairRefusedError ? EXIT.corrupt : exitStatusFor(error)
  }

  /**
   * Shows a plan, and returns whether the user agrees to it. After a no, it notes that nothing was
   * changed and sets exit status 1.
   */
  protected async confirms(plan: string): Promise<boolean> {
    if (await agrees(`${plan}Do it?`)) return true
    this.note('nothing was changed')
    this.setExitStatus(EXIT.failed)
    return false
  }

  /**
   * Runs the check `ensure` at the end of a dry run, and reports its error, which is the refusal
   * that the real repair would end with.
   */
  protected reportRefusal(ensure: () => void): void {
    try {
      ensure()
    } catch (error) {
      if (this.jsonEnabled()) this.setExitStatus(this.exitStatusOf(error))
      else this.reportError(error)
    }
  }

  /**
   * Runs `work` over a list of partitions, with observers that print the error of each failing
   * partition and that end the list at a signal. An error about a file of the log directory itself
   * is printed once, followed by the number of other partitions that it affects.
   */
  protected async printFailures<T>(work: (observers: EachObservers) => Promise<T>): Promise<T> {
    const failuresByFile = new Map<string, number>()
    const onFailure: EachObservers['onFailure'] = (error, target) => {
      const file = (error instanceof KafkatsError && error.file) || ''
      const before = failuresByFile.get(file) ?? 0
      // A file beside the partition's directory belongs to the log directory, so only its errors
      // are counted and not repeated.
      if (dirname(file) === dirname(target.dir)) failuresByFile.set(file, before + 1)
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
    for (const [file, count] of failuresByFile) {
      if (count > 1 && !this.jsonEnabled())
        this.note(`the error for ${file} concerns ${plural(count - 1, 'other partition')}, too`)
    }
    return results
  }
}

/** The callbacks with which a command repairs one partition. */
interface PartitionRepair<R> {
  /**
   * Throws if the command cannot work on this partition. It is called before anything is printed.
   */
  readonly refuse?: (target: RepairTarget, options: RepairOptions) => void
  /**
   * Picks from the known topic configs those that decide what the command does. They are printed
   * before the work.
   */
  readonly settings?: (target: RepairTarget, options: RepairOptions) => RepairOptions['config']
  readonly repair: (target: PartitionPath, options: RepairOptions) => R
  readonly text?: (result: R, length?: RepairTextOptions) => string
}

/**
 * The base class of `truncate`, `compact` and `retain`, which work on one partition directory. The
 * topic's configs come from the metadata log of the log directory, and `--config` overrides them.
 * `L` is the result of a command that also takes a list of partitions.
 */
export abstract class PartitionRepairCommand<
  R extends RepairResult,
  L = never,
> extends RepairCommand<R | L> {
  static override args = {
    dir: Args.string({ description: 'A partition directory.', required: true, ignoreStdin: true }),
  }

  /**
   * Repairs one partition, and prints the result. In a terminal it first shows what would be
   * removed, and asks. If the user declines, nothing is changed: either the dry run's result is
   * returned, or the repair throws because the loss was not accepted.
   */
  protected async repairOne(
    path: string,
    flags: RepairFlags,
    { refuse, settings, repair, text = repairText }: PartitionRepair<R>,
  ): Promise<R> {
    const givenOptions = this.optionsOf(flags)
    const target = repairTarget(path, givenOptions.fs)
    this.sourceOf([path], {}, givenOptions).noteSkippedEntries()
    const knownSettings = topicSettings(givenOptions.fs)(target.dir, givenOptions.config)
    const options = { ...givenOptions, config: knownSettings.applied }
    const layout = this.layoutOf(flags)
    refuse?.(target, options)
    if (settings !== undefined) this.#printSettings(() => settings(target, options), knownSettings)
    if (!options.dryRun && asksFirst(flags)) {
      const plan = this.consequences.addTo(repair(target, { ...options, dryRun: true }), target)
      const planText = text(plan, { ...layout, isQuestion: true })
      // This branch asks for consent to a loss: valid records that recovery would remove, lost
      // offsets, or records that a mirror is meant to keep. A no needs no handling here. Without
      // consent the repair itself refuses to lose valid records, and names them. The other branch
      // confirms a removal that the user has asked for.
      if ((plan.recordsRemoved ?? 0) > 0 || plan.lost !== undefined || plan.takesKeptRecords) {
        const warning = plan.takesKeptRecords ? 'This mirror may have their only copy. ' : ''
        options.acceptLoss = await agrees(`${planText}${warning}Do it?`)
      } else if (removesRecords(plan) && !(await this.confirms(planText))) return plan
    }
    const result = this.consequences.addTo(repair(target, options), target)
    this.print(text(result, layout))
    if (options.dryRun) this.reportRefusal(() => ensureAccepted([result], options))
    return result
  }

  /**
   * Prints the configs that decide the repair, before anything is done. It also notes each withheld
   * default that would decide otherwise. A default of the broker or the cluster is withheld if
   * applying it could remove more records (sources/locate/partition/topic-settings.ts).
   */
  #printSettings(decide: () => RepairOptions['config'], known: TopicSettings): void {
    let settings: RepairOptions['config'] | undefined
    try {
      settings = decide()
      this.print(wrap(settingsText(settings, known.configs), this.width))
    } finally {
      // If `decide` has thrown because the known configs do not suffice, all withheld defaults are
      // noted, since the user may be looking for any of them.
      for (const each of known.withheld) {
        if (settings === undefined || (settings[each.name] ?? each.value) !== each.value)
          this.note(withheldText(each))
      }
    }
  }
}

/**
 * The base class of `recover` and `reindex`, which take any number of partitions. `--json` prints
 * the result itself for one partition directory, and a list of results for a log directory or
 * several paths.
 */
export abstract class MultiPartitionRepairCommand<
  R extends { readonly partition: string },
> extends RepairCommand<OneOrList<R>> {
  static override strict = false
  static override args = partitionArgs

  /**
   * Runs `repairAll` with observers that ask before records are lost, and that print the result of
   * each partition. The exit status is 3 if a dry run finds work to do, or if a repair leaves
   * damage.
   */
  protected async printRepairs(
    options: RepairOptions,
    layout: RepairTextOptions,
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
          // Stop deferring signals, so that one can end the process while the question waits. If a
          // signal has already arrived, the question is not asked.
          if (error instanceof LossNotAcceptedError) {
            await this.interruption.release()
            this.interruption.signal.throwIfAborted()
          }
          throw error
        }
      })
      if (layout.isVerbose === true || !isHealthy(result)) this.print(partitionText(result, layout))
      // `lacking` has the lost offsets that no source of `recover --from` could supply.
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
    // A list of results ends with a summary. A single healthy result has not been printed yet.
    if ('length' in results) {
      const done = results.flatMap((result) => ('error' in result ? [] : result))
      this.print(repairSummary(done, results.length - done.length, layout))
    } else if (layout.isVerbose !== true && isHealthy(results))
      this.print(repairText(results, layout))
    else this.print(closingText([results], layout))
    return results
  }
}
