/**
 * Parses, checks and prints the values of settings as Kafka's `ConfigDef` does, with the same error
 * messages.
 */

/**
 * The types of settings, with their codes in a DescribeConfigs response.
 *
 * Kafka: common/config/ConfigDef.java
 */
export const CONFIG_TYPES = {
  BOOLEAN: 1,
  STRING: 2,
  INT: 3,
  SHORT: 4,
  LONG: 5,
  DOUBLE: 6,
  LIST: 7,
  CLASS: 8,
  PASSWORD: 9,
} as const

export type ConfigType = keyof typeof CONFIG_TYPES

export type ConfigValue = boolean | string | bigint | number | readonly string[]

/** Validates a parsed value. Returns Kafka's error message, or undefined if the value is valid. */
export type ConfigCheck = (value: ConfigValue, name: string) => string | undefined

/** The definition of a setting, without its name. */
export interface ConfigKey {
  readonly type: ConfigType
  /** The default as text, or null if there is none. */
  readonly defaultValue: string | null
  readonly documentation: string
  /** The first Kafka release that has the setting. Undefined if 4.1 has it. */
  readonly since?: string
  readonly check?: ConfigCheck | undefined
  /** The check that replaces `check` in all releases before the release `before`. */
  readonly earlier?: { readonly before: string; readonly check: ConfigCheck }
}

const INT_MAX = 0x7fffffffn
const LONG_MAX = 0x7fffffffffffffffn
const ASCII_WHITESPACE = ' \t\n\v\f\r'
const INTEGER = /^[+-]?\d+$/
const DOUBLE = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i

/**
 * Parses and validates the text of a setting's value.
 * @returns the value, or Kafka's error message, which names the setting
 */
export function parseConfigValue(
  name: string,
  key: ConfigKey,
  text: string,
): { readonly value: ConfigValue } | { readonly error: string } {
  const value = valueOf(key.type, trimAsciiWhitespace(text))
  if (value === undefined) {
    const wanted =
      key.type === 'BOOLEAN'
        ? 'Expected value to be either true or false'
        : `Not a number of type ${key.type}`
    return { error: `Invalid value ${text} for configuration ${name}: ${wanted}` }
  }
  const error = key.check?.(value, name)
  return error === undefined ? { value } : { error }
}

/**
 * Trims ASCII whitespace. Java does not trim Unicode's other spaces, so Kafka would not start with
 * a number that has one.
 */
export function trimAsciiWhitespace(text: string): string {
  let [start, end] = [0, text.length]
  while (start < end && ASCII_WHITESPACE.includes(text.charAt(start))) start++
  while (start < end && ASCII_WHITESPACE.includes(text.charAt(end - 1))) end--
  return text.slice(start, end)
}

function valueOf(type: ConfigType, text: string): ConfigValue | undefined {
  switch (type) {
    case 'BOOLEAN': {
      const lower = text.toLowerCase()
      return lower === 'true' || (lower === 'false' ? false : undefined)
    }
    case 'STRING':
    case 'CLASS':
    case 'PASSWORD':
      return text
    case 'LIST':
      return text === '' ? [] : text.split(',').map(trimAsciiWhitespace)
    case 'DOUBLE':
      return DOUBLE.test(text) ? Number(text) : undefined
    case 'SHORT':
    case 'INT':
    case 'LONG': {
      if (!INTEGER.test(text)) return undefined
      const value = BigInt(text.replace(/^\+/, ''))
      const max = { SHORT: 0x7fffn, INT: INT_MAX, LONG: LONG_MAX }[type]
      return value > max || value < -max - 1n ? undefined : value
    }
  }
}

/** Formats a value as Kafka prints it, whatever whitespace or case its original text had. */
export function printConfigValue(value: ConfigValue): string {
  if (typeof value === 'number') return printDouble(value)
  return typeof value === 'object' ? value.join(',') : String(value)
}

/** Formats a number as Java's `Double.toString` does. */
function printDouble(value: number): string {
  const size = Math.abs(value)
  if (size !== 0 && (size < 1e-3 || size >= 1e7)) {
    const [digits = '', exponent = ''] = value.toExponential().split('e')
    return `${digits.includes('.') ? digits : `${digits}.0`}E${Number(exponent)}`
  }
  return Number.isInteger(value) ? `${value}.0` : String(value)
}

function invalidValueMessage(name: string, value: ConfigValue, why: string): string {
  const valueText = typeof value === 'object' ? `[${value.join(', ')}]` : printConfigValue(value)
  return `Invalid value ${valueText} for configuration ${name}: ${why}`
}

function isBelow(value: ConfigValue, limit: number): boolean {
  return (typeof value === 'bigint' || typeof value === 'number') && value < limit
}

function isAbove(value: ConfigValue, limit: number): boolean {
  return (typeof value === 'bigint' || typeof value === 'number') && value > limit
}

export function atLeast(min: number): ConfigCheck {
  return (value, name) =>
    isBelow(value, min)
      ? invalidValueMessage(name, value, `Value must be at least ${min}`)
      : undefined
}

export function between(min: number, max: number): ConfigCheck {
  return (value, name) =>
    atLeast(min)(value, name) ??
    (isAbove(value, max)
      ? invalidValueMessage(name, value, `Value must be no more than ${max}`)
      : undefined)
}

/**
 * Accepts a compression level from `min` to `max`, both included, or the value that stands for the
 * codec's default.
 */
export function levelOrDefault(min: number, max: number, defaultValue: number): ConfigCheck {
  return (value, name) =>
    value === BigInt(defaultValue) || !(isBelow(value, min) || isAbove(value, max))
      ? undefined
      : invalidValueMessage(
          name,
          value,
          `Value must be between ${min} and ${max} or equal to ${defaultValue}`,
        )
}

/** Accepts one of `choices`, or a list that has only such words. */
export function oneOf(...choices: readonly string[]): ConfigCheck {
  return (value, name) => {
    const words = typeof value === 'object' ? value : [String(value)]
    const wrong = words.find((word) => !choices.includes(word))
    return wrong === undefined
      ? undefined
      : invalidValueMessage(name, wrong, `String must be one of: ${choices.join(', ')}`)
  }
}

/**
 * Accepts `*`, or a list of `PARTITION:BROKER` pairs.
 *
 * Kafka: ThrottledReplicaListValidator in server/config
 */
export function throttledReplicas(value: ConfigValue, name: string): string | undefined {
  const words = typeof value === 'object' ? value : []
  const isValid = words.join() === '*' || words.every((word) => /^\d+:\d+$/.test(word))
  return isValid
    ? undefined
    : invalidValueMessage(
        name,
        value,
        `${name} must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...`,
      )
}
