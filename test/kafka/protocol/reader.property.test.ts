import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { messageOf } from '../../../src/base/platform/system-errors.ts'
import { OFFSET_FETCH_REQUEST } from '../../../src/kafka/protocol/messages/offset-fetch-request.ts'
import { ProtocolReader, ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import { runs } from '../../support/part.ts'

const VERSION = 9
const { read, write } = OFFSET_FETCH_REQUEST

/** Three arrays in each other. @param shape for each group, for each of its topics the number of partitions */
function bytesOf(shape: readonly (readonly number[])[], name = 'orders'): Buffer {
  const groups = shape.map((counts, i) => ({
    ...{ groupId: `group-${i}`, memberId: null, memberEpoch: i },
    topics: counts.map((length) => ({
      ...{ name, topicId: ZERO_UUID },
      partitionIndexes: Array.from({ length }, (_, partition) => partition),
    })),
  }))
  const writer = new ProtocolWriter()
  write(writer, { groupId: '', topics: [], groups, requireStable: true }, VERSION)
  return writer.view()
}

function inSteps(reader: ProtocolReader): { readonly message: unknown; readonly pauses: number } {
  for (let pauses = 0; ; pauses++) {
    const message = reader.readSome(read, VERSION)
    if (message !== undefined) return { message, pauses }
  }
}

function outcome(bytes: Buffer, maxElements: number, how: (reader: ProtocolReader) => unknown) {
  const reader = new ProtocolReader(bytes, { maxElements })
  try {
    return JSON.stringify([how(reader), reader.index, reader.elementsLeft])
  } catch (error) {
    return messageOf(error)
  }
}

it('a message that is read with pauses is the same, or is refused in the same way', async () => {
  const count = fc.oneof(fc.nat(20), fc.nat(20), fc.nat(20), fc.nat(2500))
  const shape = fc.array(fc.array(count, { maxLength: 20, size: 'max' }), {
    maxLength: 20,
    size: 'max',
  })
  const cut = fc.oneof(fc.constant(0), fc.nat(3000))
  await fc.assert(
    fc.property(shape, cut, fc.nat(60_000), (counts, missing, maxElements) => {
      const whole = bytesOf(counts)
      const bytes = whole.subarray(0, Math.max(0, whole.length - missing))
      expect(outcome(bytes, maxElements, (reader) => inSteps(reader).message)).toBe(
        outcome(bytes, maxElements, (reader) => read(reader, VERSION)),
      )
    }),
    { numRuns: runs(50) },
  )
})

it.each([
  [[[1000]], 0],
  [[[1001]], 1],
  [[[10_000], [5000, 5000]], 19],
])('a pause follows each thousand elements: %j', (shape, pauses) => {
  expect(inSteps(new ProtocolReader(bytesOf(shape))).pauses).toBe(pauses)
})

it('a string that is read again after each pause counts once', () => {
  const bytes = bytesOf([[200_000]], 'x'.repeat(9000))
  expect(inSteps(new ProtocolReader(bytes, { maxElements: 300_000 })).pauses).toBe(199)
})

it('long strings make pauses come sooner', () => {
  const bytes = bytesOf([Array<number>(100).fill(0)], 'x'.repeat(256 * 24))
  expect(inSteps(new ProtocolReader(bytes, { maxElements: 1000 })).pauses).toBe(2)
})

it('tagged fields count towards a pause', () => {
  const writer = new ProtocolWriter()
  writer.startMessage(OFFSET_FETCH_REQUEST, VERSION)
  writer.unsignedVarint(200 + 1)
  for (let group = 0; group < 200; group++) {
    // Its id, its member, the member's epoch, no topics.
    writer.string('g').nullableString(null).int32(-1).unsignedVarint(0).tagCount(100)
    for (let tag = 0; tag < 100; tag++) writer.tag(tag, () => undefined)
  }
  writer.bool(false).tagCount(0)
  const { message, pauses } = inSteps(new ProtocolReader(writer.view()))
  expect(message).toEqual(read(new ProtocolReader(writer.view()), VERSION))
  expect(pauses).toBeGreaterThanOrEqual(4)
})

it('much text in short arrays is read with pauses', () => {
  const shape = Array.from({ length: 15 }, () => Array<number>(15).fill(2))
  const bytes = bytesOf(shape, 'x'.repeat(7900))
  const { message, pauses } = inSteps(new ProtocolReader(bytes, { maxElements: 1000 }))
  expect(message).toEqual(read(new ProtocolReader(bytes), VERSION))
  expect(pauses).toBeGreaterThanOrEqual(4)
})
