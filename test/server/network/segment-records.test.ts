import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ProtocolWriter } from '../../../src/kafka/protocol/writer.ts'
import { SegmentRecords } from '../../../src/server/network/segment-records.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

function sizesAround(close: 'before' | 'after'): readonly number[] {
  const file = new DescriptorPool(diskFileSystem, 4).open(join(temporaryDir(), 'log'), 'create')
  const records = new SegmentRecords({ file, position: 0, length: 100 })
  const bytesOf = (): number => {
    const writer = new ProtocolWriter()
    writer.records(records)
    return writer.totalBytes
  }
  if (close === 'before') file.close()
  const written = bytesOf()
  file.close()
  return [written, records.sizeInBytes]
}

it('records whose file was deleted before the answer is written are none', () => {
  expect(sizesAround('before')).toEqual([4, 0])
})

it('records keep the size that was written into the answer', () => {
  expect(sizesAround('after')).toEqual([104, 100])
})
