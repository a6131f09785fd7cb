import { Flags } from '@oclif/core'
import { join, resolve } from 'node:path'
import { EXIT } from '../cli/base/base-command.ts'
import { offsetFlag } from '../cli/flags/common.ts'
import { MultiPartitionRepairCommand } from '../cli/base/repair-command.ts'
import { remoteFlags } from '../cli/flags/remote.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import type { Source } from '../sources/locate/source.ts'
import { recoverEach } from '../operations/recover/run.ts'
import { refillEach } from '../operations/recover/refill/run.ts'
import { hasWork, type RepairResult } from '../operations/repair/result.ts'
import {
  replacementOf,
  salvagedName,
  salvagePartition,
  type SalvageResult,
} from '../operations/recover/salvage.ts'
import type { RepairOptions } from '../operations/repair/run-repair.ts'
import { startErrors } from '../operations/recover/start-errors.ts'
import { rollBackAt } from '../operations/recover/roll-back.ts'
import { repairTargets } from '../operations/repair/target.ts'
import { isDamagedPartition } from '../operations/verify/run.ts'
import { replacementText, salvageText } from '../render/repair/salvage.ts'
import type { PartitionError } from '../sources/error-json.ts'
import { runOnEachPartition } from '../operations/repair/each-partition.ts'
import { requireEmpty } from '../storage/index.ts'
import type { PartitionPath } from '../sources/locate/resolve-path.ts'
import { withConsent } from '../cli/question.ts'
import { planRevival, type RevivalPlan } from '../operations/recover/quorum/plan.ts'
import { type QuorumRevival, reviveQuorum } from '../operations/recover/quorum/run.ts'
import { revivalText } from '../render/repair/quorum.ts'
import type { RepairTextOptions } from '../render/repair/result.ts'
import { damageInResult } from '../sources/omission.ts'
import { survey } from '../sources/locate/survey.ts'

type Result = RepairResult | SalvageResult

export default class Recover extends MultiPartitionRepairCommand<Result> {
  static override summary = 'Repair a partition as a broker does after a crash.'
  static override description = `Checks every batch from the recovery point on, truncates the log at the first \
invalid one, and removes everything after it. It also finishes or undoes an interrupted compaction, and rebuilds \
indexes, leader epochs and producer snapshots. The result is byte for byte what Kafka 4.1 would produce.

If valid records follow the damage, or offsets are lost, the command leaves that partition unchanged and exits \
with 3, unless you agree in a terminal or give --accept-loss. --dry-run shows what is at stake. Everything that is removed is backed up in kafkats-cut-TIME inside the partition directory, and "kafkats restore" \
puts it back. Groups that are left beyond the log end and transactions that are left open are named, with the \
commands that mend them.

If a broker could not load the partition, nothing is changed and the exit status is 3. It is also 3 if a segment below the recovery point was cut short. For a log directory, the \
status is also 3 if anything else would keep a broker from starting, and the command only counts the partitions without findings \
unless you give --verbose.

--from OTHER loses nothing: it checks the whole log, and replaces damaged and missing batches by those of a replica, \
a mirror or a backup with the same history. It rebuilds a lost partition directory too. If some offsets are in none of them, it names these, changes nothing and \
exits with 3. With --accept-loss it then repairs the rest, and keeps every intact batch.

--salvage DIR leaves the source unchanged. It copies every valid batch from the log start on, before and after the damage, to a new \
partition in DIR and reports what is missing. For a log directory, it copies the partitions in which verify finds \
errors or warnings.

--only-voter revives a dynamic KRaft quorum that has lost its majority. Stop all nodes, name the log directory of a \
controller, and give --from the log directory or __cluster_metadata-0 of every other node. The controller gets the \
newest copy, and becomes the only voter.

A dry run \
exits with 3 if it finds damage; routine cleanup that a broker does at every startup does not count.`
  static override examples = [
    {
      description: 'Show what recovery would truncate, and why.',
      command: '<%= config.bin %> recover data/orders-0 --dry-run',
    },
    {
      description: 'Repair a partition after a crash.',
      command: '<%= config.bin %> recover data/orders-0',
    },
    {
      description: 'Replace damaged batches by those of a backup or another replica.',
      command: '<%= config.bin %> recover data/orders-0 --from backup',
    },
    {
      description: 'Copy everything that can still be read.',
      command: '<%= config.bin %> recover data/orders-0 --salvage saved',
    },
  ]
  static override flags = {
    'recovery-point': offsetFlag({
      summary: "Check from this offset on [default: the log directory's checkpoint, else 0].",
    }),
    from: Flags.string({
      summary: 'Take damaged and missing batches from this copy of the log; repeatable.',
      description:
        "A partition directory, a log directory or the parent of a cluster's, on the disk, in an archive or in S3.",
      helpValue: 'OTHER',
      multiple: true,
      multipleNonGreedy: true,
      exclusive: ['salvage'],
    }),
    salvage: Flags.string({
      summary: 'Copy the valid batches to new partitions in DIR instead.',
      description:
        'DIR must be absent or empty; a DIR named topic-partition becomes the partition.',
      helpValue: 'DIR',
      exclusive: ['backup-dir', 'no-backup', 'accept-loss', 'recovery-point'],
    }),
    'only-voter': Flags.boolean({
      summary: 'Make this node the only voter of its dynamic quorum instead.',
      exclusive: ['salvage', 'recovery-point', 'topic'],
    }),
    'take-back': Flags.boolean({
      summary: 'First remove what a killed import, copy or adopt has written.',
      exclusive: ['salvage', 'from', 'only-voter', 'dry-run', 'topic'],
    }),
    ...topicFlags,
    ...cutFlags,
    'remote-key': remoteFlags['remote-key'],
    's3-endpoint': remoteFlags['s3-endpoint'],
    'no-sign-request': remoteFlags['no-sign-request'],
  }

