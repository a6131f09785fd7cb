/**
 * The flags of `kafkats groups --reset-offsets`, and the functions that turn them into a request
 * for the reset.
 */
import { Flags, type Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { ResetGoal } from '../../operations/groups/new-offset.ts'
import { readOffsetsFile } from '../../operations/groups/offsets-file.ts'
import type { TopicScope } from '../../operations/groups/plan-reset.ts'
import type { ResetRequest } from '../../operations/groups/reset-offsets.ts'
import type { TopicChoice } from '../../sources/locate/source.ts'
import { offsetFlag, timeFlag } from './common.ts'
import { parseOffset } from './parse.ts'
import { repairFlags } from './repair.ts'

const RESET_OPTIONS = { helpGroup: 'RESET', dependsOn: ['reset-offsets'] }

/** The options of `kafka-consumer-groups.sh --reset-offsets`, under the same names. */
export const resetFlags = {
  'reset-offsets': Flags.boolean({
    summary: 'Plan new offsets for the groups of --group or --all-groups.',
    helpGroup: 'RESET',
  }),
  // This flag is accepted without --reset-offsets, because users of Kafka's tool list groups with
  // --describe --all-groups.
  'all-groups': Flags.boolean({
    summary: 'Reset every consumer group of the node or the cluster.',
    helpGroup: 'RESET',
  }),
  topic: Flags.string({
    summary: 'Show or reset these partitions of a topic, or all of them; repeatable.',
    helpValue: 'TOPIC[:0,1]',
    multiple: true,
    multipleNonGreedy: true,
    helpGroup: 'TOPIC',
  }),
  'all-topics': Flags.boolean({
    summary: 'Reset every partition for which the group, or the file, has an offset.',
    exclusive: ['topic'],
    ...RESET_OPTIONS,
  }),
  'to-earliest': Flags.boolean({ summary: 'Go to the log start.', ...RESET_OPTIONS }),
  'to-latest': Flags.boolean({ summary: 'Go to the end of the log.', ...RESET_OPTIONS }),
  'to-offset': offsetFlag({ summary: 'Go to offset N.', ...RESET_OPTIONS }),
  'to-datetime': timeFlag({
    summary: 'Go to the first record at or after TIME, which is in UTC unless it has a zone.',
    ...RESET_OPTIONS,
  }),
  'by-duration': Flags.custom<bigint>({
    summary: 'Go to the first record of the last DURATION, such as PT30M or P1DT12H.',
    helpValue: 'DURATION',
    noCacheDefault: true,
    parse: (text) => Promise.resolve(parseDurationMs(text)),
    ...RESET_OPTIONS,
  })(),
  'to-current': Flags.boolean({
    summary: 'Stay at the committed offset; without one, go to the end of the log.',
    ...RESET_OPTIONS,
  }),
  'shift-by': Flags.custom<bigint>({
    summary: 'Go N offsets forward, or back if N is negative.',
    helpValue: 'N',
    noCacheDefault: true,
    parse: (text) => Promise.resolve(parseShift(text)),
    ...RESET_OPTIONS,
  })(),
  'from-file': Flags.string({
    summary: 'Go to the offsets in a CSV file, as --export prints it.',
    helpValue: 'FILE',
    ...RESET_OPTIONS,
  }),
  export: Flags.boolean({
    summary: 'Print the plan as CSV.',
    exclusive: ['json'],
    ...RESET_OPTIONS,
  }),
  execute: Flags.boolean({ summary: 'Write the planned offsets.', ...RESET_OPTIONS }),
  'dry-run': Flags.boolean({
    summary: 'Only print the plan, as without --execute.',
    exclusive: ['execute'],
    ...RESET_OPTIONS,
  }),
  'broker-is-stopped': Flags.boolean({
    ...repairFlags['broker-is-stopped'],
    dependsOn: ['reset-offsets'],
    exclusive: ['bootstrap-server'],
  }),
}

type ResetFlags = Omit<Interfaces.InferredFlags<typeof resetFlags>, 'json'> & {
  readonly group: readonly string[] | undefined
}

/**
 * Returns the reset that the flags ask for, and reads the file of `--from-file`. Throws
 * InvalidArgumentError unless the flags name the groups, the partitions, and exactly one target
 * such as `--to-earliest`.
 */
export function resetRequestOf(flags: ResetFlags, now: bigint): ResetRequest {
  const { topic } = flags
  const groupIds = flags.group ?? (flags['all-groups'] ? ('all' as const) : undefined)
  if (groupIds === undefined)
    throw new InvalidArgumentError('name the group to reset with --group, or give --all-groups')
  const common = {
    groupIds,
    now,
    execute: flags.execute === true,
    brokerIsStopped: flags['broker-is-stopped'],
  }
  const goal = goalOf(flags, now)
  if (goal.kind === 'file') {
    if (topic === undefined) return { ...common, file: readOffsetsFile(goal.path) }
    // Kafka's tool ignores --topic with a file, and so resets partitions that the user has not
    // named. We refuse the combination instead.
    throw new InvalidArgumentError('--from-file takes the partitions from the file', {
      hint: 'leave out --topic, and remove the rows that you do not want',
    })
  }
  if (topic === undefined && !flags['all-topics']) {
    throw new InvalidArgumentError('name the partitions to reset with --topic or --all-topics')
  }
  return { ...common, scope: topic?.map(parseScope) ?? 'committed', goal }
}

type Goal = ResetGoal | { readonly kind: 'file'; readonly path: string }

function goalOf(flags: ResetFlags, now: bigint): Goal {
  const { 'to-offset': offset, 'shift-by': by, 'from-file': path } = flags
  const { 'to-datetime': timestamp, 'by-duration': durationMs } = flags
  // Kafka's ListOffsets gives negative timestamps special meanings, such as -1 for the latest
  // offset.
  if (timestamp !== undefined && timestamp < 0n) {
    throw new InvalidArgumentError('--to-datetime is before 1970')
  }
  const goals: readonly (Goal | false)[] = [
    flags['to-earliest'] && { kind: 'earliest' },
    flags['to-latest'] && { kind: 'latest' },
    offset !== undefined && { kind: 'offset', offset },
    timestamp !== undefined && { kind: 'time', timestamp },
    by !== undefined && { kind: 'shift', by },
    durationMs !== undefined && {
      kind: 'time',
      timestamp: durationMs < now ? now - durationMs : 0n,
    },
    flags['to-current'] && { kind: 'current' },
    path !== undefined && { kind: 'file', path },
  ]
  const [goal, other] = goals.filter((each) => typeof each === 'object')
  if (goal === undefined || other !== undefined) {
    throw new InvalidArgumentError(
      'give one of --to-earliest, --to-latest, --to-current, --to-offset, --to-datetime, --by-duration, --shift-by and --from-file',
    )
  }
  return goal
}

/**
 * Matches a duration of ISO 8601 as java.time.Duration accepts it, but without a minus sign. A
 * negative duration would name a time in the future, and skip all records.
 */
const DURATION =
  /^\+?P(?=.)(?:(\d+)D)?(?:T(?=.)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)(?:[.,](\d{0,9}))?S)?)?$/i

