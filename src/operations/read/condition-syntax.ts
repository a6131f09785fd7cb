import { InvalidArgumentError } from '../../errors.ts'

/**
 * The grammar of `--where`. docs/finding-records.md explains it to users.
 *
 *   condition   = conjunction { OR conjunction }
 *   conjunction = term { AND term }
 *   term        = "(" condition ")" | path operator value
 *   path        = [ "$" ] { .name | [index] | ["name"] }, or "." for the whole value
 *   operator    = "=" | "!=" | "<>" | "<" | "<=" | ">" | ">=" | "~"
 *   value       = 'text' | "text" | everything up to the next AND, OR or closing parenthesis
 */

export type Operator = '=' | '!=' | '<' | '<=' | '>' | '>=' | '~'

export interface Comparison {
  readonly kind: 'comparison'
  readonly path: readonly string[]
  readonly operator: Operator
  /** The value without its quotes. */
  readonly text: string
  /** A value in quotes is always a text, never a number or `true`. */
  readonly isQuoted: boolean
}

export type Expression =
  Comparison | { readonly kind: 'and' | 'or'; readonly parts: readonly Expression[] }

const MAX_DEPTH = 100

const QUOTED = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^']|'')*'`
const NAME = String.raw`[\p{L}\p{M}\p{N}_$@-]+`
const PATH_PART = String.raw`\.?(?:(${NAME})|\[ *(\d+) *\]|\[ *(${QUOTED}) *\]|(${QUOTED}))`
const OPERATOR = String.raw`==|=~|!=|<>|<=|>=|=|<|>|~`
const SQL_WORDS = String.raw`is (?:not )?null|in ?\(|like ['"]|(?:IS|IN|LIKE|BETWEEN)\b`
/** The beginning of a comparison. It tells the word "and" in a text from the one that joins two conditions. */
const COMPARISON = String.raw`[\s(]*(?:(?:not|NOT)\s+)?[^\s=<>!~]+(?:\s*(?:${OPERATOR})|\s(?:${SQL_WORDS}))`

const sticky = (source: string, flags = ''): RegExp => new RegExp(source, `suy${flags}`)

const TOKENS = {
  root: sticky(String.raw`\s*(?:\$(?!${NAME})\.?|\.(?=[\s=<>!~]))`),
  pathPart: sticky(PATH_PART),
  operator: sticky(String.raw`\s*(${OPERATOR})(?![=<>])\s*`),
  // The second form is for a quote that is written as in JavaScript, and not doubled as in SQL.
  quoted: sticky(String.raw`(?:${QUOTED})(?=[\s)&|]|$)|'(?:[^'\\]|\\.)*'`),
  and: sticky(String.raw`\s*(?:AND(?=[\s(]|$)|&&)`, 'i'),
  or: sticky(String.raw`\s*(?:OR(?=[\s(]|$)|\|\|)`, 'i'),
  valueEnd: sticky(
    String.raw`\s(?:AND|OR)(?=[\s(]|$)|(?:\s(?:[Aa]nd|[Oo]r)(?=[\s(])|&&|\|\|)${COMPARISON}`,
  ),
  open: sticky(String.raw`\s*\(`),
  close: sticky(String.raw`\s*\)`),
  blanks: sticky(String.raw`\s*`),
}

const SECOND_COMPARISON = new RegExp(String.raw`(?:^|\s)(?:${OPERATOR})\s|[,;]\s${COMPARISON}`, 'u')
/** A number with separators, or with more words after it. */
const ALMOST_A_NUMBER = /^[+-]?\d[\d.]*(?:[,_' ]\d[\d.,_' ]*$|;$|\s+\D)/
/** A text without quotes that was probably meant as something else, such as a list or a second condition. */
const DOUBTFUL_TEXT = /^[([{]|;$|\s(?:and|or|&&?|\|\|?)(?:\s|$)|^[+-]?\d+,\d[\d.,]*$/i

/** What to write in place of the words of SQL that this grammar does not have. */
const SQL_HINTS: readonly (readonly [RegExp, string])[] = [
  [/\bis\s+(?:not\s+)?null\b/i, 'write "PATH = null" or "PATH != null"'],
  [/\bin\s*\(/i, 'join the alternatives with OR, as in "status = paid OR status = sent"'],
  [/\bi?like\b|\bcontains\b/i, '~ takes a regular expression, as in "status ~ ^pa"'],
  [/\bbetween\b/i, 'write both ends, as in "n >= 1 AND n <= 9"'],
  [/^[\s(]*(?:not\b|!)/i, 'there is no NOT; use !=, or the opposite operator'],
]
const QUOTE_HINT = 'put the value in quotes if it is a text'
const GENERAL_HINT = `write PATH OP VALUE with one of = != < <= > >= ~, and join conditions with AND or OR, as in "items[0].price >= 9.5 AND status = 'paid'"`

/**
 * Parses a condition. Throws InvalidArgumentError that names the cause.
 * @param onNote is told of a value that is valid, but was probably meant differently
 */
export function parseExpression(text: string, onNote?: (text: string) => void): Expression {
  return new ConditionParser(text, onNote).parse()
}

class ConditionParser {
  readonly #text: string
  readonly #onNote: ((text: string) => void) | undefined
  #at = 0
  #depth = 0

  constructor(text: string, onNote: ((text: string) => void) | undefined) {
    this.#text = text.trim()
    this.#onNote = onNote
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
    if (!this.#take(TOKENS.open)) return this.#comparison()
    if (++this.#depth > MAX_DEPTH) throw this.#invalid(`it has over ${MAX_DEPTH} open parentheses`)
    const expression = this.#joined('or')
    if (!this.#take(TOKENS.close)) throw this.#expected('a closing parenthesis')
    this.#depth--
    return expression
  }

  #comparison(): Comparison {
    const path = this.#path()
    const [, written] = this.#take(TOKENS.operator) ?? []
    if (written === undefined) throw this.#expected('an operator')
    const operator = ({ '==': '=', '=~': '~', '<>': '!=' }[written] ?? written) as Operator
    const [quoted] = this.#take(TOKENS.quoted) ?? []
    const text = quoted === undefined ? this.#bareValue(operator) : unquoted(quoted)
    return { kind: 'comparison', path, operator, text, isQuoted: quoted !== undefined }
  }

  #path(): string[] {
    const hasRoot = this.#take(TOKENS.root) !== undefined
    if (!hasRoot) this.#take(TOKENS.blanks)
    const path: string[] = []
    for (let part = this.#take(TOKENS.pathPart); part; part = this.#take(TOKENS.pathPart)) {
      const [, name, index, inBrackets, quoted = ''] = part
      path.push(name ?? index?.replace(/^0+(?=\d)/, '') ?? unquoted(inBrackets ?? quoted))
    }
    if (path.length === 0 && !hasRoot) throw this.#expected('the name of a field')
    return path
  }

  #bareValue(operator: Operator): string {
    const start = this.#at
    // A regular expression may have parentheses of its own.
    for (let open = 0; this.#at < this.#text.length; this.#at++) {
      const character = this.#text[this.#at]
      if (character === '\\') this.#at++
      else if (character === '(') open++
      else if (character === ')' && --open < 0 && this.#depth > 0) break
      else if (this.#peek(TOKENS.valueEnd)) break
    }
    const value = this.#text.slice(start, this.#at).trim()
    if (value === '') throw this.#expected('a value')
    if (/^["']/.test(value)) throw this.#invalid(`the quotes of ${value} do not close`)
    if (/^[`‘’‚“”„]/.test(value)) {
      throw this.#invalid(`${value} has other quotes than ' or "`, 'type straight quotes')
    }
    if (operator !== '~') this.#checkBareValue(value, operator)
    return value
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
    if (DOUBTFUL_TEXT.test(value)) {
      this.#onNote?.(`--where compares with the text "${value}"; put it in quotes if that is meant`)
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

/** Double quotes take the escapes of JSON. Other backslashes stay, because regular expressions and paths have them. */
function unquoted(quoted: string): string {
  const inner = quoted.slice(1, -1)
  if (quoted.startsWith("'")) return inner.replaceAll(/''|\\'/g, "'")
  try {
    return JSON.parse(quoted) as string
  } catch {
    return inner.replaceAll('\\"', '"')
  }
}