  override async run(): Promise<Result | QuorumRevival | readonly (Result | PartitionError)[]> {
    const { argv, flags } = await this.parse(Recover)

    const { salvage: salvageDir, from } = flags
    // In a plain recovery, without --from or --only-voter, the only possible loss is the truncation
    // that the command was run for, so --yes accepts it.
    const isPlain = from === undefined && !flags['only-voter']
    const options = {
      ...this.optionsOf(flags),
      acceptLoss: flags['accept-loss'] || (isPlain && flags.yes),
      acceptsCut: false,
      // The result of a recovery lists the losses itself, so they are not noted too.
      onLoss: undefined,
      recoveryPoint: flags['recovery-point'],
    }
    // A plain recovery and --from also take a partition whose directory is lost, to report or to
    // rebuild it.
    const takesLost = from !== undefined || (isPlain && salvageDir === undefined)
    // --take-back first removes what killed commands have written at each path. Only the paths at
    // which a log is left are then recovered.
    const paths = flags['take-back']
      ? argv.filter((path) => rollBackAt(String(path), options, (text) => this.note(text)))
      : argv
    if (flags['take-back'] && paths.length === 0) return []
    const source = this.sourceOf(paths, { ...flags, takesLost }, options)
    if (salvageDir !== undefined) return this.#salvage(source, salvageDir, options)
    const copies =
      // `byNameOnly` identifies each path by its name, and never by its contents.
      from && (await this.open(from, flags, { skipsDamage: false, byNameOnly: () => true }))
    if (flags['only-voter'])
      return this.#revive(planRevival(source, copies, options), options, this.layoutOf(flags))
    const results = await this.printRepairs(
      options,
      this.layoutOf(flags),
      (observers) =>
        copies === undefined
          ? recoverEach(source, options, observers)
          : refillEach(source, copies, options, observers),
      from && 'Repair the rest?',
    )
    // These are the errors that would still keep a broker from starting on a named log directory.
    const errors = Array.from(startErrors(source, results), ([logDir, error]) =>
      this.partitionError(logDir, error),
    )
    return errors.length === 0 ? results : [results, errors].flat()
  }

  async #revive(
    plan: RevivalPlan,
    options: RepairOptions,
    layout: RepairTextOptions,
  ): Promise<QuorumRevival> {
    const result = await withConsent(
      options.acceptLoss,
      'Revive the quorum with this metadata?',
      (acceptLoss) => reviveQuorum(plan, { ...options, acceptLoss }),
    )
    this.print(revivalText(result, layout))
    if (options.dryRun && hasWork(result))
      this.omissions.add(damageInResult('the metadata log needs repair'))
    return result
  }

  /**
   * Runs `--salvage`, which copies the valid batches into `salvageDir`. Of a named log directory it
   * copies only the damaged partitions, whereas a named partition directory is always copied.
   */
  async #salvage(
    source: Source,
    salvageDir: string,
    options: RepairOptions,
  ): Promise<Result | readonly (Result | PartitionError)[]> {
    const { fs, paths } = source
    requireEmpty(fs, salvageDir)
    survey(source, 'batches')
    const all = repairTargets(source)
    const named = new Set(paths.map((path) => resolve(path)))
    const targets = all.filter(({ dir }) => named.has(dir) || isDamagedPartition(fs, dir))
    const intact = all.length - targets.length
    if (targets.length === 0) {
      this.note(
        `nothing was copied, because every partition of ${paths.join(', ')} is intact; the findings of verify concern the log directory itself. To copy an intact partition, name its directory`,
      )
      this.setExitStatus(EXIT.failed)
    } else if (intact > 0) this.note(`intact partitions, not copied: ${intact}`)
    const isOne = paths.length === 1 && targets[0] !== undefined && named.has(targets[0].dir)
    const usable: SalvageResult[] = []
    const salvage = (target: PartitionPath): SalvageResult => {
      const to = isOne ? salvageDir : join(salvageDir, salvagedName(target))
      const result = salvagePartition(target, to, options)
      this.print(salvageText(result))
      if (result.batches === 0 && result.lostBytes.length > 0)
        this.omissions.add(damageInResult(`${target.displayPath} has no valid batch to salvage`))
      else if (!options.dryRun) usable.push(result)
      return result
    }
    const results = await this.printFailures((observers) =>
      runOnEachPartition(paths, targets, salvage, observers),
    )
    if (usable.length > 0) this.print(replacementText(usable.map(replacementOf)))
    return results
  }
}
