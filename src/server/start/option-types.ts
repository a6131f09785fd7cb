import { inspect } from 'node:util'
import { InvalidArgumentError } from '../../base/errors.ts'
import { checkOptionNames } from '../../base/text/option-names.ts'
import type { BrokerOptions } from '../broker-options.ts'
import { asksForRegistry } from '../registry/options.ts'
import { isObject } from './is-object.ts'

/** What the value of an option has to be. */
export type OptionType =
  | 'boolean'
  | 'function'
  | 'integer'
  | 'string'
  /** An object that is checked where it is used. */
  | 'object'
  /** Kafka's configs by name. Numbers and booleans are turned into strings. */
  | 'configs'
  | 'port'
  | 'registry'
  | 'topics'

type OptionTypes = Readonly<Record<string, OptionType>>

export const BROKER_OPTION_TYPES: Readonly<Record<keyof BrokerOptions, OptionType>> = {
  acceptLoss: 'boolean',
  advertised: 'object',
  allowAnonymous: 'boolean',
  backup: 'boolean',
  brokerConfig: 'configs',
  clock: 'object',
  config: 'configs',
  dir: 'string',
  host: 'string',
  lenientReplication: 'boolean',
  nodeId: 'integer',
  onClosed: 'function',
  onFailure: 'function',
  onOffline: 'function',
  onTaskFailure: 'function',
  onWritability: 'function',
  port: 'port',
  readOnly: 'boolean',
  releaseVersion: 'string',
  sasl: 'object',
  schemaRegistry: 'registry',
  tls: 'object',
  toEnd: 'boolean',
  topics: 'topics',
}

const TOPIC_OPTION_TYPES: OptionTypes = {
  config: 'configs',
  partitions: 'integer',
  replicationFactor: 'integer',
}

const REGISTRY_OPTION_TYPES: OptionTypes = { compatibility: 'string', port: 'port' }

/** The fields without which an option of the type `object` would fail much later, and what it looks like. */
const SHAPES: Readonly<
  Record<string, readonly [example: string, isRight: (value: Record<string, unknown>) => boolean]>
> = {
  advertised: [
    '{ host, port }',
    ({ host, port }) => typeof host === 'string' && port !== undefined,
  ],
  clock: [
    '{ now(), after(ms, run) }',
    ({ now, after }) => [now, after].every((each) => typeof each === 'function'),
  ],
  sasl: [
    '{ users: [{ name, password }] }',
    ({ users }) =>
      Array.isArray(users) &&
      users.every((user) => isObject(user) && typeof user['name'] === 'string'),
  ],
  tls: ['{ cert, key }', ({ cert, key }) => cert !== undefined && key !== undefined],
}

const EXPECTED: Readonly<Record<Exclude<OptionType, 'object'>, string>> = {
  boolean: 'true or false',
  configs: "an object such as { 'min.insync.replicas': '2' }",
  function: 'a function',
  integer: 'a whole number',
  port: 'a port from 0 to 65535',
  registry: 'true or { port, compatibility }',
  string: 'a string',
  topics: 'an object such as { orders: { partitions: 3 } }',
}

/** Options that other libraries have and that cannot be ignored, each with what to use here. */
export const FOREIGN_OPTIONS: Readonly<Record<string, string>> = {
  acls: "brokerConfig switches ACLs on, with 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'",
  ssl: 'did you mean tls?',
}

/** The same for the names that Kafka's admin clients have for a new topic. */
const FOREIGN_TOPIC_OPTIONS: Readonly<Record<string, string>> = {
  configEntries: 'did you mean config?',
  numPartitions: 'did you mean partitions?',
  replicaAssignment: 'create the topic with an admin client',
  replicas: 'did you mean replicationFactor?',
}

/**
 * Checks the options of a public function for callers without a type checker. Unknown names follow {@link checkOptionNames}.
 * @param owner what has the options, for messages
 * @param refused names that ask for what the function does not do, each with a hint
 * @returns the known options that are set, with all values of configs as strings
 * @throws InvalidArgumentError for a misspelled or refused option, or a value of the wrong type
 */
