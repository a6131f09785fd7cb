import { Args } from '@oclif/core'
import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { asksFirst, withConsent } from '../cli/question.ts'
import { cutFlags, type RepairFlags } from '../cli/flags/repair.ts'
import {
  type IsShownInFull,
  refuseTieredRetention,
  retainPartition,
  type RetentionPass,
  retentionSettings,
} from '../operations/retain/partition.ts'
import {
  dueTargets,
  ensureRoomForBackups,
  freesNoSpace,
  planRetention,
  retainTarget,
  type RetentionOutcome,
  type RetentionTarget,
  retentionTargets,
} from '../operations/retain/run.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { runOnEachPartition } from '../operations/repair/each-partition.ts'
import {
  type PlannedRetention,
  refuseUnknownTopics,
  retentionImpact,
} from '../operations/retain/impact.ts'
import type { RepairOptions } from '../operations/repair/run-repair.ts'
import { ensureAccepted } from '../operations/repair/planned-losses.ts'
import { repairText, sizeEffects } from '../render/repair/result.ts'
import { isPrintedInFull, retentionText } from '../render/repair/retention.ts'
import { remainingSpaceNotes, retentionWarnings } from '../render/repair/retention-notes.ts'
import type { PartitionError } from '../sources/error-json.ts'
import type { Source } from '../sources/locate/source.ts'
import { repairCommand } from '../sources/hints.ts'

type RetentionList = readonly (RetentionOutcome | PartitionError)[]

