/**
 * Defines and validates the configs of the GROUP resource, which clients describe and alter through
 * the admin APIs.
 */
import type { ConfigValues } from '../../kafka/internal-topics/metadata/image.ts'
import { apiError, type ApiError } from '../replicas/api-error.ts'
import { settingsAt } from '../../kafka/internal-topics/configs/settings-by-level.ts'
import {
  atLeast,
  oneOf,
  parseConfigValue,
  type ConfigKey,
  type ConfigValue,
} from '../../kafka/internal-topics/configs/config-def.ts'

/** Where a share group begins to read a partition: at one of its ends, or some time ago. */
export type OffsetReset = 'earliest' | 'latest' | { readonly durationMs: number }

const BY_DURATION =
  /^by_duration:P(?=.)(?:(\d{1,9})D)?(?:T(?=.)(?:(\d{1,9})H)?(?:(\d{1,9})M)?(?:(\d{1,9}(?:\.\d{1,9})?)S)?)?$/

/**
 * Parses a value of `share.auto.offset.reset`, in which a duration has Java's form of ISO 8601.
 * Returns undefined if the value is invalid.
 */
export function parseOffsetReset(text: string): OffsetReset | undefined {
  if (text === 'earliest' || text === 'latest') return text
  const match = BY_DURATION.exec(text)
  if (match === null) return undefined
  const [, days = 0, hours = 0, minutes = 0, seconds = 0] = match
  const allMinutes = (Number(days) * 24 + Number(hours)) * 60 + Number(minutes)
  return { durationMs: allMinutes * 60_000 + Math.round(Number(seconds) * 1000) }
}

/** Validates `share.auto.offset.reset`, and returns Kafka's message if it is invalid. */
function checkOffsetReset(value: ConfigValue, name: string): string | undefined {
  const text = String(value)
  if (parseOffsetReset(text) !== undefined) return undefined
  return `Invalid value ${text} for configuration ${name}: Invalid value \`${text}\` for configuration ${name}. The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.`
}

function checkDeadLetterTopic(value: ConfigValue, name: string): string | undefined {
  return String(value).startsWith('__')
    ? `${name}: DLQ topic name must not start with '__'`
    : undefined
}

/** The settings of a group in brokers up to 4.4. Kafka: coordinator/group/GroupConfig.java */
const GROUP_CONFIGS: ReadonlyMap<string, ConfigKey> = new Map<string, ConfigKey>([
  assignmentInterval('consumer'),
  timeout('consumer.heartbeat.interval.ms', '5000', 'Time between two heartbeats of a member.'),
  timeout(
    'consumer.session.timeout.ms',
    '45000',
    'Time without a heartbeat until a member is gone.',
  ),
  [
    'errors.deadletterqueue.copy.record.enable',
    {
      type: 'BOOLEAN',
      defaultValue: 'false',
      since: '4.4',
      documentation:
        'Whether a record that a share group gives up is copied to the topic for those.',
    },
  ],
  [
    'errors.deadletterqueue.topic.name',
    {
      type: 'STRING',
      defaultValue: '',
      check: checkDeadLetterTopic,
      since: '4.4',
      documentation: 'Topic for records that a share group gives up.',
    },
  ],
  assignmentInterval('share'),
  [
    'share.auto.offset.reset',
    {
      type: 'STRING',
      defaultValue: 'latest',
      check: checkOffsetReset,
      documentation: 'Where a new share group begins to read.',
    },
  ],
  [
    'share.delivery.count.limit',
    {
      type: 'INT',
      defaultValue: '5',
      check: atLeast(2),
      since: '4.3',
      documentation: 'How often a record is delivered before a share group gives it up.',
    },
  ],
  timeout('share.heartbeat.interval.ms', '5000', 'Time between two heartbeats of a member.'),
  [
    'share.isolation.level',
    {
      type: 'STRING',
      defaultValue: 'read_uncommitted',
      check: oneOf('read_committed', 'read_uncommitted'),
      documentation: 'Whether a share group reads records of transactions that are not committed.',
    },
  ],
  [
    'share.partition.max.record.locks',
    {
      type: 'INT',
      defaultValue: '2000',
      check: atLeast(100),
      since: '4.3',
      documentation: 'Records of a partition that a share group may lock at a time.',
    },
  ],
  [
    'share.record.lock.duration.ms',
    {
      type: 'INT',
      defaultValue: '30000',
      check: atLeast(1000),
      documentation: 'Time for which a record is locked after a member has acquired it.',
    },
  ],
  [
    'share.renew.acknowledge.enable',
    {
      type: 'BOOLEAN',
      defaultValue: 'true',
      since: '4.3',
      documentation: 'Whether members may prolong the lock of a record.',
    },
  ],
  timeout('share.session.timeout.ms', '45000', 'Time without a heartbeat until a member is gone.'),
  assignmentInterval('streams'),
  [
    'streams.assignor.name',
    {
      type: 'STRING',
      defaultValue: 'sticky',
      since: '4.4',
      documentation: 'Assignor of tasks.',
    },
  ],
  timeout('streams.heartbeat.interval.ms', '5000', 'Time between two heartbeats of a member.'),
  [
    'streams.initial.rebalance.delay.ms',
    {
      type: 'INT',
      defaultValue: '3000',
      check: atLeast(0),
      since: '4.2',
      documentation: 'Wait for more members before a first assignment.',
    },
  ],
  [
    'streams.num.standby.replicas',
    {
      type: 'INT',
      defaultValue: '0',
      check: atLeast(0),
      documentation: 'Standby replicas of a task.',
    },
  ],
  [
    'streams.rack.aware.assignment.tags',
    {
      type: 'LIST',
      defaultValue: '',
      since: '4.4',
      documentation: 'Tags of clients by which standby replicas are spread.',
    },
  ],
  timeout(
    'streams.session.timeout.ms',
    '45000',
    'Time without a heartbeat until a member is gone.',
  ),
])