export function checkedOptions<Options>(
  options: Options,
  owner: string,
  types: OptionTypes,
  refused: Readonly<Record<string, string>> = {},
): Options {
  if (!isObject(options)) {
    throw new InvalidArgumentError(`${owner} takes an object of options, not ${shown(options)}`, {
      hint: `its options are ${Object.keys(types).sort().join(', ')}`,
    })
  }
  const given = Object.entries(options).filter(([, value]) => value !== undefined && value !== null)
  for (const [name, value] of given) {
    // A client's setting under a name such as SCHEMA_REGISTRY is no misspelling.
    const known = Object.keys(types).filter(
      (each) => each === name || types[each] !== 'registry' || asksForRegistry(value),
    )
    checkOptionNames({ [name]: value }, owner, { known, refused: new Map(Object.entries(refused)) })
  }
  const entries = given.flatMap(([name, value]) => {
    const type = Object.hasOwn(types, name) ? types[name] : undefined
    // A program may leave an option out by writing `isSecure && { cert, key }`.
    const isOff = value === false && type !== 'boolean'
    return type === undefined || isOff ? [] : [[name, checkedValue(value, type, name, owner)]]
  })
  return Object.fromEntries(entries) as Options
}

function checkedValue(value: unknown, type: OptionType, name: string, owner: string): unknown {
  const wrong = (expected: string): InvalidArgumentError =>
    new InvalidArgumentError(
      `the option ${name} of ${owner} must be ${expected}, not ${shown(value)}`,
    )
  switch (type) {
    case 'object': {
      const [example = 'an object', isRight = () => true] = SHAPES[name] ?? []
      if (isObject(value) && isRight(value)) return value
      // The value is not shown, because it may hold a key or a password.
      throw new InvalidArgumentError(`the option ${name} of ${owner} must be ${example}`)
    }
    case 'configs':
      if (!isObject(value)) throw wrong(EXPECTED[type])
      return mapValues(value, (each, key) => configValue(each, key, owner))
    case 'topics':
      if (!isObject(value)) throw wrong(EXPECTED[type])
      return mapValues(value, (each, key) =>
        checkedOptions(each, `the topic ${key}`, TOPIC_OPTION_TYPES, FOREIGN_TOPIC_OPTIONS),
      )
    case 'registry':
      if (value === true) return value
      if (asksForRegistry(value)) return checkedOptions(value, name, REGISTRY_OPTION_TYPES)
      process.emitWarning(`${owner} ignores ${name}, because it is not ${EXPECTED[type]}`, {
        code: 'KAFKATS_UNKNOWN_OPTION',
      })
      return undefined
    case 'port': {
      // A port often comes from an environment variable.
      const port = typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value
      if (typeof port === 'number' && port === (port & 0xffff)) return port
      throw wrong(EXPECTED[type])
    }
    case 'integer':
    case 'boolean':
    case 'function':
    case 'string':
      if (type === 'integer' ? Number.isInteger(value) : typeof value === type) return value
      throw wrong(EXPECTED[type])
  }
}

function configValue(value: unknown, name: string, owner: string): string {
  if (['string', 'number', 'bigint', 'boolean'].includes(typeof value)) return String(value)
  throw new InvalidArgumentError(
    `the config ${name} of ${owner} must be a string, not ${shown(value)}`,
  )
}

function mapValues(
  object: Record<string, unknown>,
  map: (value: unknown, key: string) => unknown,
): object {
  const given = Object.entries(object).filter(([, value]) => value !== undefined)
  return Object.fromEntries(given.map(([key, value]) => [key, map(value, key)]))
}

export function shown(value: unknown): string {
  return inspect(value, { depth: 0, maxArrayLength: 3, maxStringLength: 50, breakLength: Infinity })
}
