import * as fc from 'fast-check'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { LogWalk, type LogEvent } from '../../../src/storage/segments/log-walk.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const MIB = 1024 * 1024
const MAX_OFFSET = 0x7fff_ffff_ffff_ffffn

function batch(baseOffset: bigint, valueBytes = 10): Buffer {
  const builder = new BatchBuilder({ baseOffset })
  builder.append(1n, { key: null, value: Buffer.alloc(valueBytes, 1) })
  return builder.build() ?? Buffer.alloc(0)
}

interface Seen {
  readonly kind: LogEvent['kind']
  readonly position: number
  readonly end: number
  readonly offset?: bigint
  readonly why?: string
}

function walked(bytes: Buffer, trustSizes = false): Seen[] {
  const path = join(temporaryDir(), '00000000000000000000.log')
  writeFileSync(path, bytes)
  const file = diskFileSystem.open(path, 'read')
  let first = 0n
  const bounds = () => ({ first, last: MAX_OFFSET })
  const walk = new LogWalk(file, { read: 'checked', trustSizes, bounds })
  const seen: Seen[] = []
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      const { kind, position } = event
      if (kind === 'batch') {
        first = event.batch.lastOffset + 1n
        seen.push({ kind, position, end: walk.position, offset: event.batch.baseOffset })
      } else {
        const why =
          kind === 'unreadable' ? `${event.problem.kind}, ${event.next}` : event.problem.kind
        seen.push({ kind, position, end: event.end, why })
      }
    }
    return seen
  } finally {
    walk.close()
    file.close()
  }
}

const offsets = (seen: readonly Seen[]): bigint[] =>
  seen.flatMap(({ offset }) => (offset === undefined ? [] : [offset]))

describe('a walk over a damaged log', () => {
  const batches = [0n, 1n, 2n, 3n, 4n].map((offset) => batch(offset))
  const size = batches[0]?.length ?? 0

  it('passes a batch with a wrong checksum as a whole', () => {
    const bytes = Buffer.concat(batches)
    bytes[size + 70] = 0xee
    const seen = walked(bytes)
    expect(offsets(seen)).toEqual([0n, 2n, 3n, 4n])
    expect(seen[1]).toEqual({ kind: 'damaged', position: size, end: 2 * size, why: 'crc' })
  })

  it('passes several of them one after the other', () => {
    const bytes = Buffer.concat(batches)
    for (const n of [1, 2, 3]) bytes[n * size + 70] = 0xee
    expect(walked(bytes).map(({ kind }) => kind)).toEqual([
      'batch',
      'damaged',
      'damaged',
      'damaged',
      'batch',
    ])
  })

  it.each([2, 3, 4])('finds the batches that a size of %i times the right one hides', (times) => {
    const bytes = Buffer.concat(batches)
    bytes.writeInt32BE(times * size - 12, size + 8)
    const seen = walked(bytes)
    expect(offsets(seen)).toEqual([0n, 2n, 3n, 4n])
    expect(seen[1]).toEqual({
      kind: 'unreadable',
      position: size,
      end: 2 * size,
      why: 'crc, batch',
    })
  })

  it('finds what a size hides when the number of offsets in the header is wrong, too', () => {
    const bytes = Buffer.concat(batches)
    bytes.writeInt32BE(4 * size - 12, size + 8)
    bytes.writeInt32BE(1000, size + 23)
    expect(offsets(walked(bytes))).toEqual([0n, 2n, 3n, 4n])
  })

  it('believes sizes when it is asked to', () => {
    const bytes = Buffer.concat(batches)
    bytes.writeInt32BE(2 * size - 12, size + 8)
    expect(offsets(walked(bytes, true))).toEqual([0n, 3n, 4n])
  })

  it('does not lose a large batch before damage', () => {
    const large = batch(0n, 17 * MIB)
    const bytes = Buffer.concat([large, Buffer.alloc(50, 0xff), batch(2n)])
    const seen = walked(bytes)
    expect(offsets(seen)).toEqual([0n, 2n])
    expect(seen[1]).toMatchObject({
      kind: 'unreadable',
      position: large.length,
      why: 'size, batch',
    })
  })

  it('finds a batch that reaches over the end that a wrong size claims', () => {
    const [first, second] = [batch(0n), batch(1n)]
    const bytes = Buffer.concat([first, second])
    // What follows the claimed end is too short to be a header.
    bytes.writeInt32BE(bytes.length - 17 - 12, 8)
    expect(offsets(walked(bytes))).toEqual([1n])
  })

  it('takes an unknown magic for damage', () => {
    const bytes = Buffer.concat(batches)
    bytes[size + 16] = 3
    const seen = walked(bytes)
    expect(seen[1]).toEqual({ kind: 'damaged', position: size, end: 2 * size, why: 'magic' })
    expect(offsets(seen)).toEqual([0n, 2n, 3n, 4n])
  })

  it.each([
    ['zeros', Buffer.alloc(5000), 'size, zeros'],
    ['a few zeros', Buffer.alloc(9), 'incomplete, zeros'],
    ['half a batch', batch(5n).subarray(0, 40), 'incomplete, nothing'],
    ['foreign bytes', Buffer.alloc(5000, 0xff), 'size, nothing'],
    [
      'zeros and a foreign byte',
      Buffer.concat([Buffer.alloc(5000), Buffer.of(7)]),
      'size, nothing',
    ],
  ])('names an end of %s', (_, tail, why) => {
    const bytes = Buffer.concat([...batches, tail])
    expect(walked(bytes).at(-1)).toEqual({
      kind: 'unreadable',
      position: 5 * size,
      end: bytes.length,
      why,
    })
  })
})

it('covers every byte once, and returns every batch that was left alone', async () => {
  const harm = fc.record({
    batch: fc.nat(7),
    // After the base offset, which no checksum covers.
    at: fc.integer({ min: 8, max: 200 }),
    length: fc.integer({ min: 1, max: 40 }),
    fill: fc.nat(255),
  })
  await fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 1, max: 400 }), { minLength: 1, maxLength: 8 }),
      fc.array(harm, { maxLength: 4 }),
      fc.array(fc.nat(3000), { maxLength: 3 }),
      (values, harms, gaps) => {
        const parts = values.map((bytes, n) => batch(BigInt(n), bytes))
        const hurt = new Set<number>()
        for (const { batch: n, at, length, fill } of harms) {
          const part = parts[n % parts.length] ?? Buffer.alloc(0)
          const before = Buffer.from(part)
          part.fill(fill, Math.min(at, part.length), Math.min(at + length, part.length))
          if (!before.equals(part)) hurt.add(n % parts.length)
        }
        const bytes = Buffer.concat(
          parts.flatMap((part, n) => [part, Buffer.alloc(gaps[n] ?? 0, 0xee)]),
        )
        const seen = walked(bytes)
        let end = 0
        for (const event of seen) {
          expect(event.position).toBe(end)
          expect(event.end).toBeGreaterThan(event.position)
          ;({ end } = event)
        }
        expect(end).toBe(bytes.length)
        const found = new Set(offsets(seen))
        for (const n of parts.keys()) if (!hurt.has(n)) expect(found).toContain(BigInt(n))
      },
    ),
    { numRuns: 300 },
  )
})
