import { expect, test } from 'vitest'
import { ConsumerPosition } from '../../../src/kafka/client/consumer-position.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { LAST_OFFSET_DELTA_POSITION } from '../../../src/records/layout.ts'

function batchOf(baseOffset: bigint) {
  const builder = new BatchBuilder({ baseOffset })
  builder.append(0n, { value: Buffer.from('x') })
  return batchAt(builder.build() ?? Buffer.alloc(0))
}

test('batches that were appended during a fetch may lie above its high watermark', () => {
  const position = new ConsumerPosition('t-0', 11n)
  const checked = position.advance([11n, 12n, 13n].map(batchOf), 12n)
  expect(checked.map(({ error }) => error)).toEqual([undefined, undefined, undefined])
  expect(position.offset).toBe(14n)
})

test('a false offset above the high watermark does not move the position', () => {
  const falseDelta = batchOf(11n)
  falseDelta.buffer.writeInt32BE(500, LAST_OFFSET_DELTA_POSITION)
  for (const batch of [batchOf(12n), falseDelta]) {
    const position = new ConsumerPosition('t-0', 11n)
    expect(position.advance([batch], 12n)[0]?.error?.message).toContain('high watermark 12')
    expect(position.offset).toBe(11n)
  }
})
