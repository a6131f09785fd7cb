import { Flags } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import {
  ASSIGNOR_NAMES,
  simulate,
  type GroupChange,
  type RebalanceProtocol,
} from '../operations/assign/run.ts'
import { assignText, changeText } from '../render/assign-text.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { commaList } from '../base/text/comma-list.ts'
import { nameLike } from '../base/text/name-like.ts'
import { MAX_NEW_PARTITIONS } from '../base/partition-limit.ts'

/**
 * One round of a rebalance, as `--json` prints it. `members` maps each member id to its partitions,
 * by topic.
 */
interface StepResult {
  readonly change: string | null
  readonly round: number
  readonly moved: number
  readonly paused: number
  readonly members: Readonly<Record<string, Readonly<Record<string, readonly number[]>>>>
}

export default class Assign extends BaseCommand<readonly StepResult[]> {
  static override summary = 'Show which member of a consumer group gets which partitions.'
  static override description = `Runs Kafka's assignors for a group whose members subscribe to all topics, and shows \
which partitions move when members join and leave. It needs no broker and no data.

With the classic protocol, a client assigns the partitions with range, roundrobin, sticky or cooperative-sticky. \
All but cooperative-sticky pause every member during a rebalance. With the consumer protocol (KIP-848), the broker \
assigns them with uniform or range. A round is one rebalance, or one heartbeat of each member.`
  static override examples = [
    {
      description: 'Start with three members, and let the first one leave.',
      command:
        '<%= config.bin %> assign --members c1,c2,c3 --topic orders:12 --assignor cooperative-sticky --then=-c1',
    },
    {
      description: 'Let the broker assign, add a member, and then add partitions.',
      command:
        '<%= config.bin %> assign --protocol consumer --members c1,c2 --topic orders:6 --then +c3 --then orders:8',
    },
  ]
  static override enableJsonFlag = true
  static override flags = {
    members: Flags.string({
      summary: 'Start with these member ids, separated by commas.',
      required: true,
      helpValue: 'ID,ID',
    }),
    topic: Flags.string({
      summary: 'A topic and its number of partitions; repeatable.',
      required: true,
      multiple: true,
      multipleNonGreedy: true,
      helpValue: 'NAME:COUNT',
    }),
    protocol: Flags.string({
      summary: 'Use this group protocol.',
      options: ['classic', 'consumer'],
      default: 'classic',
    }),
    assignor: Flags.string({
      summary: 'Use this assignor [default: range, or uniform with the consumer protocol].',
      helpValue: 'NAME',
    }),
    then: Flags.string({
      summary: 'Apply a change: +ID joins, -ID leaves, and NAME:COUNT resizes a topic; repeatable.',
      multiple: true,
      multipleNonGreedy: true,
      helpValue: 'CHANGE',
    }),
  }

  override async run(): Promise<readonly StepResult[]> {
    const { flags } = await this.parse(Assign)
    const protocol = flags.protocol as RebalanceProtocol
    const names = ASSIGNOR_NAMES[protocol]
    const typed = flags.assignor ?? names[0] ?? ''
    const assignor = nameLike(typed, names) ?? typed
    if (!names.includes(assignor)) {
      const [other] = Object.entries(ASSIGNOR_NAMES).find(([, all]) => all.includes(assignor)) ?? []
      const elsewhere = other === undefined ? '' : `; --protocol ${other} has ${assignor}`
      throw new InvalidArgumentError(`the ${protocol} protocol has no assignor ${assignor}`, {
        hint: `it has ${names.join(', ')}${elsewhere}`,
      })
    }
    const steps = simulate({
      protocol,
      assignor,
      members: [...new Set(commaList(flags.members))],
      topics: new Map(flags.topic.map(topicOf)),
      changes: (flags.then ?? []).map(changeOf),
    })
    this.print(assignText(steps, { width: this.tableWidth, color: this.color }))
    return steps.map(({ change, round, moved, paused, members }) => ({
      change: change === undefined ? null : changeText(change),
      round,
      moved,
      paused,
      members: Object.fromEntries(
        members.map(({ memberId, assigned }) => [memberId, Object.fromEntries(assigned)]),
      ),
    }))
  }
}

function topicOf(text: string): [name: string, count: number] {
  const [, name, digits] = /^([^:]*[^: ]) *: *(\d+)$/.exec(text.trim()) ?? []
  const count = Number(digits)
  if (name !== undefined && count <= MAX_NEW_PARTITIONS) return [name, count]
  throw new InvalidArgumentError(`${JSON.stringify(text)} is not a topic with its partitions`, {
    hint: `give a topic as NAME:PARTITIONS, such as orders:12, with at most ${MAX_NEW_PARTITIONS} partitions`,
  })
}

function changeOf(text: string): GroupChange {
  const [, sign, memberId] = /^([+-]) *(.+)$/.exec(text.trim()) ?? []
  if (memberId !== undefined) return { kind: sign === '+' ? 'join' : 'leave', memberId }
  const [topic, count] = topicOf(text)
  return { kind: 'partitions', topic, count }
}
