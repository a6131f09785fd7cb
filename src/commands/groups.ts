import { Args, Flags } from '@oclif/core'
import { LogDirCommand } from '../cli/base/log-dir-command.ts'
import type { CommandLine } from '../cli/flags/value-roles.ts'
import { connectionInsteadOf, summaryFlags } from '../cli/flags/cluster.ts'
import { nowFlag, nowOf } from '../cli/flags/common.ts'
import { Output } from '../cli/output.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import {
  groupsReading,
  type GroupSummary,
  listStoredGroups,
} from '../operations/groups/list-groups.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { groupsText, groupText, resetText } from '../render/summary/groups.ts'
import { resetFlags, resetRequestOf, topicChoicesOf } from '../cli/flags/reset-offsets.ts'
import { offsetsCsv } from '../operations/groups/offsets-file.ts'
import { DryRunDisk } from '../sources/dry-run/disk.ts'
import { type OffsetReset, resetOffsets } from '../operations/groups/reset-offsets.ts'
import { surveyedNodeOf } from '../sources/locate/survey.ts'

export default class Groups extends LogDirCommand<readonly GroupSummary[] | OffsetReset> {
  static override summary = 'List consumer groups with their lag, or reset their offsets.'
  static override description = `Lists the classic, consumer, share and streams groups of a log directory, with \
their members and committed offsets. It reads __consumer_offsets and __share_group_state as a coordinator does at \
startup. If the node has several log directories, name them all. --group shows one group in detail.

The lag is the high watermark minus the committed offset, as in Kafka's tool; for a share group, completed records \
do not count. The command points out a lag that consists only of transaction markers or aborted records. It also \
points out offsets of deleted topics, offsets that are about to expire, and offsets whose records were deleted.

"behind" is the lag in time, and lagMs in JSON: the age of the first record that the group has not read. Markers and \
aborted records do not count. On a cluster it is left out for the topics that the user may not read.

--bootstrap-server asks a running cluster instead, which does not report when an offset was committed.

--reset-offsets moves a group's offsets, with the options of kafka-consumer-groups.sh. It prints the plan, and writes \
only with --execute; otherwise the command is read-only. An offset outside a log is replaced by the log's start or \
end. In a running cluster, the group must have no members. In a log directory, the broker must be stopped, and the \
group's partition of __consumer_offsets must have no other replica, which would overwrite the new offsets.

The rows of --export and --from-file are topic,partition,offset for one --group, and otherwise \
group,topic,partition,offset. Groups and rows that are left out get a note.`
  static override examples = [
    {
      description: 'List the groups and their lag.',
      command: '<%= config.bin %> groups data',
    },
    {
      description: "Show one group's lag in each partition.",
      command: '<%= config.bin %> groups data --group billing',
    },
    {
      description: 'Plan to read a topic again; add --execute to do it.',
      command:
        '<%= config.bin %> groups data --group billing --reset-offsets --topic payments --to-earliest',
    },
    {
      description: 'Print the offsets of all groups as CSV, which --from-file restores.',
      command:
        '<%= config.bin %> groups data --reset-offsets --all-groups --all-topics --to-current --export',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    root: Args.string({
      description: 'A log directory; the other log directories of the node may follow.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    group: Flags.string({ summary: 'Show or reset this group.', helpValue: 'ID', multiple: true }),
    ...resetFlags,
    now: nowFlag,
    ...summaryFlags,
  }

  protected override sourceCount({ argv, flags }: CommandLine): number {
    // With --execute the log directories are written to, so they are not mere sources.
    return flags['execute'] === true ? 0 : argv.length
  }

  override async run(): Promise<readonly GroupSummary[] | OffsetReset> {
    const { argv, flags } = await this.parse(Groups)
    const onNote = (text: string): void => this.note(text)
    const isDryRun = flags['reset-offsets'] && !flags.execute
    const disk = isDryRun ? this.closeAtEnd(new DryRunDisk({ onNote, isRepair: false })) : undefined
    const source = await this.open(argv, { ...flags, topic: undefined }, { disk })
    const connection = connectionInsteadOf(argv, flags)
    if (flags['all-groups'] && flags.group !== undefined) {
      this.note('--group overrides --all-groups, so the other groups are left out')
    }
    if (flags['reset-offsets']) {
      const beforeChange = (): void => void this.interruption.deferSignals()
      const request = { ...resetRequestOf(flags, nowOf(flags.now)), beforeChange }
      source.requireOneNode()
      const resetResult =
        connection === undefined
          ? resetOffsets(surveyedNodeOf(source), request)
          : await (
              await import('../operations/cluster/reset-offsets.ts')
            ).resetOffsetsInCluster(connection, request, {
              onError: (error) => this.reportError(error),
            })
      const reset = {
        ...resetResult,
        notes: resetResult.notes.map((text) => source.toDisplayText(text)),
      }
      if (flags.export) await this.#export(reset, flags.group?.length !== 1)
      else this.print(resetText(reset, { width: this.tableWidth, color: this.color }))
      // Groups that read the same partition get the same note about it, which `note` prints only
      // once.
      for (const text of reset.notes) this.note(text)
      return reset
    }
    const { tableWidth: width, color } = this
    const { group: ids, now } = flags
    return this.printSummary(
      async (options) => {
        const topics = topicChoicesOf(flags.topic)
        const all =
          connection === undefined
            ? await listStoredGroups(source, { ...options, now }, { groupIds: ids, topics })
            : await (
                await import('../operations/cluster/summary/groups.ts')
              ).groupsOfCluster(connection, { ...options, only: ids, topics, now })
        return groupsReading(ids?.map((id) => groupNamed(all, id)) ?? all, topics)
      },
      (groups) =>
        ids === undefined
          ? groupsText(groups, { width, color })
          : groups.map((group) => groupText(group, { width, color })).join('\n'),
    )
  }

  async #export({ offsets, executed }: OffsetReset, hasGroups: boolean): Promise<void> {
    const output = new Output('data')
    await output.write(offsetsCsv(offsets, { hasGroups }))
    await output.end()
    if (offsets.length === 0) this.note('there are no offsets to reset')
    else if (executed) this.note('the new offsets are committed')
  }
}

function groupNamed(all: readonly GroupSummary[], id: string): GroupSummary {
  const found = all.find(({ groupId }) => groupId === id)
  if (found !== undefined) return found
  const names = all.slice(0, 10).map(({ groupId }) => shellQuoted(groupId))
  throw new InvalidArgumentError(`there is no group ${id}`, {
    hint:
      names.length === 0
        ? 'no group has committed an offset here'
        : `there are ${names.join(', ')}`,
  })
}
