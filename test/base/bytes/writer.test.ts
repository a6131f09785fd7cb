import { describe, expect, it } from 'vitest'
import { textBytes, Writer } from '../../../src/base/bytes/writer.ts'

describe('texts', () => {
  it.each([
    '',
    'orders',
    'a'.repeat(32),
    'a'.repeat(33),
    'Größe',
    '\x80',
    '日本語',
    '𝄞',
    '\ud834',
    '\0',
  ])('are written in UTF-8: %j', (text) => {
    const bytes = Buffer.from(text, 'utf8')
    const written = new Writer().int8(1).text(text, textBytes(text)).int8(2).view()
    expect(written).toEqual(Buffer.concat([Buffer.of(1), bytes, Buffer.of(2)]))
  })
})

it('writes int8s and int16s up to their bounds, and refuses more', () => {
  const written = new Writer().int8(-128).int8(127).int16(-32_768).int16(32_767).int16(-2).view()
  expect(written.toString('hex')).toBe('807f80007ffffffe')
  for (const value of [-129, 128]) expect(() => new Writer().int8(value)).toThrow(RangeError)
  for (const value of [-32_769, 32_768]) expect(() => new Writer().int16(value)).toThrow(RangeError)
})
