import { describe, expect, test } from 'vitest'
import { encodeBytes } from '../../../src/read/print/record-json.ts'
import { recordToJsonLine } from '../../support/one-record.ts'
import type { LogRecord } from '../../../src/records/record.ts'
import type { RecordContext } from '../../../src/read/selection/record-view.ts'

const UTF8 = { key: 'utf8', value: 'utf8' } as const
const BASE64 = { key: 'base64', value: 'base64' } as const

const context: RecordContext = {
  timestampType: 'CreateTime',
  partitionLeaderEpoch: 0,
  producerId: -1n,
  producerEpoch: -1,
  isTransactional: false,
  isControl: false,
}

const record: LogRecord = {
  offset: 42n,
  timestamp: 1767225600000n,
  key: Buffer.from('customer-38'),
  value: null,
  headers: [
    { key: Buffer.from('trace-id'), value: Buffer.from('0gf') },
    { key: Buffer.from('nil'), value: null },
  ],
  sequence: 3,
}

describe('recordToJsonLine', () => {
  test('prints the record of the design page', () => {
    const producer = { producerId: 9n, producerEpoch: 0, isTransactional: true }
    expect(recordToJsonLine(record, { ...context, ...producer }, BASE64)).toBe(
      '{"offset":42,"timestamp":1767225600000,"timestampType":"CreateTime",' +
        '"key":"Y3VzdG9tZXItMzg=","value":null,' +
        '"headers":[["trace-id","MGdm"],["nil",null]],"partitionLeaderEpoch":0,' +
        '"producerId":9,"producerEpoch":0,"sequence":3,"isTransactional":true,' +
        '"keyEncoding":"base64","valueEncoding":"base64","headerEncoding":"base64"}',
    )
  })

  test('leaves producer fields out if the batch has none', () => {
    expect(recordToJsonLine({ ...record, headers: [] }, context, UTF8)).toBe(
      '{"offset":42,"timestamp":1767225600000,"timestampType":"CreateTime",' +
        '"key":"customer-38","value":null,"headers":[],"partitionLeaderEpoch":0}',
    )
  })

  test('marks control records', () => {
    const line = recordToJsonLine(
      record,
      { ...context, isControl: true, controlType: 'COMMIT' },
      UTF8,
    )
    expect(line).toMatch(/"partitionLeaderEpoch":0,"isControl":true,"controlType":"COMMIT"}$/)
  })

  test('keeps int64 exact', () => {
    const line = recordToJsonLine(
      { ...record, offset: 2n ** 63n - 1n, timestamp: -(2n ** 63n) },
      { ...context, producerId: 2n ** 63n - 1n },
      UTF8,
    )
    expect(line).toContain('"offset":9223372036854775807,"timestamp":-9223372036854775808,')
    expect(line).toContain('"producerId":9223372036854775807,')
  })
})

test('encodeBytes', () => {
  const notText = Buffer.from([0xc3, 0x28])
  expect(encodeBytes(null, 'utf8')).toBe(null)
  expect(encodeBytes(Buffer.from('é'), 'utf8')).toBe('é')
  expect(encodeBytes(Buffer.from('\ufffd'), 'utf8')).toBe('\ufffd')
  expect(encodeBytes(notText, 'utf8')).toEqual({ base64: 'wyg=' })
  expect(encodeBytes(notText, 'base64')).toBe('wyg=')
  expect(encodeBytes(notText, 'hex')).toBe('c328')
})