/** Returns the settings that groups have at a level of `metadata.version`. */
export const groupConfigsAt = settingsAt(GROUP_CONFIGS)

function assignmentInterval(kind: string): [string, ConfigKey] {
  const documentation = 'Least time between two assignments.'
  const key = {
    type: 'INT',
    defaultValue: '1000',
    check: atLeast(0),
    since: '4.3',
    documentation,
  } as const
  return [`${kind}.assignment.interval.ms`, key]
}

function timeout(name: string, defaultValue: string, documentation: string): [string, ConfigKey] {
  return [name, { type: 'INT', defaultValue, check: atLeast(1), documentation }]
}

/**
 * The ranges of group settings, in the order in which Kafka checks them. Each entry has the
 * setting's name, its default minimum and maximum, and the names of the two broker settings that
 * override these.
 */
const BOUNDS: readonly Readonly<Bound>[] = [
  ...['consumer', 'share'].flatMap(boundsOf),
  [
    'share.record.lock.duration.ms',
    15_000,
    60_000,
    'group.share.min.record.lock.duration.ms',
    'group.share.max.record.lock.duration.ms',
  ],
  ...boundsOf('streams'),
  ...['consumer', 'share', 'streams'].map((kind) =>
    boundOf(kind, 'assignment.interval.ms', 0, 15_000),
  ),
  boundOf('share', 'delivery.count.limit', 2, 10),
  boundOf('share', 'partition.max.record.locks', 100, 4000),
]

type Bound = [name: string, min: number, max: number, min: string, max: string]

function boundOf(kind: string, setting: string, min: number, max: number): Bound {
  const [minName, maxName] = [`group.${kind}.min.${setting}`, `group.${kind}.max.${setting}`]
  return [`${kind}.${setting}`, min, max, minName, maxName]
}

function boundsOf(kind: string): Bound[] {
  return [
    boundOf(kind, 'heartbeat.interval.ms', 5000, 15_000),
    boundOf(kind, 'session.timeout.ms', 45_000, 60_000),
  ]
}

const MAX_STANDBY_REPLICAS = 2

/**
 * Validates the settings of a group as Kafka does. Returns the error, or undefined if they are
 * valid.
 * @param context.level the level of `metadata.version`
 * @param context.brokerValue returns the value of a broker setting, or undefined if there is none
 * of that name
 */
export function groupConfigFault(
  group: string,
  values: ConfigValues,
  context: {
    readonly level: number
    readonly brokerValue: (name: string) => string | undefined
  },
): ApiError | undefined {
  const { brokerValue } = context
  const definitions = groupConfigsAt(context.level)
  if (group === '') return apiError('INVALID_REQUEST', 'Default group resources are not allowed.')
  const fail = (message: string): ApiError => apiError('INVALID_CONFIG', message)
  for (const name of values.keys()) {
    if (!definitions.has(name)) return fail(`Unknown group config name: ${name}`)
  }
  const parsed = new Map<string, number>()
  for (const [name, key] of definitions) {
    const defaultValue = brokerValue(`group.${name}`) ?? key.defaultValue ?? ''
    const found = parseConfigValue(name, key, values.get(name) ?? defaultValue)
    if ('error' in found) return fail(found.error)
    parsed.set(name, Number(found.value))
  }
  const numberOf = (name: string): number => parsed.get(name) ?? 0
  for (const [name, min, max, minName, maxName] of BOUNDS) {
    if (!definitions.has(name)) continue
    const least = Number(brokerValue(minName) ?? min)
    const most = Number(brokerValue(maxName) ?? max)
    if (numberOf(name) < least) return fail(`${name} must be greater than or equal to ${minName}`)
    if (numberOf(name) > most) return fail(`${name} must be less than or equal to ${maxName}`)
  }
  if (numberOf('streams.num.standby.replicas') > MAX_STANDBY_REPLICAS) {
    return fail(
      'streams.num.standby.replicas must be less than or equal to group.streams.max.standby.replicas',
    )
  }
  for (const kind of ['consumer', 'share', 'streams']) {
    const [session, heartbeat] = [`${kind}.session.timeout.ms`, `${kind}.heartbeat.interval.ms`]
    if (numberOf(session) <= numberOf(heartbeat)) {
      return fail(`${session} must be greater than ${heartbeat}`)
    }
  }
  return undefined
}
