/**
 * Rewrites the words that the user has typed into those that oclif's parser accepts, before every
 * command is parsed. The aliases come from cli/flags/spellings.ts.
 */
import { existsSync } from 'node:fs'
import { commaList } from '../../base/text/comma-list.ts'
import { findAlias } from './spellings.ts'
import { nameLike } from '../../base/text/name-like.ts'

/** The parts of oclif's definition of a flag that decide how its words are read. */
interface FlagShape {
  readonly type: 'boolean' | 'option'
  readonly char?: string | undefined
  readonly options?: readonly string[] | undefined
  readonly multiple?: boolean | undefined
  readonly delimiter?: string | undefined
}

export interface CommandShape {
  readonly id: string
  readonly flags: Readonly<Record<string, FlagShape>>
}

/**
 * The flags whose value is a comma-separated list, besides those with a `delimiter`, which oclif
 * splits itself.
 */
const LIST_FLAGS = ['bootstrap-server', 'from-bootstrap-server', 'bootstrap-controller', 'files']
/**
 * Matches a value of `--topic` that is a list of plain names. No topic has a comma in its name, but
 * a regular expression for topics may have one, and must not be split.
 */
const TOPIC_LIST = /^[\w.:-]+ *,[\w.:, -]*$/
/**
 * The commands that split a list of topics themselves, because they first look for a directory that
 * has the whole list as its name.
 */
const SPLITS_TOPICS_LATER = ['read', 'export']
/**
 * Matches one topic of a list. In `orders:0,3` the numbers are partitions of that topic, and not
 * further topics.
 */
const LISTED_TOPIC = /[^,:]+:\d+(?:,\d+)+(?=,|$)|[^,]+/g

/**
 * Returns the command line as oclif's parser needs it. The flags of other tools become ours, a
 * value from a fixed choice gets its exact spelling, and lists lose their blanks. A word that is
 * not understood stays as it is, so that the parser refuses it.
 *
 * @param onAlias is called with each alias, as it was typed
 */
export function parserWords(
  argv: readonly string[],
  command: CommandShape,
  onAlias?: (name: string) => void,
): string[] {
  const { flags } = command
  const words: string[] = []
  // The remaining words are a stack, so that the loop can take a flag's value, and push back the
  // rest of joined short flags.
  const rest = argv.toReversed()
  for (let word = rest.pop(); word !== undefined; word = rest.pop()) {
    if (word === '--') return [...words, word, ...rest.reverse()]
    const isLong = word.startsWith('--')
    // `typed` is the flag, and `attached` is what follows it in the same word, as in --key=a or
    // -Ka.
    const [, typed = '', attached] =
      (isLong ? /^([^=]+)(?:=(.*))?$/s : /^(-[a-z])(?:=?(.+))?$/is).exec(word) ?? []
    // In -K= the "=" is the value, but -o= is a flag whose path is empty.
    const flagValue = word === '-o=' ? '' : (attached ?? rest.at(-1))
    const name = ownFlagName(typed, flagValue, command)
    const flag = name === undefined ? undefined : flags[name]
    const alias = flag === undefined ? findAlias(typed, command) : undefined
    if (alias !== undefined || (typed === '-f' && name === 'template')) onAlias?.(typed)
    const hasValue = flag?.type === 'option' || alias?.hasValue === true
    // The word stays as it is if it is an argument, an unknown flag, or a long flag with a value
    // that it does not take.
    if ((flag ?? alias) === undefined || (!hasValue && isLong && attached !== undefined)) {
      words.push(word)
    } else if (!hasValue) {
      words.push(...(alias?.words('') ?? [typed]))
      // Short flags without a value may be joined, as in -Ceq.
      if (attached !== undefined) rest.push(`-${attached}`)
    } else if (flagValue === undefined) {
      // The value is missing at the end of the line, which the parser then reports under our flag's
      // name.
      words.push(alias?.ours === undefined ? word : `--${alias.ours}`)
    } else {
      // The flag has its value, which is the next word unless it was attached.
      if (attached === undefined) rest.pop()
      const ours = name ?? alias?.ours ?? typed.slice(2)
      for (const value of valuesOf(flagValue, rest, ours, command)) {
        words.push(...(alias?.words(value) ?? [`--${ours}`, value]))
      }
    }
  }
  return words
}

/**
 * Returns the value of a flag in its exact spelling, or several values for a list of topics.
 * @param rest the remaining words in reverse order. The words that continue a list are removed from
 * it.
 */
function valuesOf(
  first: string,
  rest: string[],
  name: string,
  { id, flags }: CommandShape,
): string[] {
  const flag = flags[name]
  const exact = (text: string): string => nameLike(text, flag?.options ?? []) ?? text
  const isTopics = name === 'topic' && flag?.multiple === true && TOPIC_LIST.test(first)
  if (!isTopics && flag?.delimiter === undefined && !LIST_FLAGS.includes(name))
    return [exact(first)]
  let list = first
  // The shell has split a list such as "a, b" into two words.
  while (list.endsWith(',') && /^[^-]/.test(rest.at(-1) ?? '')) list += rest.pop() ?? ''
  const items = commaList(list).map(exact)
  const joined = items.join(',')
  return isTopics && !SPLITS_TOPICS_LATER.includes(id)
    ? (joined.match(LISTED_TOPIC) ?? [])
    : [joined]
}

/**
 * Returns the name of the command's own flag that the typed long or short flag stands for, or
 * undefined if it has none.
 */
function ownFlagName(
  typed: string,
  value: string | undefined,
  { flags }: CommandShape,
): string | undefined {
  // Our -f is --follow and takes no value; kcat's takes a template.
  const isTemplate = typed === '-f' && value?.includes('%') === true && !existsSync(value)
  if (isTemplate && 'template' in flags) return 'template'
  return Object.keys(flags).find(
    (name) => typed === `--${name}` || typed === `-${flags[name]?.char ?? '-'}`,
  )
}
