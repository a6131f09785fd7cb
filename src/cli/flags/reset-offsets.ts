import { Flags, type Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../errors.ts'
import type { ResetGoal } from '../../operations/groups/new-offset.ts'
import type { ResetRequest, TopicScope } from '../../operations/groups/reset-offsets.ts'
import { offsetFlag, timeFlag } from './common.ts'
import { parseOffset } from './parse.ts'
import { repairFlags } from './repair.ts'

const OF_RESET = { helpGroup: 'RESET', dependsOn: ['reset-offsets'] }

/** The options of `kafka-consumer-groups.sh --reset-offsets`, under its names. */
export const resetFlags = {
  'reset-offsets': Flags.boolean({
    summary: 'Plan new offsets for the groups of --group.',
    helpGroup: 'RESET',
  }),
  topic: Flags.string({
    summary: 'Reset these partitions of a topic, or all of them; repeatable.',
    helpValue: 'TOPIC[:0,1]',
    multiple: true,
    multipleNonGreedy: true,
    ...OF_RESET,
  }),
  'all-topics': Flags.boolean({
    summary: 'Reset every partition for which the group has an offset.',
    exclusive: ['topic'],
    ...OF_RESET,
  }),
  'to-earliest': Flags.boolean({ summary: 'Go to the log start.', ...OF_RESET }),
  'to-latest': Flags.boolean({ summary: 'Go to the end of the log.', ...OF_RESET }),
  'to-offset': offsetFlag({ summary: 'Go to offset N.', ...OF_RESET }),
  'to-datetime': timeFlag({
    summary: 'Go to the first record at or after TIME, which is in UTC unless it has a zone.',
    ...OF_RESET,
  }),
  'shift-by': Flags.custom<bigint>({
    summary: 'Go N offsets forward, or back if N is negative.',
    helpValue: 'N',
    noCacheDefault: true,
    parse: (text) => Promise.resolve(parseShift(text)),
    ...OF_RESET,
  })(),
  execute: Flags.boolean({ summary: 'Write the planned offsets.', ...OF_RESET }),
  'dry-run': Flags.boolean({
    summary: 'Only print the plan, as without --execute.',
    exclusive: ['execute'],
    ...OF_RESET,
  }),
  'broker-is-stopped': Flags.boolean({
    ...repairFlags['broker-is-stopped'],
    dependsOn: ['reset-offsets'],
  }),
}

/** What the flags ask for. Throws InvalidArgumentError unless they name groups, partitions and one goal. */
export function resetRequestOf(
  flags: Omit<Interfaces.InferredFlags<typeof resetFlags>, 'json'> & {
    readonly group: readonly string[] | undefined
  },
  now: bigint,
): ResetRequest {
  const { group: groupIds = [], topic, 'to-offset': offset, 'shift-by': by } = flags
  const { 'to-datetime': timestamp } = flags
  if (groupIds.length === 0) throw new InvalidArgumentError('name the group to reset with --group')
  if (topic === undefined && !flags['all-topics']) {
    throw new InvalidArgumentError('name the partitions to reset with --topic or --all-topics')
  }
  // Kafka gives negative times other meanings.
  if (timestamp !== undefined && timestamp < 0n) {
    throw new InvalidArgumentError('--to-datetime is before 1970')
  }
  const goals: readonly (ResetGoal | false)[] = [
    flags['to-earliest'] && { kind: 'earliest' },
    flags['to-latest'] && { kind: 'latest' },
    offset !== undefined && { kind: 'offset', offset },
    timestamp !== undefined && { kind: 'time', timestamp },
    by !== undefined && { kind: 'shift', by },
  ]
  const [goal, other] = goals.filter((each) => typeof each === 'object')
  if (goal === undefined || other !== undefined) {
    throw new InvalidArgumentError(
      'give one of --to-earliest, --to-latest, --to-offset, --to-datetime and --shift-by',
    )
  }
  const scope = topic?.map(parseScope) ?? 'committed'
  return {
    groupIds,
    scope,
    goal,
    now,
    execute: flags.execute === true,
    brokerIsStopped: flags['broker-is-stopped'],
  }
}

function parseShift(text: string): bigint {
  const [, sign, digits] = /^([+-]?)(\d+)$/.exec(text.trim()) ?? []
  if (digits === undefined) {
    throw new InvalidArgumentError(`"${text}" is not a number of offsets, such as 10 or -10`)
  }
  return sign === '-' ? -parseOffset(digits) : parseOffset(digits)
}

function parseScope(text: string): TopicScope {
  const [, topic, list] = /^([^:]+)(?::(\d+(?:,\d+)*))?$/.exec(text.replaceAll(' ', '')) ?? []
  if (topic === undefined) {
    throw new InvalidArgumentError(`"${text}" names no partitions`, {
      hint: 'give a topic, or a topic with partitions such as orders:0,1',
    })
  }
  return { topic, partitions: list?.split(',').map(Number) }
}
