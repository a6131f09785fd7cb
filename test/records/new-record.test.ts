import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { BatchBuilder, InvalidArgumentError, type NewRecord } from '../../src/index.ts'

const text = Buffer.from('text')

function built(record: NewRecord): Buffer | undefined {
  const builder = new BatchBuilder()
  builder.append(5n, record)
  const size = builder.uncompressedSize
  const batch = builder.build()
  expect(batch).toHaveLength(size)
  return batch
}

test('a missing key or value is null', () => {
  expect(built({ value: text })).toEqual(built({ key: null, value: text }))
  expect(built({ key: text })).toEqual(built({ key: text, value: null }))
  expect(built({ headers: [{ key: text }] })).toEqual(
    built({ key: null, value: null, headers: [{ key: text, value: null }] }),
  )
})

test('bytes of another realm are bytes', () => {
  const value = runInNewContext('Uint8Array.of(1, 2)') as Uint8Array
  expect(built({ value })).toEqual(built({ value: Buffer.of(1, 2) }))
})

test.each<[unknown, unknown, string]>([
  [1n, { value: 'text' }, 'the value of a record must be a Buffer or a Uint8Array, or null'],
  [1n, { key: 7, value: null }, 'the key of a record must be'],
  [1n, { value: new Uint16Array(2) }, 'the value of a record must be'],
  [1n, { headers: { a: text } }, 'the headers of a record must be an array'],
  [1n, { headers: [{ key: 'a', value: text }] }, 'the key of a header must be'],
  [1n, { headers: [null] }, 'the key of a header must be'],
  [1n, { headers: [{ key: text, value: 'a' }] }, 'the value of a header must be'],
  [1n, undefined, 'a record must be an object'],
  [1n, text, 'a record must be an object such as { key, value }, but it is bytes'],
  [1, { value: text }, 'a timestamp must be a bigint, but it is of type number'],
])('a wrong type is named, and the batch stays as it was: %#', (timestamp, record, message) => {
  const builder = new BatchBuilder()
  const append = (): void => builder.append(timestamp as bigint, record as NewRecord)
  expect(append).toThrow(InvalidArgumentError)
  expect(append).toThrow(message)
  builder.append(5n, { value: text })
  expect(builder.build()).toEqual(built({ value: text }))
})

test('an offset or a producer id that is a number is refused', () => {
  const one = 1 as unknown as bigint
  expect(() => new BatchBuilder({ baseOffset: one })).toThrow('baseOffset must be a bigint')
  expect(() => new BatchBuilder({ producerId: one })).toThrow('producerId must be a bigint')
  expect(() => new BatchBuilder().appendWithOffset(one, 1n, {})).toThrow('an offset must be')
})

test('a limit that is not a number leaves a batch unlimited', () => {
  const [given, unlimited] = [NaN, Infinity].map((maxBytes) => {
    const builder = new BatchBuilder({ memory: Buffer.alloc(100) })
    while (builder.count < 20) builder.appendWithin(maxBytes, 1n, { value: Buffer.from('value') })
    return builder.build()
  })
  expect(given).toEqual(unlimited)
})
