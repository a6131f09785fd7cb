import { describe, expect, test } from 'vitest'
import { parseConfig, parseOffset, parseSize, parseTime } from '../../../src/cli/flags/parse.ts'
import { InvalidArgumentError } from '../../../src/base/errors.ts'

describe('parseSize', () => {
  test.each([
    ['0', 0],
    ['1048576', 1048576],
    ['64KiB', 65536],
    ['64 kib', 65536],
    ['64K', 65536],
    ['1GiB', 2 ** 30],
    ['1.5GiB', 1.5 * 2 ** 30],
    ['10MB', 10_000_000],
    ['7B', 7],
  ])('%s', (text, bytes) => {
    expect(parseSize(text)).toBe(bytes)
  })

  test.each(['', 'KiB', '-1', '1.5', '1XB', '1 2', '0x10', '1e3', '9007199254740993', '1.0001KiB'])(
    'refuses "%s"',
    (text) => {
      expect(() => parseSize(text)).toThrow(InvalidArgumentError)
      expect(() => parseSize(text)).toThrow(`"${text}" is not a size`)
    },
  )
})

describe('parseTime', () => {
  test.each([
    ['0', 0n],
    ['-1', -1n],
    ['1767225600000', 1767225600000n],
    ['9223372036854775807', 2n ** 63n - 1n],
    ['2026-01-01', 1767225600000n],
    ['2026-01-01T00:00:00Z', 1767225600000n],
    ['2026-01-01T00:00:00.123Z', 1767225600123n],
    ['2026-01-01T00:00:00,5Z', 1767225600500n],
    ['2026-01-01 00:00', 1767225600000n],
    ['2026-01-01T01:00:00+01:00', 1767225600000n],
    ['2025-12-31T19:30:00-0430', 1767225600000n],
    ['2024-02-29T00:00:00Z', 1709164800000n],
    ['1969-12-31T23:59:59.999Z', -1n],
  ])('%s', (text, ms) => {
    expect(parseTime(text)).toBe(ms)
  })

  test.each([
    ['-1h', 1767225600000n - 3_600_000n],
    ['-0s', 1767225600000n],
    ['-90s', 1767225510000n],
    ['-250ms', 1767225599750n],
    ['-30m', 1767223800000n],
    ['2d ago', 1767052800000n],
    ['2d  ago', undefined],
    ['1 w ago', 1766620800000n],
    ['1h', undefined],
    ['-1h ago', undefined],
    ['-1y', undefined],
    ['-99999999999999999999w', undefined],
  ])('%s is before now', (text, ms) => {
    const parse = (): bigint => parseTime(text, () => 1767225600000n)
    if (ms === undefined) expect(parse).toThrow('or a time before now such as -1h or "2d ago"')
    else expect(parse()).toBe(ms)
  })

  test.each([
    ['1767225600', 'seconds', '1767225600000 is 2026-01-01T00:00:00.000Z'],
    ['1767225600000000', 'microseconds', '1767225600000 is 2026-01-01T00:00:00.000Z'],
    ['20260101', 'a date', 'the day is 2026-01-01'],
  ])('%s would be another time than is meant', (text, unit, hint) => {
    let failure: unknown
    try {
      parseTime(text)
    } catch (error) {
      failure = error
    }
    expect(failure).toBeInstanceOf(InvalidArgumentError)
    expect(failure).toMatchObject({ hint, message: expect.stringContaining(unit) as string })
  })

  test.each([
    '',
    'now',
    '2026-02-29',
    '2026-13-01',
    '2026-01-01T25:00Z',
    '2026-01-01T00:00:00+99:00',
    '9223372036854775808',
    '1.5',
  ])('refuses "%s"', (text) => {
    expect(() => parseTime(text)).toThrow(InvalidArgumentError)
  })
})

describe('parseOffset', () => {
  test('takes every offset of a log', () => {
    expect(parseOffset('0')).toBe(0n)
    expect(parseOffset('9223372036854775807')).toBe(2n ** 63n - 1n)
  })

  test.each(['', '-1', '9223372036854775808', '1.0', 'latest'])('refuses "%s"', (text) => {
    expect(() => parseOffset(text)).toThrow(InvalidArgumentError)
  })
})

describe('parseConfig', () => {
  test('keeps the text after the first equals sign, and the last of two values', () => {
    expect(parseConfig(['a=1', 'cleanup.policy=compact,delete', 'x=y=z', 'e=', 'a=2'])).toEqual({
      a: '2',
      'cleanup.policy': 'compact,delete',
      x: 'y=z',
      e: '',
    })
  })

  test.each([
    ['retention.bytes=2MB', '2000000'],
    ['segment.bytes=1.5 KiB', '1536'],
    ['retention.bytes=-1', '-1'],
    ['retention.ms=2m', '2m'],
  ])('reads %s as %s', (text, value) => {
    expect(Object.values(parseConfig([text]))).toEqual([value])
  })

  test.each(['a', '=1', '', 'retention.bytes=2XB'])('refuses "%s"', (text) => {
    expect(() => parseConfig([text])).toThrow(InvalidArgumentError)
  })
})
