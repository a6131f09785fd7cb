import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { bytesToText } from '../../src/render/record-text.ts'
import { recordToText } from '../support/one-record.ts'
import { TextBuffer } from '../../src/base/text/text-buffer.ts'

const CONTEXT = {
  timestampType: 'CreateTime',
  partitionLeaderEpoch: 0,
  producerId: -1n,
  producerEpoch: -1,
  isTransactional: false,
  isControl: false,
} as const
/** Overlong forms, a surrogate, a code point beyond Unicode, cut characters, and invisible ones. */
const ODD = [
  'c0af',
  'e09fbf',
  'f08fbfbf',
  'eda080',
  'f4908080',
  'c3',
  'e282',
  'c285',
  'e280ae',
  'f3a08081',
]

function expectAsByString(value: Buffer): void {
  const record = { offset: 0n, timestamp: -1n, key: null, value, headers: [], sequence: -1 }
  expect(recordToText(record, CONTEXT, { key: 'utf8', value: 'utf8' })).toBe(
    `0  -  ∅  ${bytesToText(value, 'utf8')}`,
  )
}

test('each byte is found at each place of a word', () => {
  for (let byte = 0; byte < 256; byte++) {
    for (let at = 44; at < 51; at++)
      expectAsByString(Buffer.alloc(51, '~ ][a').fill(byte, at, at + 1))
  }
})

test('copying runs gives the text that escaping the whole string gives', async () => {
  const part = fc.oneof(
    fc.string({ maxLength: 90, size: 'max' }).map((text) => Buffer.from(text)),
    fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)),
    fc.constantFrom('ü', '日本', '😀', '\n').map((text) => Buffer.from(text)),
    fc.constantFrom(...ODD).map((hex) => Buffer.from(hex, 'hex')),
  )
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 5 }), (parts) =>
      expectAsByString(Buffer.concat(parts)),
    ),
    { numRuns: 1000 },
  )
})

test('ranges of every length are copied whole while the buffer grows', () => {
  const source = Buffer.from(Array.from({ length: 310 }, (_, index) => index)).subarray(1)
  // These bytes are signalling NaNs, which a copy by way of numbers could change.
  source.fill('010000000000f07f', 99, 115, 'hex')
  const out = new TextBuffer()
  const parts: Buffer[] = []
  for (let end = 303; end >= 3; end--) {
    out.bytes(source, 3, end)
    parts.push(source.subarray(3, end))
  }
  expect(out.view().equals(Buffer.concat(parts))).toBe(true)
})
