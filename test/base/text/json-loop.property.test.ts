import * as fc from 'fast-check'
import { isUtf8 } from 'node:buffer'
import { expect, test } from 'vitest'
import { compactJson } from '../../../src/base/text/compact-json.ts'
import { JsonField } from '../../../src/base/text/json-fields.ts'
import type { ByteWindow } from '../../../src/base/text/json-loop.ts'
import { DECODE_DECLINED, findDecodeLoop } from '../../../src/formats/decode/loop/decode-loop.ts'
import { fuzz } from '../../support/fuzz.ts'

const NAMES = ['a', 'ab', '', 'é', '/', '0', '1', 'length', 'a name of more than a vector']
const name = fc.constantFrom(...NAMES.map((it) => `"${it}"`), '"\\u0061"', '"x\\n"', '"\\/"')
const blank = fc.constantFrom('', '', '', '', ' ', '\r\n\t')
const scalar = fc.oneof(
  fc.stringMatching(/^-?(0|[1-9]\d{0,9})(\.\d{1,9})?$/),
  fc.constantFrom('null', 'true', 'false', '0', '-0.0', '12.50', '1e5', '-3E-07', '1.5e+300'),
  fc
    .array(fc.constantFrom('a', '1234567', ' ', 'é', '日', '😀', '\\"', '\\\\', '\\t', '\\uD8fA'))
    .map((parts) => `"${parts.join('')}"`),
)
const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((all) => all.join(''))
function around(inner: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const member = joined(blank, name, blank, fc.constant(':'), inner)
  const list = fc.array(inner, { maxLength: 3 }).map((all) => `[${all.join()}]`)
  const object = fc.array(member, { maxLength: 4 }).map((all) => `{${all.join()}}`)
  return joined(blank, fc.oneof(scalar, list, object), blank)
}
const byte = fc.oneof(fc.nat(255), fc.constantFrom(...Buffer.from('{}[]",:\\ 0.e-u')))

function windowOf(bytes: Buffer) {
  return { bytes, end: bytes.length, generation: 0 }
}

/** The JSON without blanks. The loop leaves a string and `null` to TypeScript. */
function compacted(bytes: Buffer): string | undefined {
  const compact = isUtf8(bytes) ? compactJson(bytes)?.toString() : undefined
  return compact === 'null' || compact?.startsWith('"') ? undefined : compact
}

const PLAN = { kind: 'whole json' } as const

function compactedInLoop(window: ByteWindow, start: number, end: number): string | undefined {
  const loop = findDecodeLoop() ?? expect.fail('WebAssembly is missing')
  return loop.add(PLAN, window, start, end) === DECODE_DECLINED ? undefined : loop.take().toString()
}

/** Compares a value, each of its beginnings and ends, and the value with a byte put at each place. */
function compare(paths: string[][], text: string, changed: number): void {
  const root = new JsonField()
  const fields = paths.map((path) => root.fieldAt(path))
  const found = (): string =>
    fields
      .map((it) =>
        it.kind === 'missing'
          ? ''
          : it.kind + it.text() + (it.kind === 'number' ? it.number() : ''),
      )
      .join()
  const window = windowOf(Buffer.from(text))
  const { bytes } = window
  const check = (start: number, end: number): void => {
    const own = `${root.readIn(window, start, end) && found()} ${compactedInLoop(window, start, end)}`
    const expected = `${root.read(bytes, start, end) && found()} ${compacted(bytes.subarray(start, end))}`
    if (own !== expected) expect(own, bytes.toString('latin1', start, end)).toBe(expected)
  }
  for (const [at, original] of bytes.entries()) {
    check(at, bytes.length)
    check(0, at)
    bytes[at] = changed
    window.generation++
    check(0, bytes.length)
    bytes[at] = original
    window.generation++
  }
}

test('WebAssembly finds what TypeScript finds', { timeout: 0 }, async () => {
  const paths = fc.array(fc.array(fc.constantFrom(...NAMES), { maxLength: 3 }))
  await fuzz(fc.property(paths, around(around(around(scalar))), byte, compare), 300)
})

test('UTF-8 has the limits that Node gives it', () => {
  for (let first = 0x80; first < 0x100; first++) {
    for (const second of [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0]) {
      for (const rest of [[], [0x80], [0xbf, 0x80]]) {
        const bytes = Buffer.of(0x5b, 0x22, first, second, ...rest, 0x22, 0x5d)
        expect(compactedInLoop(windowOf(bytes), 0, bytes.length)).toBe(compacted(bytes))
      }
    }
  }
})

test.each([
  ['deep', 'a', '['.repeat(100_000) + ']'.repeat(100_000)],
  ['as large as the memory', 'a', `"${'x'.repeat(2 ** 20 - 14)}"`],
  ['larger', 'a', `"${'x'.repeat(2 ** 20 - 13)}"`],
  ['searched for a long name', 'a'.repeat(70_000), '1'],
  ['searched for a name with an escape', '"', '1'],
])('a value that is %s is read', (_, wanted, other) => {
  const root = new JsonField()
  const field = root.fieldAt([wanted])
  const window = windowOf(Buffer.from(`{"b":${other},${JSON.stringify(wanted)}:7}`))
  expect(root.readIn(window, 0, window.end) && field.number()).toBe(7)
})
