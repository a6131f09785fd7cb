import { InvalidArgumentError } from '../../base/errors.ts'
import { type MatchOptions, parsePattern } from '../filter/pattern.ts'

/**
 * The grammar of `--where`. docs/reference/conditions.md explains it to users.
 *
 *   condition   = conjunction { OR conjunction }
 *   conjunction = term { AND term }
 *   term        = { NOT } ( "(" condition ")" | comparison )
 *   comparison  = [ "?" ] path ( operator value | IS [ NOT ] NULL | [ NOT ] IN "(" value { "," value } ")" )
 *   path        = [ "$" ] { .name | [index] | ["name"] }, or "." for the whole value
 *   operator    = "=" | "!=" | "<>" | "<" | "<=" | ">" | ">=" | "~"
 *   value       = 'text' | "text" | everything up to the next AND, OR or closing parenthesis
 */

type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | '~'

/** A range of characters in the text of a condition. The end is exclusive. */
export interface TextSpan {
  readonly start: number
  readonly end: number
}

/** A part of a condition, as it was written. */
interface Written extends TextSpan {
  readonly text: string
}

interface Path extends Written {
  readonly names: readonly string[]
  /**
   * Whether the path has a question mark before it, which turns off the checks for mistakes in its
   * comparison. The mark cannot follow the path, where it could be part of a name such as `Paid?`.
   */
  readonly isOptional: boolean
}

export interface Operand {
  /** The value without its quotes. */
  readonly text: string
  /** Whether the value was in quotes. Such a value is always a text, never a number or `true`. */
  readonly isQuoted: boolean
  /**
   * The value as it was written, with its quotes. It is absent in a condition that kafkats has
   * built itself.
   */
  readonly written?: Written | undefined
  /** The names of the path, if a value without quotes can also be read as one. */
  readonly asPath?: readonly string[] | undefined
}

export type FieldComparison = { readonly path: Path } & (
  | { readonly kind: Exclude<Operator, '~'>; readonly operand: Operand }
  | { readonly kind: '~'; readonly pattern: RegExp; readonly written?: Operand['written'] }
  | { readonly kind: 'in'; readonly operands: readonly Operand[] }
  | { readonly kind: 'null' }
)

export type Expression =
  | FieldComparison
  | { readonly kind: 'not'; readonly part: Expression }
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Expression[] }

/** A parsed condition, which can be sent to a thread. */
export interface WhereCondition {
  /** The condition as it was written; absent if kafkats has built it itself. */
  readonly text?: string
  readonly expression: Expression
  readonly ignoreCase: boolean
  /**
   * Present if the condition breaks the grammar, and all that follows its first operator was taken
   * for one text. Only the records can show that `place = Portland, OR` is no mistake: if none of
   * them meets `proof`, then `error` is thrown.
   */
  readonly doubt?: { readonly proof: FieldComparison; readonly error: InvalidArgumentError }
}

const MAX_DEPTH = 100
const MAX_PATH_NAMES = 1000

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'`
const NAME = String.raw`[\p{L}\p{M}\p{N}_$@-]+`
const PATH_PART = String.raw`\.?(?:(${NAME})|\[ *(\d+) *\]|\[ *(${QUOTED}) *\]|(${QUOTED}))`
const OPERATOR = String.raw`==|=~|!=|<>|<=|>=|=|<|>|~`
const NOT = '(?:[Nn]ot|NOT)'
const SQL_WORDS = String.raw`[Ii]s\s+(?:${NOT}\s+)?(?:[Nn]ull|NULL)|(?:${NOT}\s+)?(?:[Ii]n\s*\(|like ['"]|(?:IS|IN|LIKE|BETWEEN)\b)`
/**
 * The pattern for the beginning of a comparison. It distinguishes the word "and" inside a text from
 * the one that joins two conditions. The length of the path is bounded, because the text after each
 * "&&" would otherwise be scanned to its end.
 */
const COMPARISON = String.raw`(?:[\s(]|${NOT}(?=[\s(]))*[^\s(=<>!~][^\s=<>!~]{0,500}(?:\s*(?:${OPERATOR})|\s+(?:${SQL_WORDS}))`

const sticky = (source: string, flags = ''): RegExp => new RegExp(source, `suy${flags}`)

