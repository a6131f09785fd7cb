import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../../base/errors.ts'

const SPACE = /\s+|\/\/.*|\/\*[^]*?\*\//y
const TOKEN =
  /[A-Za-z_]\w*|\.?\d(?:[eE][+-]|[\w.])*|"[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*'|[^]/y
const FROM_HYPHEN = /-[\w-]*/y
const ESCAPE =
  /\\(?:[0-7]{1,3}|[xX][\da-fA-F]{1,2}|u[\da-fA-F]{4}|U00(?:0[\da-fA-F]|10)[\da-fA-F]{4}|[^])/g
const LETTERS = 'abtnvfr'
/** The byte of the escape `\a`. Those of the other `LETTERS` follow it in order. */
const BELL = 7

/**
 * A cursor over the tokens of a `.proto` text. Its methods throw InvalidInputError, with the line
 * number.
 */
export class Tokens {
  /** The current token, which is empty at the end of the text. */
  current = ''
  readonly #text: string
  #end = 0

  constructor(text: string) {
    this.#text = text
    this.next()
  }

  next(): string {
    const token = this.current
    for (SPACE.lastIndex = this.#end; SPACE.test(this.#text);) this.#end = SPACE.lastIndex
    TOKEN.lastIndex = this.#end
    this.current = TOKEN.exec(this.#text)?.[0] ?? ''
    this.#end += this.current.length
    return token
  }

  /** Consumes and returns the current token if it is one of these. */
  take(...tokens: string[]): string | undefined {
    return tokens.includes(this.current) ? this.next() : undefined
  }

  expect(token: string): this {
    if (!this.take(token)) throw this.unexpected(`"${token}"`)
    return this
  }

  match(pattern: RegExp, what: string): string {
    if (!pattern.test(this.current)) throw this.unexpected(what)
    return this.next()
  }

  name(): string {
    return this.match(/^[A-Za-z_]/, 'a name')
  }

  dottedName(): string {
    let name = (this.take('.') ?? '') + this.#hyphenated()
    while (this.take('.')) name += `.${this.#hyphenated()}`
    return name
  }

  /**
   * Consumes a name that may have hyphens. protoc allows none in a package, but Confluent's
   * converter and registry do.
   */
  #hyphenated(): string {
    FROM_HYPHEN.lastIndex = this.#end
    const [rest = ''] = FROM_HYPHEN.exec(this.#text) ?? []
    this.#end += rest.length
    return this.name() + rest
  }

  integer(min: number, max: number): number {
    const value = Number(parseIntegerLiteral((this.take('-') ?? '') + this.current))
    if (!(value >= min && value <= max)) throw this.unexpected(`a number from ${min} to ${max}`)
    this.next()
    return value
  }

  get isString(): boolean {
    return /^["'][^]/.test(this.current)
  }

  /** Consumes a string. Adjacent literals are joined into one. */
  string(): Buffer {
    const parts: Buffer[] = []
    while (this.isString) parts.push(parseStringLiteral(this.next()))
    if (parts.length === 0) throw this.unexpected('a string')
    return Buffer.concat(parts)
  }

  unexpected(expected: string): InvalidInputError {
    const line = this.#text.slice(0, this.#end).split('\n').length
    const found = this.current === '' ? 'the text ends' : `there is ${JSON.stringify(this.current)}`
    return new InvalidInputError(`line ${line} needs ${expected} where ${found}`)
  }
}

/** Parses a decimal, octal or hexadecimal literal. Returns undefined for any other text. */
export function parseIntegerLiteral(literal: string): bigint | undefined {
  const [, sign, digits] = /^(-?)(0x[\da-f]{1,16}|0[0-7]{0,22}|[1-9]\d{0,19})$/i.exec(literal) ?? []
  if (digits === undefined) return undefined
  return BigInt(digits.replace(/^0(?=\d)/, '0o')) * (sign ? -1n : 1n)
}

/** Returns the bytes of a string literal, which is given with its quotes and escapes. */
export function parseStringLiteral(literal: string): Buffer {
  const bytesOf = (text: string): string => Buffer.from(text).toString('latin1')
  const bytes = bytesOf(literal.slice(1, -1)).replace(ESCAPE, (escape) => {
    const letter = escape.charAt(1)
    if (/[0-7]/.test(letter)) return String.fromCharCode(parseInt(escape.slice(1), 8))
    if (LETTERS.includes(letter)) return String.fromCharCode(BELL + LETTERS.indexOf(letter))
    if (escape.length === 2) return letter
    const character = String.fromCodePoint(parseInt(escape.slice(2), 16))
    return /x/i.test(letter) ? character : bytesOf(character)
  })
  return Buffer.from(bytes, 'latin1')
}

export function stringLiteralOf(value: Buffer | string): string {
  const isText = typeof value === 'string' || isUtf8(value)
  const text = isText ? String(value) : value.toString('latin1')
  const escaped = text.replace(isText ? /["\\]|[^ -\uffff]/g : /["\\]|[^ -~]/g, (character) => {
    const code = character.charCodeAt(0)
    return `\\${'"\\'.includes(character) ? character : (LETTERS[code - BELL] ?? code.toString(8).padStart(3, '0'))}`
  })
  return `"${escaped}"`
}
