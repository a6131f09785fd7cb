import { expect, test } from 'vitest'
import { decoderHint } from '../../../src/formats/decode/decoder-hint.ts'
import { NO_FILTER } from '../../../src/read/filter/record-filter.ts'

const START = '0000019b76daa800'

test.each([
  ['000000000306626f62', undefined, 'avro'],
  ['000000000306626f62', 'avro', undefined],
  [`000000000304616c${START}`, 'avro', 'window:avro'],
  [`000000000304616c${START}`, 'window:avro', undefined],
  [`000000000000002a${START}`, 'window:string', 'window:long'],
])('the key %s with the decoder %s suggests %s', (hex, keyDecoder, suggested) => {
  const key = Buffer.from(hex, 'hex')
  const record = { offset: 0n, timestamp: 0n, key, value: null, headers: [], sequence: -1 }
  const hint = decoderHint(record, { ...NO_FILTER, keys: ['eve'] }, { keyDecoder })
  expect(hint?.split('--key-decoder ')[1]).toBe(suggested)
})
