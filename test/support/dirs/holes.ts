import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import type { Batch } from '../../../src/records/batch.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { Log } from '../../../src/storage/index.ts'
import { fraction } from './harm.ts'

const KINDS = ['zeros', 'marker', 'cut', 'cut-at-batch', 'log'] as const

/** Damage that takes batches from a segment, and leaves the files beside it. The numbers are fractions. */
export interface Hole {
  readonly kind: (typeof KINDS)[number]
  readonly segment: number
  readonly at: number
  readonly size: number
}

export const hole: fc.Arbitrary<Hole> = fc.noBias(
  fc.record({ kind: fc.constantFrom(...KINDS), segment: fraction, at: fraction, size: fraction }),
)

const pick = <T>(items: readonly T[], at: number) => items[Math.floor(at * items.length)]

function batchesIn(bytes: Buffer): { batch: Batch; position: number }[] {
  const found = []
  for (let position = 0; position < bytes.length;) {
    const end = position + 12 + bytes.readInt32BE(position + 8)
    found.push({ batch: batchAt(bytes.subarray(position, end)), position })
    position = end
  }
  return found
}

/** The offsets of the committed records of an intact log, as the engine reads them. */
export function committedOffsets(dir: string): number[] {
  const log = Log.open(dir, { readOnly: true })
  try {
    const offsets: number[] = []
    for (const batch of log.batches({ isolation: 'read_committed' }))
      if (!batch.isControl) for (const { offset } of batch.records()) offsets.push(Number(offset))
    return offsets
  } finally {
    log.close()
  }
}

/** Damages segments that have a transaction index. @returns the committed offsets whose batches are unchanged */
export function makeHoles(dir: string, holes: readonly Hole[]): number[] {
  const committed = new Set(committedOffsets(dir))
  const segments = readdirSync(dir)
    .filter((name) => name.endsWith('.txnindex'))
    .map((name) => join(dir, name.replace('txnindex', 'log')))
    .map((file) => ({ file, batches: batchesIn(readFileSync(file)) }))
  for (const { kind, segment, at, size } of holes) {
    const { file = '', batches = [] } = pick(segments, segment) ?? {}
    if (!existsSync(file)) continue
    let bytes = readFileSync(file)
    const start = Math.floor(at * bytes.length)
    if (kind === 'zeros') {
      bytes.subarray(start, start + 30 + Math.floor((size * bytes.length) / 3)).fill(0)
    } else if (kind === 'marker') {
      const markers = batches.filter(({ batch }) => batch.isControl)
      const byte = (pick(markers, at)?.position ?? 0) + 17 + Math.floor(size * 61)
      if (byte < bytes.length) bytes.writeUInt8(bytes.readUInt8(byte) ^ 0x21, byte)
    } else bytes = bytes.subarray(0, kind === 'cut' ? start : pick(batches, at)?.position)
    if (kind === 'log') rmSync(file)
    else writeFileSync(file, bytes)
  }
  for (const { file, batches } of segments) {
    if (existsSync(file)) spoilPartlyZeroed(file, batches)
    const bytes = existsSync(file) ? readFileSync(file) : Buffer.alloc(0)
    for (const { batch, position } of batches) {
      if (batch.buffer.equals(bytes.subarray(position, position + batch.sizeInBytes))) continue
      for (const { offset } of batch.records()) committed.delete(Number(offset))
    }
  }
  return [...committed]
}

/** A batch of which only the fields before the checksum are damaged may be corrected, so its checksum is zeroed too. */
function spoilPartlyZeroed(file: string, batches: ReturnType<typeof batchesIn>): void {
  const bytes = readFileSync(file)
  for (const { batch, position } of batches) {
    const fields = bytes.subarray(position, position + 21)
    if (!batch.buffer.subarray(0, 17).equals(fields.subarray(0, 17))) fields.fill(0)
  }
  writeFileSync(file, bytes)
}
