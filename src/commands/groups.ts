import { Args, Flags } from '@oclif/core'
import { RootCommand } from '../cli/base/root-command.ts'
import { connectionInsteadOf, summaryFlags } from '../cli/flags/cluster.ts'
import { nowFlag, nowOf } from '../cli/flags/common.ts'
import { InvalidArgumentError } from '../errors.ts'
import { groups } from '../operations/library/groups.ts'
import type { GroupSummary } from '../operations/summary/groups.ts'
import { shellQuoted } from '../text/shell-quoted.ts'
import { groupsText, groupText, resetText } from '../render/summary/groups.ts'
import { resetFlags, resetRequestOf } from '../cli/flags/reset-offsets.ts'
import { type OffsetReset, resetOffsets } from '../operations/groups/reset-offsets.ts'

export default class Groups extends RootCommand<readonly GroupSummary[] | OffsetReset> {
  static override summary = 'List consumer groups with their lag, or reset their offsets.'
  static override description = `Reads the groups of a log directory from __consumer_offsets and __share_group_state, as a coordinator does \
when it starts: classic, consumer, share and streams groups, with members and committed offsets. The lag is the number \
of offsets between a committed offset and the high watermark of the log beside it, as Kafka's tool counts it; records that a share group \
has done do not count. Transaction markers and aborted records have offsets too: a lag that holds nothing else is named.

Offsets of deleted topics, offsets that a broker is about to remove for their age, and offsets whose \
records are gone are named. --group shows one group with its members and partitions. Name all log directories of a node that has several.

--bootstrap-server asks the coordinators of a running cluster instead. They do not tell when an offset was committed.

--reset-offsets moves the offsets of a group while the broker is stopped, with the options of kafka-consumer-groups.sh. \
It prints the plan, and writes only with --execute; without that the command is read-only. An offset outside of a log becomes its \
start or its end. A group whose partition of __consumer_offsets has other replicas is refused, because offsets that are written \
to one replica are lost when another one leads.`
  static override examples = [
    {
      description: 'Who reads from this broker, and how far behind.',
      command: '<%= config.bin %> groups data',
    },
    {
      description: 'One group, partition by partition.',
      command: '<%= config.bin %> groups data --group billing',
    },
    {
      description: 'What reading a topic again would change; --execute does it.',
      command:
        '<%= config.bin %> groups data --group billing --reset-offsets --topic payments --to-earliest',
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

  override async run(): Promise<readonly GroupSummary[] | OffsetReset> {
    const { argv, flags } = await this.parse(Groups)
    const connection = connectionInsteadOf(argv, flags)
    if (flags['reset-offsets']) {
      if (connection !== undefined) {
        throw new InvalidArgumentError(
          '--reset-offsets works on the log directory of a stopped broker',
          {
            hint: 'on a running cluster, kafka-consumer-groups.sh takes the same options',
          },
        )
      }
      const request = resetRequestOf(flags, nowOf(flags.now))
      const reset = resetOffsets(this.nodeAt(argv as string[]), request)
      this.print(resetText(reset, { width: this.width, color: this.color }))
      for (const text of reset.notes) this.note(text)
      return reset
    }
    const { width, color } = this
    const { group: ids, now } = flags
    return this.printSummary(
      async (options) => {
        const all =
          connection === undefined
            ? await groups(argv as string[], { ...options, now })
            : await (
                await import('../client/summary/groups.ts')
              ).groupsOfCluster(connection, { ...options, only: ids })
        return ids?.map((id) => groupNamed(all, id)) ?? all
      },
      (shown) =>
        ids === undefined
          ? groupsText(shown, { width, color })
          : shown.map((group) => groupText(group, { width, color })).join('\n'),
    )
  }
}

function groupNamed(all: readonly GroupSummary[], id: string): GroupSummary {
  const found = all.find(({ groupId }) => groupId === id)
  if (found !== undefined) return found
  const names = all.slice(0, 10).map(({ groupId }) => shellQuoted(groupId))
  throw new InvalidArgumentError(`there is no group ${id}`, {
    hint: names.length === 0 ? 'no group ever committed here' : `there are ${names.join(', ')}`,
  })
}
