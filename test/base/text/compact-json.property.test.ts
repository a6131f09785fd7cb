import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { compactJson } from '../../../src/base/text/compact-json.ts'

const compacted = (text: string): string | undefined => compactJson(Buffer.from(text))?.toString()

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

it('leaves out the blanks of what JSON.stringify writes, and nothing else', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom(0, 1, '\t', ' \r\n'), (value, space) => {
      expect(compacted(` ${JSON.stringify(value, null, space)}\n`)).toBe(JSON.stringify(value))
    }),
  )
})

it('takes what JSON.parse takes', async () => {
  const part = fc.constantFrom(
    ...['{', '}', '[', ']', ',', ':', ' ', '"', '"a"', '"a":', '\\', '\\u00e9', '\n', '\u0000'],
    ...[
      '0',
      '-',
      '12',
      '.5',
      'e',
      'E+3',
      'true',
      'false',
      'null',
      'nul',
      'é',
      '\ufeff',
      '{}',
      '[]',
    ],
  )
  let valid = 0
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
      const text = parts.join('')
      if (isJson(text)) valid++
      expect(compacted(text) !== undefined, text).toBe(isJson(text))
    }),
    { numRuns: 20_000 },
  )
  expect(valid).toBeGreaterThan(100)
})

it('takes one change of a byte as JSON.parse does', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.nat(), fc.integer({ min: 0, max: 127 }), (value, at, byte) => {
      const bytes = Buffer.from(JSON.stringify(value, null, 1))
      if ((bytes[at % bytes.length] ?? 0) > 127) return
      bytes[at % bytes.length] = byte
      expect(compactJson(bytes) !== undefined, bytes.toString()).toBe(isJson(bytes.toString()))
    }),
    { numRuns: 2000 },
  )
})

it('keeps numbers as they are written, and any depth', () => {
  expect(compacted('[1.50, 12345678901234567890, 1E3]')).toBe('[1.50,12345678901234567890,1E3]')
  const deep = '['.repeat(100_000) + ']'.repeat(100_000)
  expect(compacted(deep)).toBe(deep)
  expect(compacted(`{"a":${deep}}`)).toBe(`{"a":${deep}}`)
  expect(compacted(deep.slice(1))).toBeUndefined()
})
