/**
 * Compiles the regular expressions of `--key-regex`, `--value-regex` and the `~` of `--where`. It
 * refuses the habits of other dialects that JavaScript would silently misread, and finds the
 * literal texts that let a search skip whole batches.
 */
import { InvalidArgumentError } from '../../base/errors.ts'

/** The options for matching a pattern or a condition. */
export interface MatchOptions {
  readonly ignoreCase?: boolean | undefined
}

/**
 * The character classes of POSIX as they are in the C locale, and the two that RE2 and Perl add.
 */
const POSIX_CLASSES = new Map([
  ['alnum', '0-9A-Za-z'],
  ['alpha', 'A-Za-z'],
  ['ascii', String.raw`\x00-\x7f`],
  ['blank', String.raw`\t\x20-\x20`],
  ['cntrl', String.raw`\x7f\x00-\x1f`],
  ['digit', '0-9'],
  ['graph', '!-~'],
  ['lower', 'a-z'],
  ['print', ' -~'],
  ['punct', String.raw`!-/:-@\[-\x60{-~`],
  ['space', String.raw` \t-\r`],
  ['upper', 'A-Z'],
  ['word', '_0-9A-Za-z'],
  ['xdigit', '0-9A-Fa-f'],
])

const IN_SLASHES = /^\/(.+)\/([gimsu]{0,5})$/s
const ESCAPE_OR_BRACKETS = /\\.|\[(?:\[:\^?\w+:\]|\\.|[^\]])*\]?/gs
const ESCAPE_OR_CLASS = /\\.|\[:(\^?\w+):\]/gs
/**
 * Matches the escapes that have a meaning in other dialects. Without the flag `u`, JavaScript just
 * drops their backslash.
 */
const FOREIGN_ESCAPE = /^\\[AEGHKNPQRXZaehpz<]$/

/** Compiles a regular expression in JavaScript's syntax, with the classes of POSIX. Throws InvalidArgumentError. */
export function parsePattern(text: string, { ignoreCase }: MatchOptions = {}): RegExp {
  // Enclosing slashes are refused only around an anchor. `/api/` may be part of a URL, but `/^pa/`
  // could never match.
  if (/^\^|(?<!\\)\$$/.test(IN_SLASHES.exec(text)?.[1] ?? ''))
    throw new InvalidArgumentError(slashesText(text))
  const source = text.replace(ESCAPE_OR_BRACKETS, (part) => withRanges(part, text))
  const flags = ignoreCase === true ? 'i' : ''
  const strict = compiled(source, `${flags}u`)
  if (strict instanceof RegExp) return strict
  // The flag `u` refuses needless escapes, which many patterns have, so the pattern is tried
  // without it.
  const lenient = compiled(source, flags)
  if (!(lenient instanceof RegExp)) {
    const hint = text.includes('(?i') ? '--ignore-case takes the place of (?i)' : undefined
    throw invalid(text, lenient.message.replace(/^.*: /s, '').toLowerCase(), hint)
  }
  const foreign = source.match(/\\./gs)?.find((escape) => FOREIGN_ESCAPE.test(escape))
  if (foreign !== undefined) {
    const hint = `the syntax is JavaScript's, where ^ and $ are the ends of the text, and \\\\ is a backslash`
    throw invalid(text, `JavaScript would take ${foreign} for a plain ${foreign.slice(1)}`, hint)
  }
  return lenient
}

/**
 * Returns the pattern that a text such as `/paid/i` would stand for in a program; undefined if the
 * text is not written like that.
 */
export function patternInSlashes(text: string): string | undefined {
  const [, inner, flags = ''] = IN_SLASHES.exec(text) ?? []
  if (inner === undefined || !(compiled(inner, '') instanceof RegExp)) return undefined
  return flags.includes('i') ? `(?i:${inner})` : inner
}

function slashesText(text: string): string {
  const flag = /i\w*$/.test(text) ? ', and give --ignore-case' : ''
  return `the slashes of ${text} are searched for too; write a regular expression without them${flag}`
}

function compiled(source: string, flags: string): RegExp | SyntaxError {
  try {
    const pattern = new RegExp(source, flags)
    // V8 finds out that a pattern is too large only when it is first used.
    pattern.test('')
    return pattern
  } catch (error) {
    if (error instanceof SyntaxError) return error
    throw error
  }
}

/**
 * Replaces the POSIX classes in a bracket expression by their ranges. Throws for a class that is
 * unknown or stands outside brackets.
 */
function withRanges(brackets: string, text: string): string {
  const [, alone] = /^\[:(\w+):\]$/.exec(brackets) ?? []
  if (alone !== undefined) {
    if (!POSIX_CLASSES.has(alone)) return brackets
    throw invalid(text, `${brackets} is a class only inside brackets`, `write [${brackets}]`)
  }
  return brackets.replace(ESCAPE_OR_CLASS, (part, name: string | undefined) => {
    const ranges = name === undefined ? part : POSIX_CLASSES.get(name)
    if (ranges !== undefined) return ranges
    const hint = `the classes are ${[...POSIX_CLASSES.keys()].join(', ')}`
    throw invalid(text, `there is no class ${part}`, hint)
  })
}

function invalid(text: string, cause: string, hint: string | undefined): InvalidArgumentError {
  return new InvalidArgumentError(`"${text}" is not a regular expression: ${cause}`, {
    hint: hint ?? "the syntax is JavaScript's, where a backslash makes a sign such as ( or * plain",
  })
}

const TOKEN = /\\.|\[(?:\\.|[^\]])*\]|\{\d+,?\d*\}|./gsu
/**
 * Matches a token that stands for its own last character. U+FFFD is excluded: invalid UTF-8 is read
 * as that character, so a match need not have it in its bytes.
 */
const PLAIN = /^(?:[^$()*+.?^|\ufffd\p{Cs}]|\\[ -/:-@[-`{-~])$/u
const QUANTIFIER = /^(?:[*+?]|\{\d)/
/** Matches the start of an escape that continues after its letter, such as `\x41`. */
const LONG_ESCAPE = /^\\[\dPckpux]/

/**
 * Returns texts of which every match of the pattern contains at least one; undefined if none are
 * known.
 */
export function literalsOf({ source, ignoreCase }: RegExp): readonly string[] | undefined {
  if (ignoreCase) return undefined
  const tokens: readonly string[] = source.match(TOKEN) ?? []
  // Each top-level alternative contributes its longest run of plain characters that are outside all
  // groups and have no quantifier. The added `|` ends the last alternative.
  const literals: string[] = []
  let longest = ''
  let run = ''
  let depth = 0
  for (const [index, token] of [...tokens, '|'].entries()) {
    if (LONG_ESCAPE.test(token)) return undefined
    if (token === '(') depth++
    if (token === ')') depth--
    const isNeeded = depth === 0 && PLAIN.test(token) && !QUANTIFIER.test(tokens[index + 1] ?? '')
    run = isNeeded ? run + token.replace(/^\\/, '') : ''
    if (run.length > longest.length) longest = run
    if (token !== '|' || depth > 0) continue
    // An alternative without a literal can match text that has none of the others.
    if (longest === '') return undefined
    literals.push(longest)
    longest = ''
  }
  return literals
}
