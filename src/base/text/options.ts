/**
 * Checks the arguments of the library's entry points at run time, because a caller may use plain
 * JavaScript.
 */
import { inspect, types as nodeTypes } from 'node:util'
import { InvalidArgumentError } from '../errors.ts'
import { editDistance } from './edit-distance.ts'
import { nameLike } from './name-like.ts'

/** The run-time type of an option or argument. */
export interface OptionType {
  /** The description of the type that follows "must be" in a message. */
  readonly expected: string
  readonly accepts: (value: unknown) => boolean
  /**
   * Checks the parts of an accepted value, and returns the value to use. `what` names the value in
   * messages.
   */
  readonly checked?: (value: unknown, what: string) => unknown
  /** Whether messages must not show the value, because it may be a key or a password. */
  readonly isSecret?: true
  /** Whether the option must be given. */
  readonly isRequired?: true
  /** Whether only kafkats itself passes the option, so that no message proposes it. */
  readonly isInternal?: true
}

/**
 * The run-time type of each option. The compiler requires all of them, so that a new option cannot
 * be forgotten.
 */
export type OptionTypes<Options> = { readonly [Name in keyof Options]-?: OptionType }

type TypesByName = Readonly<Record<string, OptionType>>
/**
 * Hints for unknown options that programs are likely to try: each name, with advice on what to use
 * instead.
 */
type Hints = Readonly<Record<string, string>>

export const BOOLEAN = ofType('boolean', 'true or false')
export const STRING = ofType('string', 'a string')
export const NUMBER = ofType('number', 'a number')
export const BIGINT = ofType('bigint', 'a bigint, such as 42n')
export const FUNCTION = ofType('function', 'a function')
export const OBJECT: OptionType = { expected: 'an object', accepts: isPlainObject }
export const WHOLE_NUMBER: OptionType = {
  expected: 'a whole number from 0 on',
  accepts: (value) => Number.isSafeInteger(value) && (value as number) >= 0,
}
/** An integer, which is converted to a bigint. */
export const INTEGER: OptionType = {
  expected: 'a bigint or a safe integer',
  accepts: (value) => typeof value === 'bigint' || Number.isSafeInteger(value),
  checked: (value) => BigInt(value as bigint | number),
}
/** A time, which is converted to a bigint of milliseconds since 1970. */
export const TIME: OptionType = {
  expected: `a valid Date, ${INTEGER.expected}`,
  accepts: (value) => INTEGER.accepts(nodeTypes.isDate(value) ? value.getTime() : value),
  checked: (value) =>
    BigInt(nodeTypes.isDate(value) ? value.getTime() : (value as bigint | number)),
}
export const PATH: OptionType = {
  expected: 'a path',
  accepts: (value) => typeof value === 'string' && value !== '',
}
export const SIGNAL: OptionType = {
  expected: 'an AbortSignal',
  accepts: (value) => typeof (value as AbortSignal | null)?.aborted === 'boolean',
}

function ofType(type: string, expected: string): OptionType {
  return { expected, accepts: (value) => typeof value === type }
}

export function oneOf(choices: readonly string[]): OptionType {
  return {
    expected: `one of ${choices.join(', ')}`,
    accepts: (value) => choices.some((choice) => choice === value),
  }
}

/** Returns the type of an option that is an object with options of its own. */
export function objectOf(example: string, types: TypesByName, hints?: Hints): OptionType {
  return {
    expected: `an object such as ${example}`,
    accepts: isPlainObject,
    checked: (value, what) => checkedOptions(value, what, types, hints),
  }
}

export function required(type: OptionType): OptionType {
  return { ...type, isRequired: true }
}

export function internal(type: OptionType): OptionType {
  return { ...type, isInternal: true }
}

/**
 * Checks an options object. It refuses any unknown option, because ignoring one such as `limit`
 * gives a wrong result, and any value of a wrong type, because `'false'` would count as true. An
 * option whose value is undefined counts as absent.
 *
 * @param owner the name of the function that takes the options, for messages
 *
 * @returns the options that are defined
 *
 * @throws InvalidArgumentError
 */
export function checkedOptions<Options>(
  options: Options,
  owner: string,
  types: TypesByName,
  hints: Hints = {},
): Options {
  if (!isPlainObject(options)) {
    const example = `an object such as { ${publicNames(types)[0]} }`
    throw wrongArgument(`the options of ${owner}`, example, options)
  }
  const given = options as Readonly<Record<string, unknown>>
  for (const name in given) {
    if (given[name] !== undefined && !Object.hasOwn(types, name))
      throw unknownOption(name, owner, publicNames(types), hints)
  }
  const checked: Record<string, unknown> = {}
  for (const name in types) {
    const value = given[name]
    const type = types[name] as OptionType
    if (value === undefined && type.isRequired !== true) continue
    if (!type.accepts(value)) throw wrongType(`the option ${name}`, type, value)
    checked[name] = type.checked === undefined ? value : type.checked(value, name)
  }
  return checked as Options
}

/**
 * @returns the value to use
 * @throws InvalidArgumentError unless the value has the type
 */
export function checkArgument(value: unknown, what: string, type: OptionType): unknown {
  if (!type.accepts(value)) throw wrongType(what, type, value)
  return type.checked === undefined ? value : type.checked(value, what)
}

function wrongType(what: string, { expected, isSecret }: OptionType, value: unknown): Error {
  if (isSecret !== true) return wrongArgument(what, expected, value)
  return new InvalidArgumentError(`${what} must be ${expected}`)
}

export function wrongArgument(
  what: string,
  expected: string,
  value: unknown,
): InvalidArgumentError {
  // The contents of an object, a list or a URL are left out, because they may have a login.
  const found = inspect(value, { depth: -1, maxStringLength: 40 })
  return new InvalidArgumentError(`${what} must be ${expected}, but it is ${found}`)
}

/**
 * Whether a value is a plain object, and not an array or a map. This is also true of objects from
 * another realm, such as Jest's sandbox.
 */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === '[object Object]'
}

function publicNames(types: TypesByName): string[] {
  return Object.keys(types).filter((name) => types[name]?.isInternal !== true)
}

function unknownOption(name: string, owner: string, known: readonly string[], hints: Hints): Error {
  const message = `${owner} has no option ${name}`
  if (Object.hasOwn(hints, name)) return new InvalidArgumentError(message, { hint: hints[name] })
  const meant = misspelled(name, known)
  return meant === undefined
    ? new InvalidArgumentError(`${message}, only ${known.join(', ')}`)
    : new InvalidArgumentError(message, { hint: `did you mean ${meant}?` })
}

/**
 * Returns the known option of which `name` is probably a misspelling. The test is stricter for
 * short names, because unrelated short words, such as `keep` and `deep`, differ in few letters.
 */
function misspelled(name: string, known: readonly string[]): string | undefined {
  const isNear = (option: string): boolean => {
    const typos = editDistance(name.toLowerCase(), option.toLowerCase())
    if (option.length >= 8) return typos <= 2
    return typos <= 1 && name.length >= 4 && name[0] === option[0]
  }
  return nameLike(name, known) ?? known.find(isNear)
}
