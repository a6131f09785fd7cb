import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { JsonField } from '../../../src/base/text/json-fields.ts'

const NAMES = ['a', 'ab', 'é', '"', '/', '0', '1', 'length']
const WRITTEN_NAMES = [
  ...NAMES.map((name) => JSON.stringify(name)),
  '"\\u0061"',
  '"a\\u0062"',
  '"\\/"',
]

const blank = fc.constantFrom('', ' ', '\n')
const { json } = fc.letrec<{ json: string }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(
      fc.json({ maxDepth: 0, stringUnit: 'binary' }),
      fc.stringMatching(/^-?(0|[1-9]\d{0,9})(\.\d{1,9})?$/),
    ),
    fc.array(tie('json'), { maxLength: 3 }).map((items) => `[${items.join(', ')}]`),
    fc
      .array(
        fc.tuple(
          blank,
          fc.constantFrom(...WRITTEN_NAMES),
          blank,
          fc.constant(':'),
          blank,
          tie('json'),
          blank,
        ),
        { maxLength: 6 },
      )
      .map((members) => `{${members.map((member) => member.join('')).join()}}`),
  ),
}))
const piece = fc.constantFrom('', ...'{}[]",:\\ 0.e-\t')
const changed = fc
  .tuple(json, fc.nat(), fc.constantFrom(0, 1, Infinity), piece)
  .map(([text, place, cut, added]) => {
    const at = place % (text.length + 1)
    return text.slice(0, at) + added + text.slice(at + cut)
  })

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function childOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined
}

function valueOf(field: JsonField): unknown {
  if (field.kind === 'missing') return undefined
  if (field.kind === 'number') return field.number()
  return field.kind === 'string' ? field.text() : JSON.parse(field.text())
}

test('each byte is judged alike at each place in a string', () => {
  const root = new JsonField()
  root.fieldAt(['a'])
  for (let at = 6; at < 16; at++) {
    for (let byte = 0; byte < 256; byte++) {
      const bytes = Buffer.from('{"b":"n #!]nnénn"}').fill(byte, at, at + 1)
      expect(root.read(bytes, 0, bytes.length)).toBe(parsed(bytes.toString()) !== undefined)
    }
  }
})

test('fields and validity are those of JSON.parse, whatever lies around the range', async () => {
  const paths = fc.array(fc.array(fc.constantFrom(...NAMES), { maxLength: 3 }))
  await fc.assert(
    fc.property(paths, fc.array(fc.oneof(json, changed)), piece, (wanted, texts, after) => {
      const root = new JsonField()
      const fields = wanted.map((path) => root.fieldAt(path))
      for (const text of texts) {
        const bytes = Buffer.from(`[${text}${after}`)
        const end = bytes.length - after.length
        const value = parsed(bytes.toString('utf8', 1, end))
        expect(root.read(bytes, 1, end)).toBe(value !== undefined)
        if (value === undefined) continue
        expect(fields.map(valueOf)).toEqual(
          wanted.map((path) => path.reduce<unknown>(childOf, value)),
        )
      }
    }),
    { numRuns: 500 },
  )
})
