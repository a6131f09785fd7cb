import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { exitStatusFor } from '../../src/cli/errors.ts'
import { batchesIn } from '../../src/records/batches.ts'
import { Source } from '../../src/sources/locate/source.ts'
import { consume } from '../../src/read/consume.ts'
import { openSelected } from '../../src/read/last/last-matches.ts'
import { type SourceSelection, partitionSourcesOf } from '../../src/read/partition-source.ts'
import { diskFileSystem, logFileName } from '../../src/storage/index.ts'
import { GAPPED_SEGMENTS, type PlacedBatch, placedBatches } from '../support/dirs/gapped-log.ts'
import {
  FIRST_TIME,
  type NumberedBatch,
  recordsOf,
  writeNumberedLog,
} from '../support/dirs/numbered-log.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { EXHAUSTIVE, isTaken, SEED } from '../support/part.ts'
import { runLine } from '../support/readers.ts'

/** Times repeat and fall, and a transaction spans two segments. */
const SEGMENTS: readonly (readonly NumberedBatch[])[] = [
  [
    { at: 0, times: [10, 12] },
    { at: 2, times: [20], transaction: 'open' },
    { at: 3, times: [12] },
    { at: 4, times: [22], transaction: 'ABORT' },
    { at: 5, times: [31, 30], transaction: 'open' },
  ],
  [
    { at: 7, times: [25] },
    { at: 8, times: [40], transaction: 'COMMIT' },
    { at: 9, times: [50, 52] },
    { at: 11, times: [41] },
  ],
  [
    { at: 12, times: [60] },
    { at: 13, times: [70, 71] },
    { at: 15, times: [72] },
    { at: 16, times: [80, 82] },
  ],
]
const RECORDS = recordsOf(SEGMENTS.flat())
const TIMES = [11, 13, 21, 31, 32, 51, 53, 71, 81, 83].map((time) => FIRST_TIME + time)

type Row = (typeof RECORDS)[number]
type Read = readonly [string, SourceSelection, (all: readonly Row[]) => readonly Row[]]

interface Layout {
  readonly segments: typeof SEGMENTS
  /** Offsets at which reads begin. */
  readonly starts: readonly number[]
  /** Offsets below which reads end. */
  readonly ends: readonly number[]
  /** A run damages one of so many bytes. */
  readonly step: number
}

const DENSE: Layout = {
  segments: SEGMENTS,
  starts: [1, 3, 5, 6, 7, 10, 11, 13, 14, 15, 17],
  ends: [],
  step: 79,
}
const SPARSE: Layout = {
  segments: GAPPED_SEGMENTS,
  starts: [1, 5, 8, 13, 15, 18, 23, 27, 33, 41, 46],
  ends: [6, 14, 21, 28, 42],
  step: 173,
}

function readsOf({ starts, ends }: Layout): readonly Read[] {
  return [
    ['the start', {}, (all) => all],
    ...starts.map((at): Read => [
      `offset ${at}`,
      { startAt: BigInt(at) },
      (all) => all.filter(({ offset }) => offset >= at),
    ]),
    ...ends.map((at): Read => [
      `until offset ${at}`,
      { endOffset: BigInt(at) },
      (all) => all.filter(({ offset }) => offset < at),
    ]),
    ...TIMES.map((at): Read => [
      `time ${at}`,
      { startTimestamp: BigInt(at) },
      (all) => all.filter(({ time }) => time >= at),
    ]),
    ...[1, 2, 3, 7, 10, 12].map((last): Read => [
      `the last ${last}`,
      { last },
      (all) => all.slice(-last),
    ]),
  ]
}

/** What `read` would print, or the status with which it would end. */
async function read(dir: string, selection: SourceSelection): Promise<string[] | number> {
  const rows: string[] = []
  let isDamaged = false as boolean
  try {
    for (const source of partitionSourcesOf(new Source(diskFileSystem, [dir]))) {
      const pass = await openSelected(source, selection)
      await consume(pass, source, {
        skipDamaged: false,
        yieldToEventLoop: () => undefined,
        // Nothing proves the loss of a last batch that no index names, so that gets a note.
        onNote: (text) => void (isDamaged ||= text.includes('possibly lost')),
        onOmission: () => void (isDamaged = true),
        take: ({ records }) => {
          for (const { offset, timestamp, value } of records())
            rows.push(`${offset} ${timestamp} ${String(value)}`)
          return true
        },
      }).finally(() => pass.close())
    }
  } catch (error) {
    return exitStatusFor(error)
  }
  return isDamaged ? 3 : rows
}

async function offsetAt(
  dir: string,
  time: number,
): Promise<{ exitStatus: number; offset: number | undefined }> {
  const { exitStatus, stdout } = await runLine(
    `offsets ${shellQuoted(dir)} --timestamp ${time} --json`,
  )
  return {
    exitStatus,
    offset: (JSON.parse(stdout) as { found?: { offset: number } | null }).found?.offset,
  }
}

/** @returns the reads that gave other records than the true ones, and did not report damage */
async function wrongReads(dir: string, layout: Layout, n: number): Promise<string[]> {
  const batches = layout.segments.flat()
  const wrong: string[] = []
  for (const isolation of ['read_uncommitted', 'read_committed'] as const) {
    const visible = recordsOf(batches).filter(
      ({ isCommitted }) => isCommitted || isolation === 'read_uncommitted',
    )
    for (const [name, selection, select] of readsOf(layout)) {
      const found = await read(dir, { ...selection, isolation })
      const right = select(visible).map(({ offset, time }) => `${offset} ${time} v${offset}`)
      if (found !== 3 && String(found) !== String(right))
        wrong.push(`${name}, ${isolation}: ${String(found)}`)
    }
  }
  for (const time of TIMES.filter((_, at) => (n + at) % 5 === 0)) {
    const { exitStatus, offset } = await offsetAt(dir, time)
    // Kafka finds markers too.
    const right = batches.flatMap(({ at, times }) =>
      times.flatMap((own, n) => (FIRST_TIME + own >= time ? at + n : [])),
    )[0]
    if (exitStatus !== 3 && (exitStatus !== 0 || offset !== right))
      wrong.push(`offsets at ${time}: ${offset}`)
  }
  return wrong
}