const TOKENS = {
  root: sticky(String.raw`\s*(?:\$(?!${NAME})\.?|\.(?=[\s=<>!~]))`),
  pathPart: sticky(PATH_PART),
  optional: sticky(String.raw`\s*\?`),
  operator: sticky(String.raw`\s*(${OPERATOR})(?![=<>])\s*`),
  firstOperator: sticky(String.raw`\s*(${OPERATOR})\s*(.*)`),
  // Before an operator, "not" is the name of a field.
  not: sticky(String.raw`\s*NOT(?=[\s(])(?!\s*(?:${OPERATOR}))`, 'i'),
  isNull: sticky(String.raw`\s+IS\s+(NOT\s+)?NULL\b`, 'i'),
  in: sticky(String.raw`\s+(NOT\s+)?IN\s*\(\s*`, 'i'),
  bareItem: sticky('[^,()]*'),
  comma: sticky(String.raw`\s*,\s*`),
  // The second form is for a quote that is written as in JavaScript, and not doubled as in SQL.
  quoted: sticky(String.raw`(?:${QUOTED})(?=[\s)&|]|$)|'(?:[^'\\]|\\.)*'`),
  quotedItem: sticky(String.raw`(?:${QUOTED})(?=\s*[,)])|'(?:[^'\\]|\\.)*'`),
  and: sticky(String.raw`\s*(?:AND(?=[\s(]|$)|&&)`, 'i'),
  or: sticky(String.raw`\s*(?:OR(?=[\s(]|$)|\|\|)`, 'i'),
  valueEnd: sticky(
    String.raw`\s(?:AND|OR)(?=[\s(]|$)|(?:\s(?:[Aa]nd|[Oo]r)(?=[\s(])|&&|\|\|)${COMPARISON}`,
  ),
  open: sticky(String.raw`\s*\(`),
  close: sticky(String.raw`\s*\)`),
  blanks: sticky(String.raw`\s*`),
}

/**
 * Matches an unquoted value that seems to contain another comparison, as if AND or OR was
 * forgotten.
 */
const SECOND_COMPARISON = new RegExp(String.raw`(?:^|\s)(?:${OPERATOR})\s|[,;]\s${COMPARISON}`, 'u')
/** Matches a number with separators, or with more words after it. */
const ALMOST_A_NUMBER = /^[+-]?\d[\d.]*(?:[,_' ]\d[\d.,_' ]*$|;$|\s+\D)/

/**
 * Matches a value that begins with a name, and so may be a path. The match is too short to exceed
 * `MAX_PATH_NAMES`.
 */
const MAY_BE_PATH = /^(?:(?:\$?\.|\$)?[\p{L}_@]|\$?\[["'][^"'\\]{0,500}["']\]).{0,500}$/u

/**
 * The hints for words of SQL that this grammar does not have, each with the pattern that finds the
 * word.
 */
