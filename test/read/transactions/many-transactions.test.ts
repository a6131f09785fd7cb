import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import Read from '../../../src/commands/read.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import {
  ATTRIBUTES_POSITION,
  CRC_POSITION,
  PRODUCER_ID_POSITION,
} from '../../../src/records/layout.ts'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import { diskFileSystem, logFileName } from '../../../src/storage/index.ts'
import { seededRandom } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { SEED } from '../../support/part.ts'
import { runBin } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

const FIELDS = { producerId: 0n, producerEpoch: 0, partitionLeaderEpoch: 0, baseOffset: 0n }

function recordBatch(): Buffer {
  const builder = new BatchBuilder({ ...FIELDS, baseSequence: 0, isTransactional: true })
  builder.append(1n, { key: null, value: null })
  return builder.build() ?? expect.fail('no batch')
}

const markerBatch = (type: 'COMMIT' | 'ABORT'): Buffer =>
  buildEndTransactionMarker({ type, coordinatorEpoch: 0 }, { ...FIELDS, timestamp: 1n })

/** Segments get copies of these batches, because building half a million takes seconds. */
const BATCHES = {
  RECORD: recordBatch(),
  COMMIT: markerBatch('COMMIT'),
  ABORT: markerBatch('ABORT'),
}

/** Writes the `.log` files of a partition, and nothing beside them. */
class Segments {
  readonly dir = join(temporaryDir(), 'orders-0')
  #bytes = Buffer.alloc(1024)
  #size = 0
  #base: bigint
  #next: bigint

  constructor(base = 0n) {
    this.#base = this.#next = base
    mkdirSync(this.dir)
  }

  record(producerId: bigint): bigint {
    return this.#add(BATCHES.RECORD, producerId)
  }

  marker(producerId: bigint, type: 'COMMIT' | 'ABORT'): void {
    this.#add(BATCHES[type], producerId)
  }

  #add(template: Buffer, producerId: bigint): bigint {
    const end = this.#size + template.length
    if (end > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * end)
    const batch = this.#bytes.subarray(this.#size, end)
    batch.set(template)
    batch.writeBigInt64BE(this.#next)
    batch.writeBigInt64BE(producerId, PRODUCER_ID_POSITION)
    batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
    this.#size = end
    return this.#next++
  }

  /** @param gap so many offsets are missing before the next segment */
  roll(gap = 0n): this {
    writeFileSync(join(this.dir, logFileName(this.#base)), this.#bytes.subarray(0, this.#size))
    this.#size = 0
    this.#base = this.#next += gap
    return this
  }
}

const linesOf = (offsets: readonly bigint[]) => offsets.map((offset) => `${offset}\n`).join('')

describe.each([
  { name: 'small numbers', base: 0n, firstId: 1n, count: 40_000 },
  { name: 'producer ids that a number would round', base: 0n, firstId: 2n ** 60n, count: 300 },
  { name: 'offsets that a number would round', base: 2n ** 60n, firstId: 1n, count: 300 },
])('interleaved transactions with $name', ({ base, firstId, count }) => {
  /** One transaction spans the first half. Most of the others are aborted. */
  function interleaved() {
    const [log, random] = [new Segments(base), seededRandom(SEED)]
    const open = new Map([[firstId, [log.record(firstId)]]])
    const records: { producerId: bigint; baseOffset: bigint; isCommitted: boolean }[] = []
    const end = (producerId: bigint) => {
      const isCommitted = random() < 0.2
      log.marker(producerId, isCommitted ? 'COMMIT' : 'ABORT')
      for (const baseOffset of open.get(producerId) ?? [])
        records.push({ producerId, baseOffset, isCommitted })
      open.delete(producerId)
    }
    for (let n = 0; n < 1.5 * count; n++) {
      const producerId = firstId + 1n + BigInt(Math.floor(random() * 5))
      open.set(producerId, [...(open.get(producerId) ?? []), log.record(producerId)])
      if (random() < 0.7) end(producerId)
      if (n === count / 2) end(firstId)
      if (n === count) log.roll()
    }
    for (const producerId of [...open.keys()]) end(producerId)
    return {
      dir: log.roll().dir,
      records: records.sort((a, b) => Number(a.baseOffset - b.baseOffset)),
    }
  }

  it('are told apart by a read, and again after it has forgotten them', async () => {
    const { dir, records } = interleaved()
    const committed = records.filter((it) => it.isCommitted).map((it) => it.baseOffset)
    for (const flags of [[], ['--isolation=read_committed']]) {
      const { stdout } = await runCommand(Read, [dir, '--template=%o\\n', ...flags])
      expect(stdout).toBe(linesOf(committed))
    }
    const lookahead = new ListingReader(logPlace({ fs: diskFileSystem, dir })).lookAhead()
    onTestFinished(() => lookahead.close())
    const wrong = [...records, ...records.slice(0, 100)].filter((record) => {
      const outcome = lookahead.outcomeOf({ ...record, isTransactional: true, isControl: false })
      return outcome !== (record.isCommitted ? 'committed' : 'aborted')
    })
    expect(wrong).toEqual([])
  })
})

it('a read passes the aborted transactions of many producers in a small heap', async () => {
  const log = new Segments()
  const committed: bigint[] = []
  for (let id = 0n; id < 250_000n; id++) {
    const offset = log.record(id)
    log.marker(id, id % 1000n === 0n ? 'COMMIT' : 'ABORT')
    if (id % 1000n === 0n) committed.push(offset)
  }
  const env = { NODE_OPTIONS: '--max-old-space-size=36' }
  const { stdout, exitStatus } = await runBin(['read', log.roll().dir, '--template=%o\\n'], { env })
  expect([exitStatus, stdout]).toEqual([0, linesOf(committed)])
}, 60_000)

it('a transaction across each gap does not make a read look at all files for each', async () => {
  const looksFor = async (gaps: number) => {
    const log = new Segments()
    for (let n = 0; n < gaps; n++) {
      log.record(1n)
      log.roll(5n).record(1n)
      log.marker(1n, 'COMMIT')
    }
    writeFileSync(join(log.roll().dir, 'leader-epoch-checkpoint'), '0\n1\n0 0\n')
    using stat = vi.spyOn(diskFileSystem, 'stat')
    expect((await runCommand(Read, [log.dir, '--count'])).stdout).toBe(`${2 * gaps}\n`)
    return stat.mock.calls.length
  }
  expect(await looksFor(120)).toBeLessThan(2.2 * (await looksFor(60)))
})

it('a directory of copied segments commits no transaction across a missing one', async () => {
  // The missing segment may have aborted the first record, and begun the transaction of the second.
  const log = new Segments()
  log.record(1n)
  log.roll(5n).record(1n)
  log.marker(1n, 'COMMIT')
  const { exitStatus, stderr } = await runCommand(Read, [log.roll().dir, '--count'])
  expect([exitStatus, stderr]).toEqual([2, expect.stringMatching(/offset 0 of .* is undecided/)])
})