export default class Retain extends PartitionRepairCommand<RetentionPass, RetentionList> {
  static override strict = false
  static override summary = 'Remove the segments that exceed the retention limits.'
  static override description = `Runs retention once, as a broker does. It removes whole segments from the start of \
the log if they lie below the log start offset, exceed retention.bytes, or have no record newer than retention.ms. \
Nothing at or above the high watermark is removed. With cleanup.policy=compact, only segments below the log start \
offset are removed.

The limits come from the topic's configs in the metadata log, and --config overrides them. At least one of \
cleanup.policy, retention.ms and retention.bytes must be known. Kafka's default of seven days is not assumed, \
because it could delete data that you meant to keep. Without a cleanup.policy, the command spares the topics in \
cleaner-offset-checkpoint and the internal topics of Kafka, Connect, Streams and the schema registry; \
--config cleanup.policy=delete overrides that.

For log directories or several partitions, the command shows what each topic frees, the largest first, and asks once \
in a terminal. It leaves compacted, internal and tiered topics untouched, whatever --config says. Topics with \
cleanup.policy=compact,delete and the command topic of ksqlDB lose only what their own limits remove. A single topic \
that you name, with --topic or by its directories, is treated like one partition. --json then prints a list. Without \
a metadata log, which says what is compacted, a whole log directory needs --topic, --yes or an answer in a terminal.

The removed segments are backed up in kafkats-cut-TIME inside the partition directory. No disk space is freed until \
you delete that backup, unless you give --no-backup or a --backup-dir on another disk. With either, the command \
needs no free space. In a log directory, the command updates \
log-start-offset-checkpoint.`
  static override examples = [
    {
      description: 'Show what would be removed to keep 100 KB of the log.',
      command: '<%= config.bin %> retain data/orders-0 --config retention.bytes=100000 --dry-run',
    },
    {
      description: 'Remove what is more than a day older than the given time.',
      command:
        '<%= config.bin %> retain data/orders-0 --config retention.ms=86400000 --now 2026-01-02T00:04:00Z',
    },
    {
      description: 'Show what each topic would free if its partitions kept 100 KB.',
      command:
        '<%= config.bin %> retain data --config retention.bytes=100000 --no-backup --dry-run',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'Partition directories, or log directories.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = { ...topicFlags, ...cutFlags }

  override async run(): Promise<RetentionPass | RetentionList> {
    const { args, argv, flags } = await this.parse(Retain)
    const options = this.optionsOf(flags)
    const source = this.sourceOf(argv, flags, options)
    // The kind `data-root` is a log directory.
    if (argv.length > 1 || source.chosen[0]?.kind === 'data-root')
      return this.#retainAll(source, options, flags)
    return this.repairOne(args.dir, flags, {
      refuse: refuseTieredRetention,
      settings: retentionSettings,
      text: (pass, layout) => repairText(pass, layout, sizeEffects(pass)),
      repair: (target, known) => {
        const plan = retainPartition(target, known)
        this.#noteForecast([{ target, plan }], options)
        return plan
      },
    })
  }

  /**
   * Prints the warnings about what the planned retention will remove, and the notes on disk space
   * that it will not free.
   */
  #noteForecast(planned: readonly PlannedRetention[], { config }: RepairOptions): void {
    const impact = retentionImpact(planned, config)
    for (const text of retentionWarnings(impact, repairCommand)) this.note(text)
    if (!this.jsonEnabled())
      for (const text of remainingSpaceNotes(impact, repairCommand)) this.note(text)
  }

  /**
   * Runs retention on a log directory or on several partitions. It plans all of them first, asks
   * once, and then changes those that have something to remove.
   */
  async #retainAll(
    source: Source,
    options: RepairOptions,
    flags: RepairFlags,
  ): Promise<RetentionList> {
    const layout = this.layoutOf(flags)
    const text = (list: RetentionList, isQuestion = false): string =>
      retentionText(
        list.flatMap((each) => ('error' in each ? [] : each)),
        { ...layout, tableWidth: this.tableWidth, isQuestion, keepsSpace: freesNoSpace(options) },
      )
    const isShownInFull =
      (target: RetentionTarget): IsShownInFull =>
      (pass) =>
        this.jsonEnabled() || isPrintedInFull(this.consequences.addTo(pass, target), layout)
    const targets = retentionTargets(source, options)
    const results = await this.#each(source, targets, (target) =>
      planRetention(target, options, isShownInFull(target)),
    )
    const planned = targets.flatMap((target) => {
      const plan = results.get(target.displayPath)
      return plan === undefined || 'error' in plan ? [] : { target, plan }
    })
    const asks = asksFirst(flags)
    const isAgreed = options.acceptLoss === true || options.acceptsCut === true
    // Without a metadata log nothing says which topics are compacted, so that case needs consent by
    // a flag or by an answer.
    if (!options.dryRun && !isAgreed && !asks) refuseUnknownTopics(planned)
    this.#noteForecast(planned, options)
    // The due partitions have something to remove. A `spared` one is left untouched, for example
    // because it is compacted, and has no retention pass.
    const due = dueTargets(planned)
    const passes = planned.flatMap(({ plan }) => ('spared' in plan ? [] : plan))
    if (!options.dryRun && due.length > 0) {
      const plans = [...results.values()]
      const acceptLoss = await withConsent(
        options.acceptLoss,
        'Accept this loss?',
        (acceptLoss) => {
          ensureAccepted(passes, { ...options, acceptLoss })
          return acceptLoss
        },
      )
      ensureRoomForBackups(due, options)
      if (asks && !(await this.confirms(text(plans, true)))) return plans
      const done = await this.#each(source, due, (target) =>
        retainTarget(target, { ...options, acceptLoss }, isShownInFull(target)),
      )
      for (const [partition, result] of done) results.set(partition, result)
    }
    this.print(text([...results.values()]))
    if (options.dryRun) {
      this.reportRefusal(() => {
        if (!isAgreed) refuseUnknownTopics(planned)
        ensureAccepted(passes, options)
      })
    }
    return [...results.values()]
  }

  /**
   * Runs `work` on each partition, and adds the consequences for consumers to its result. A failing
   * partition does not stop the others.
   * @returns the result or the error of each partition, by its display path
   */
  async #each(
    { paths }: Source,
    targets: readonly RetentionTarget[],
    work: (target: RetentionTarget) => RetentionOutcome,
  ): Promise<Map<string, RetentionList[number]>> {
    const withConsequences = (target: RetentionTarget): RetentionOutcome => {
      const outcome = work(target)
      return 'spared' in outcome ? outcome : this.consequences.addTo(outcome, target)
    }
    const results = await this.printFailures((observers) =>
      runOnEachPartition(paths, targets, withConsequences, observers),
    )
    return new Map([results].flat().map((each) => [each.partition, each]))
  }
}