const SQL_HINTS: readonly (readonly [RegExp, string])[] = [
  [/\bi?like\b|\bcontains\b/i, '~ takes a regular expression, as in "status ~ ^pa"'],
  [/\bbetween\b/i, 'write both ends, as in "n >= 1 AND n <= 9"'],
  [/\sin[\s[({]/i, 'a list is written as in "status IN (paid, sent)"'],
  [/^[\s(]*!|!~/, 'write NOT before the comparison, as in "NOT status ~ ^pa"'],
]
const QUOTE_HINT = 'put the value in quotes if it is a text'
const GENERAL_HINT = `write PATH OP VALUE with one of = != < <= > >= ~, and join conditions with AND or OR, as in "items[0].price >= 9.5 AND status = 'paid'"`

/**
 * Parses a condition. Throws InvalidArgumentError that names the cause, unless the decision is left
 * to the records through {@link WhereCondition.doubt}.
 */
export function parseCondition(text: string, options: MatchOptions = {}): WhereCondition {
  const { ignoreCase = false } = options
  try {
    return { text: text.trim(), expression: new ConditionParser(text, options).parse(), ignoreCase }
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error
    const expression = asOneComparison(text, options)
    if (expression === undefined) throw error
    const proof: FieldComparison =
      'operand' in expression ? { ...expression, kind: '=' } : expression
    return { text: text.trim(), expression, ignoreCase, doubt: { proof, error } }
  }
}

function asOneComparison(text: string, options: MatchOptions): FieldComparison | undefined {
  try {
    return new ConditionParser(text, options).parseAsOne()
  } catch (error) {
    if (error instanceof InvalidArgumentError) return undefined
    throw error
  }
}

class ConditionParser {
  readonly #text: string
  readonly #options: MatchOptions
  #at = 0
  #depth = 0

  constructor(text: string, options: MatchOptions) {
    this.#text = text.trim()
    this.#options = options
  }

  /**
   * Parses the text as a single comparison, whose value is all that follows the first operator.
   * Returns undefined if that is not possible.
   */
  parseAsOne(): FieldComparison | undefined {
    const path = this.#path()
    const [, written, text = ''] = this.#take(TOKENS.firstOperator) ?? []
    if (written === undefined || text === '') return undefined
    const operator = operatorOf(written)
    // A pattern with alternatives is not accepted here, because a match of one would not prove that
    // the others are meant as a pattern.
    if (operator === '~' && text.includes('|')) return undefined
    return this.#compared(path, operator, { text, isQuoted: false })
  }

  parse(): Expression {
    const expression = this.#joined('or')
    if (this.#at < this.#text.length) throw this.#expected('AND or OR')
    return expression
  }

  #joined(kind: 'and' | 'or'): Expression {
    const parts: Expression[] = []
    do parts.push(kind === 'or' ? this.#joined('and') : this.#term())
    while (this.#take(TOKENS[kind]))
    return parts.length === 1 && parts[0] !== undefined ? parts[0] : { kind, parts }
  }

  #term(): Expression {
    let isNegated = false
    while (this.#take(TOKENS.not)) isNegated = !isNegated
    return negatedIf(isNegated, this.#group())
  }

  #group(): Expression {
    if (!this.#take(TOKENS.open)) return this.#comparison()
    if (++this.#depth > MAX_DEPTH) throw this.#invalid(`it has over ${MAX_DEPTH} open parentheses`)
    const expression = this.#joined('or')
    if (!this.#take(TOKENS.close)) throw this.#expected('a closing parenthesis')
    this.#depth--
    return expression
  }

  #comparison(): Expression {
    const path = this.#path()
    const isNull = this.#take(TOKENS.isNull)
    if (isNull) return negatedIf(isNull[1] !== undefined, { kind: 'null', path })
    const list = this.#take(TOKENS.in)
    if (list) return negatedIf(list[1] !== undefined, { kind: 'in', path, operands: this.#list() })
    const [, written] = this.#take(TOKENS.operator) ?? []
    if (written === undefined) throw this.#expected('an operator')
    const operator = operatorOf(written)
    return this.#compared(path, operator, this.#quoted(TOKENS.quoted) ?? this.#bareValue(operator))
  }

  #compared(path: Path, kind: Operator, operand: Operand): FieldComparison {
    if (kind !== '~') return { kind, path, operand }
    const { text, written } = operand
    return { kind, path, pattern: parsePattern(text, this.#options), written }
  }

  #list(): Operand[] {
    const operands: Operand[] = []
    do {
      const quoted = this.#quoted(TOKENS.quotedItem)
      operands.push(quoted ?? this.#bare(this.#take(TOKENS.bareItem)?.[0] ?? '', '='))
    } while (this.#take(TOKENS.comma))
    if (!this.#take(TOKENS.close)) throw this.#expected('a comma or a closing parenthesis')
    return operands
  }

  #quoted(token: RegExp): Operand | undefined {
    const [quoted] = this.#take(token) ?? []
    if (quoted === undefined) return undefined
    return { text: unquoted(quoted), isQuoted: true, written: writtenUpTo(this.#at, quoted) }
  }

  #path(): Path {
    const isOptional = this.#take(TOKENS.optional) !== undefined
    const start = this.#at
    const hasRoot = this.#take(TOKENS.root) !== undefined
    if (!hasRoot) this.#take(TOKENS.blanks)
    const path: string[] = []
    for (let part = this.#take(TOKENS.pathPart); part; part = this.#take(TOKENS.pathPart)) {
      const [, name, index, inBrackets, quoted = ''] = part
      path.push(name ?? index?.replace(/^0+(?=\d)/, '') ?? unquoted(inBrackets ?? quoted))
    }
    if (path.length === 0 && !hasRoot) throw this.#expected('the name of a field')
    if (path.length > MAX_PATH_NAMES) throw this.#invalid(`a path has over ${MAX_PATH_NAMES} names`)
    const written = writtenUpTo(this.#at, this.#text.slice(start, this.#at).trim())
    return { ...written, names: path, isOptional }
  }

  #bareValue(operator: Operator): Operand {
    const start = this.#at
    // A regular expression may have parentheses of its own.
    for (let open = 0; this.#at < this.#text.length; this.#at++) {
      const character = this.#text[this.#at]
      if (character === '\\') this.#at++
      else if (character === '(') open++
      else if (character === ')' && --open < 0 && this.#depth > 0) break
      else if (this.#peek(TOKENS.valueEnd)) break
    }
    return this.#bare(this.#text.slice(start, this.#at), operator)
  }

  #bare(written: string, operator: Operator): Operand {
    const value = written.trim()
    if (value === '') throw this.#expected('a value')
    if (/^["']/.test(value)) throw this.#invalid(`the quotes of ${value} do not close`)
    if (/^[`‘’‚“”„]/.test(value)) {
      throw this.#invalid(`${value} has other quotes than ' or "`, 'type straight quotes')
    }
    const end = this.#at - (written.length - written.trimEnd().length)
    const operand = { text: value, isQuoted: false, written: writtenUpTo(end, value) }
    if (operator === '~') return operand
    this.#checkBareValue(value, operator)
    if (!MAY_BE_PATH.test(value)) return operand
    const path = new ConditionParser(value, {}).#path()
    // A name may have blanks, as the columns of a spreadsheet do.
    return { ...operand, asPath: path.text === value ? path.names : [value] }
  }

  #checkBareValue(value: string, operator: Operator): void {
    if (SECOND_COMPARISON.test(value)) {
      const hint = `join conditions with AND or OR, or ${QUOTE_HINT}`
      throw this.#invalid(`the value "${value}" has an operator in it`, hint)
    }
    if (/^[^(]*\)$/.test(value)) {
      throw this.#invalid(`"${value}" closes a parenthesis that is not open`, QUOTE_HINT)
    }
    if (operator !== '=' && operator !== '!=' && ALMOST_A_NUMBER.test(value)) {
      const hint = `write a number as 1000 or 9.99, or ${QUOTE_HINT}`
      throw this.#invalid(`"${value}" is not a number`, hint)
    }
  }

  #peek(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.#at
    return token.exec(this.#text) ?? undefined
  }

  #take(token: RegExp): RegExpExecArray | undefined {
    const found = this.#peek(token)
    if (found !== undefined) this.#at += found[0].length
    return found
  }

  #expected(what: string): InvalidArgumentError {
    const rest = this.#text.slice(this.#at).trim()
    const hint = SQL_HINTS.find(([words]) => words.test(this.#text))?.[1]
    return this.#invalid(`${what} is expected ${rest === '' ? 'at its end' : `at "${rest}"`}`, hint)
  }

  #invalid(cause: string, hint = GENERAL_HINT): InvalidArgumentError {
    return new InvalidArgumentError(`"${this.#text}" is not a condition: ${cause}`, { hint })
  }
}

function writtenUpTo(end: number, text: string): Written {
  return { text, start: end - text.length, end }
}

function operatorOf(written: string): Operator {
  return ({ '==': '=', '=~': '~', '<>': '!=' }[written] ?? written) as Operator
}

function negatedIf(isNegated: boolean, part: Expression): Expression {
  return isNegated ? { kind: 'not', part } : part
}

/**
 * Removes the quotes from a text. Double quotes take the escapes of JSON. Other backslashes stay,
 * because regular expressions and paths have them.
 */
function unquoted(quoted: string): string {
  const inner = quoted.slice(1, -1)
  if (quoted.startsWith("'")) return inner.replaceAll(/''|\\'/g, "'")
  try {
    return JSON.parse(quoted) as string
  } catch {
    return inner.replaceAll('\\"', '"')
  }
}
