const QUOTE = 0x22
const BACKSLASH = 0x5c
const COMMA = 0x2c
const ZERO = 0x30
const NINE = 0x39
const COLON = 0x3a
const OPEN_LIST = 0x5b
const CLOSE_LIST = 0x5d
const OPEN_OBJECT = 0x7b
const CLOSE_OBJECT = 0x7d
const LETTER_U = 0x75

const BLANKS = tableOf(' \t\n\r')
const ESCAPED = tableOf('"\\/bfnrt')
const HEX = tableOf('0123456789abcdefABCDEF')
/** Everything a number, `true`, `false` or `null` may have. */
const SCALAR = tableOf('+-.0123456789Eaeflnrstu')
const SCALAR_TEXT = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[Ee][+-]?\d+)?|true|false|null)$/

function tableOf(characters: string): Uint8Array {
  const table = new Uint8Array(256)
  for (const character of characters) table[character.charCodeAt(0)] = 1
  return table
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE
}

/** What may stand next. */
type Next = 'value' | 'first item' | 'first name' | 'name' | 'colon' | 'comma'

/**
 * JSON without the blanks between its parts: `json` itself if it has none. Numbers and texts stay as they are written. Undefined if it
 * is not JSON. It takes no more memory than the result and a bit for each level, whatever the JSON holds.
 */
export function compactJson(json: Buffer): Buffer | undefined {
  const { length } = json
  let compact: Buffer | undefined
  let size = 0
  let copied = 0
  const levels = new Levels()
  let next = 'value' as Next
  let at = 0
  for (;;) {
    const gap = at
    while (at < length && BLANKS[json[at] ?? 0] === 1) at++
    if (at > gap) {
      compact ??= Buffer.allocUnsafe(length)
      size += json.copy(compact, size, copied, gap)
      copied = at
    }
    if (at === length) break
    const byte = json[at] ?? 0
    if (byte === QUOTE) {
      if (next === 'colon' || next === 'comma') return undefined
      at = endOfText(json, at)
      if (at === -1) return undefined
      next = next === 'name' || next === 'first name' ? 'colon' : 'comma'
      continue
    }
    const isValue = next === 'value' || next === 'first item'
    if (byte === OPEN_OBJECT || byte === OPEN_LIST) {
      if (!isValue) return undefined
      levels.push(byte === OPEN_OBJECT)
      next = byte === OPEN_OBJECT ? 'first name' : 'first item'
    } else if (byte === CLOSE_OBJECT || byte === CLOSE_LIST) {
      const isObject = byte === CLOSE_OBJECT
      if (next !== 'comma' && next !== (isObject ? 'first name' : 'first item')) return undefined
      if (levels.count === 0 || levels.pop() !== isObject) return undefined
      next = 'comma'
    } else if (byte === COMMA) {
      if (next !== 'comma' || levels.count === 0) return undefined
      next = levels.isObject ? 'name' : 'value'
    } else if (byte === COLON) {
      if (next !== 'colon') return undefined
      next = 'value'
    } else {
      const from = at
      let isInteger = byte !== ZERO
      for (; at < length && SCALAR[json[at] ?? 0] === 1; at++) isInteger &&= isDigit(json[at] ?? 0)
      if (!isValue) return undefined
      if (!isInteger && !SCALAR_TEXT.test(json.toString('latin1', from, at))) return undefined
      next = 'comma'
      continue
    }
    at++
  }
  if (next !== 'comma' || levels.count > 0) return undefined
  if (compact === undefined) return json
  size += json.copy(compact, size, copied)
  return compact.subarray(0, size)
}

/** Where a text ends that begins at `at`, after its quote; -1 if it does not, or has what JSON does not allow. */
function endOfText(json: Buffer, at: number): number {
  for (let end = at + 1; end < json.length; end++) {
    const byte = json[end] ?? 0
    if (byte === QUOTE) return end + 1
    if (byte < 0x20) return -1
    if (byte !== BACKSLASH) continue
    const escaped = json[++end] ?? 0
    if (escaped === LETTER_U) {
      for (const last = end + 4; end < last;) if (HEX[json[++end] ?? 0] !== 1) return -1
    } else if (ESCAPED[escaped] !== 1) return -1
  }
  return -1
}

/** The objects and lists that are open. */
class Levels {
  count = 0
  #bits = new Uint8Array(16)

  get isObject(): boolean {
    const last = this.count - 1
    return (((this.#bits[last >> 3] ?? 0) >> (last & 7)) & 1) === 1
  }

  push(isObject: boolean): void {
    const at = this.count >> 3
    if (at === this.#bits.length) {
      const longer = new Uint8Array(at * 2)
      longer.set(this.#bits)
      this.#bits = longer
    }
    const bit = 1 << (this.count & 7)
    const others = (this.#bits[at] ?? 0) & ~bit
    this.#bits[at] = isObject ? others | bit : others
    this.count++
  }

  pop(): boolean {
    const { isObject } = this
    this.count--
    return isObject
  }
}