const newLog = ({ segments } = DENSE): string =>
  writeNumberedLog(join(temporaryDir(), 'orders-0'), segments)

/** Whether a harm has only moved a batch inside the gap around it, which no reader can notice. */
function isMovedInGap({ position, baseOffset, fitsAt }: PlacedBatch, harmed: Uint8Array): boolean {
  if (harmed.length < position + 8) return false
  const claimed = Buffer.from(harmed).readBigInt64BE(position)
  return claimed !== baseOffset && fitsAt(claimed)
}

describe.each([
  ['without gaps', DENSE],
  ['with gaps', SPARSE],
])('a read of a log %s gives the true records, or reports the damage', (_, layout) => {
  const dir = newLog(layout)
  const batches = placedBatches(dir)

  it('reads the intact log', async () => {
    expect(await read(dir, {})).toHaveLength(recordsOf(layout.segments.flat()).length)
    expect(await wrongReads(dir, layout, 0)).toEqual([])
  })

  it.each(readdirSync(dir).filter((name) => /\.(log|index|timeindex|txnindex)$/.test(name)))(
    '%s',
    async (name) => {
      const path = join(dir, name)
      const intact = readFileSync(path)
      const wrong: string[] = []
      for (let at = 0; at < intact.length; at++) {
        const bits = EXHAUSTIVE ? [0, 1 + ((at + Math.abs(SEED)) % 7)] : [(at + Math.abs(SEED)) % 8]
        const harms = [
          ...bits.map(
            (bit) =>
              [
                `bit ${bit} of byte ${at}`,
                intact.map((byte, n) => (n === at ? byte ^ (1 << bit) : byte)),
              ] as const,
          ),
          [`cut to ${at} bytes`, intact.subarray(0, at)] as const,
        ]
        for (const [harm, bytes] of isTaken(at, layout.step) ? harms : []) {
          if (batches.some((batch) => batch.path === path && isMovedInGap(batch, bytes))) continue
          writeFileSync(path, bytes)
          wrong.push(...(await wrongReads(dir, layout, at)).map((text) => `${harm}: ${text}`))
        }
      }
      writeFileSync(path, intact)
      expect(wrong).toEqual([])
    },
  )
})

// No checksum covers a base offset, and one that has grown would make the read begin after its batch.
it.each(SEGMENTS.flatMap((batches) => batches.map(({ at }, n) => [at, n, batches[0]?.at ?? 0])))(
  'the last records are the true ones or damage is reported, if the offset %d of a batch has grown',
  async (at, n, base) => {
    const dir = newLog()
    const path = join(dir, logFileName(BigInt(base)))
    const bytes = readFileSync(path)
    const position = [...batchesIn(bytes)][n]?.place.position
    for (const more of [2, 4, 8]) {
      bytes.writeBigInt64BE(BigInt(at + more), position)
      writeFileSync(path, bytes)
      for (const [index, first] of RECORDS.entries()) {
        const wanted = RECORDS.slice(index)
        const found = await read(dir, { last: wanted.length })
        const right = wanted.map(({ offset, time }) => `${offset} ${time} v${offset}`)
        expect(found, `${more} more, from ${first.offset}`).toBeOneOf([3, right])
      }
    }
  },
)

describe('a search by time', () => {
  /** @param position in the batch; a negative one counts from its end */
  function harmed(base: bigint, baseOffset: bigint, position: number): string {
    const dir = newLog()
    const path = join(dir, logFileName(base))
    const bytes = readFileSync(path)
    const batch = [...batchesIn(bytes)].find((each) => each.baseOffset === baseOffset)
    const at =
      (batch?.place.position ?? 0) + (position < 0 ? (batch?.sizeInBytes ?? 0) : 0) + position
    bytes.writeUInt8(bytes.readUInt8(at) ^ 0x10, at)
    writeFileSync(path, bytes)
    return dir
  }
  const [VALUE, MAX_TIMESTAMP] = [-2, 42]

  it.each([
    ['in an earlier segment', 0n, 3n, VALUE, 81],
    ['before an index entry', 12n, 12n, MAX_TIMESTAMP, 81],
    ['in a batch whose header and records are older', 12n, 15n, VALUE, 81],
  ])('passes damage %s', async (_, base, baseOffset, position, time) => {
    const dir = harmed(base, baseOffset, position)
    expect(await read(dir, { startTimestamp: BigInt(FIRST_TIME + time) })).toEqual([
      `17 ${FIRST_TIME + 82} v17`,
    ])
    expect(await offsetAt(dir, FIRST_TIME + time)).toEqual({ exitStatus: 0, offset: 17 })
  })

  it.each([VALUE, MAX_TIMESTAMP, 61])(
    'reports a wanted batch that is damaged at byte %d',
    async (position) => {
      const dir = harmed(7n, 9n, position)
      expect(await read(dir, { startTimestamp: BigInt(FIRST_TIME + 51) })).toBe(3)
      expect(await offsetAt(dir, FIRST_TIME + 51)).toMatchObject({ exitStatus: 3 })
    },
  )
})