function parseDurationMs(text: string): bigint {
  const match = DURATION.exec(text.trim())
  if (match === null) {
    throw new InvalidArgumentError(
      `"${text}" is not a duration: give days, hours, minutes and seconds in ISO 8601 and without a sign, such as P7D, PT30M or P1DT2H30M15S`,
    )
  }
  const [, days = 0, hours = 0, minutes = 0, seconds = 0, fraction = ''] = match
  const allMinutes = (BigInt(days) * 24n + BigInt(hours)) * 60n + BigInt(minutes)
  return (allMinutes * 60n + BigInt(seconds)) * 1000n + BigInt(fraction.padEnd(3, '0').slice(0, 3))
}

function parseShift(text: string): bigint {
  const [, sign, digits] = /^([+-]?)(\d+)$/.exec(text.trim()) ?? []
  if (digits === undefined) {
    throw new InvalidArgumentError(`"${text}" is not a number of offsets, such as 10 or -10`)
  }
  return sign === '-' ? -parseOffset(digits) : parseOffset(digits)
}

/**
 * Parses the values of `--topic`, such as `orders` or `orders:0,1`, into an entry for each whole
 * topic and for each listed partition.
 */
export function topicChoicesOf(values: readonly string[] = []): readonly TopicChoice[] {
  return values
    .map(parseScope)
    .flatMap(
      ({ topic, partitions }): TopicChoice[] =>
        partitions?.map((partition) => ({ topic, partition })) ?? [{ topic }],
    )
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
