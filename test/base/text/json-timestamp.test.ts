import { expect, test } from 'vitest'
import { parseDateTime } from '../../../src/base/text/date-time.ts'
import { JsonTimestamp } from '../../../src/base/text/json-timestamp.ts'
import { parseNanos } from '../../../src/read/where/time-type.ts'

const DATES = [
  '2026-01-02',
  '2026/1/2',
  '20260102',
  '0001-12-31',
  '2024-02-29',
  '2026-02-29',
  '0000-00-00',
  '26-01-02',
  '2026-0102',
]
const TIMES = [
  '03:04',
  '3:04:05',
  '03:04:05',
  '030405',
  '03:04:05.678',
  '030405,6789012345',
  '24:00:00',
  '24:00:00.1',
  '03:60:00',
  '03:04:60',
  '03:04:05.',
  '03:04.5',
  '03:4',
  '03',
  '0x:04:05',
]
const ZONES = [
  '',
  'Z',
  'z',
  '+01',
  '-0530',
  '+01:00[Europe/Paris]',
  ' UTC',
  ' +0100 CET',
  '-00:00:30',
  '+25:00',
  ':00',
  '0',
  ' PM',
  '"',
  '\\',
]

function read(json: string, isTimeOfDay = false): number | undefined {
  const timestamp = new JsonTimestamp(isTimeOfDay)
  const isRead = timestamp.read(Buffer.from(`1${json}1`), 1, json.length + 1)
  return isRead ? timestamp.seconds : undefined
}

const joined = (...parts: string[][]): string[] =>
  parts.reduce((heads, tails) => heads.flatMap((head) => tails.map((tail) => head + tail)))

test('reads the same texts as parseDateTime, with the same seconds', () => {
  const texts = [...DATES, ...joined(DATES, ['T', 't', ' ', '  ', '_', ''], TIMES, ZONES)]
  const differing = texts.filter((text) => {
    const ms = parseDateTime(text)
    return read(JSON.stringify(text)) !== (ms && Math.floor(ms / 1000))
  })
  expect(differing).toEqual([])
})

test('reads the same times of day as a field with a schema', () => {
  const differing = joined(TIMES, ZONES).filter((text) => {
    const nanos = parseNanos(text, 'time')
    const seconds = nanos === undefined ? undefined : Number(nanos / 1_000_000_000n)
    return read(JSON.stringify(text), true) !== seconds
  })
  expect(differing).toEqual([])
})

test('any character may be an escape', () => {
  const text = '1970-01-01T01:00:05.25+01:00'
  for (let at = 0; at < text.length; at++) {
    const escape = `\\u00${text.charCodeAt(at).toString(16)}`
    expect(read(`"${text.slice(0, at)}${escape}${text.slice(at + 1)}"`)).toBe(5)
  }
})

test('no spelling of a time plainly differs from another', () => {
  const clocks = [
    '2026-01-02T00:00:00',
    '2026-01-01T24:00:00',
    '2026/1/2   00:00:00',
    '2026-01-02  0:00:00.0',
    '2026-01-02 00:00',
    '20260102T000000',
    '2026-01-02T01:00:00',
    '2026-01-02T00:19:32',
    '2026-01-02',
  ]
  const texts = clocks.flatMap((it) =>
    ['', 'Z', ' UTC', '+01:00', '+00:19:32'].map((zone) => it + zone),
  )
  const orders = texts.flatMap((a) =>
    texts.flatMap((b) => {
      const [wanted, held] = [JsonTimestamp.find(a), JsonTimestamp.find(b)]
      return held && wanted?.plainlyDiffers(Buffer.from(`"${b}"`), 0, b.length + 2)
        ? held.compare(wanted)
        : []
    }),
  )
  expect(new Set(orders.map(Math.sign))).toEqual(new Set([-1, 1]))
})
