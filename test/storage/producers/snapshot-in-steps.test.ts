import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { CorruptSnapshotError } from '../../../src/base/errors.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import {
  type ProducerSnapshotEntry,
  readSnapshotInSteps,
} from '../../../src/storage/producers/snapshot.ts'
import { encodeProducerSnapshot } from '../../support/one-record.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const ENTRIES = Array.from({ length: 50_000 }, (_, i) => ({
  ...{ producerId: BigInt(i), producerEpoch: 0, lastSequence: i, lastOffset: BigInt(i) },
  ...{ offsetDelta: 0, timestamp: 1n, coordinatorEpoch: -1, currentTxnFirstOffset: -1n },
}))

function read(bytes: Buffer): {
  readonly pauses: number
  readonly entries: ProducerSnapshotEntry[]
} {
  const path = join(temporaryDir(), 'a.snapshot')
  writeFileSync(path, bytes)
  const steps = readSnapshotInSteps(diskFileSystem, path)
  for (let pauses = 0; ; pauses++) {
    const step = steps.next()
    if (step.done === true) return { pauses, entries: [...step.value] }
  }
}

it('reads a large snapshot a MiB at a time', () => {
  const bytes = encodeProducerSnapshot(ENTRIES)
  const { pauses, entries } = read(bytes)
  expect(pauses).toBe(3)
  expect(encodeProducerSnapshot(entries).equals(bytes)).toBe(true)
})

it('allows bytes after the entries only if the checksum covers them', () => {
  const entries = ENTRIES.slice(0, 2)
  const bytes = Buffer.concat([encodeProducerSnapshot(entries), Buffer.alloc(4 << 20)])
  expect(() => read(bytes)).toThrow(CorruptSnapshotError)
  bytes.writeUInt32BE(crc32c(bytes.subarray(6)), 2)
  expect(read(bytes)).toEqual({ pauses: 5, entries })
})

it('refuses a large snapshot that was cut', () => {
  expect(() => read(encodeProducerSnapshot(ENTRIES).subarray(0, -1))).toThrow(CorruptSnapshotError)
})
