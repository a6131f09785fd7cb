import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { committedOffsets, hole, makeHoles } from '../../support/dirs/holes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { verified } from '../../support/verified.ts'

const PRODUCERS = [1n, 2n, 3n, 4n]
type Step = readonly [bigint, 'data' | 'COMMIT' | 'ABORT']

const history = fc.array<Step>(
  fc.tuple(
    fc.constantFrom(...PRODUCERS),
    fc.constantFrom('data', 'data', 'data', 'COMMIT', 'ABORT'),
  ),
  { minLength: 80, maxLength: 100 },
)
const holes = fc.array(hole, { minLength: 1, maxLength: 3 })

/** All transactions end. The markers of even producers raise the epoch, as with KIP-890. */
function written(steps: readonly Step[]): string {
  const dir = join(temporaryDir(), 't-0')
  const log = Log.open(dir, { now: () => 0n })
  for (const [producerId, type] of [...steps, ...PRODUCERS.map((id): Step => [id, 'COMMIT'])]) {
    const baseOffset = log.logEndOffset
    if (baseOffset % 20n === 19n) log.roll()
    const { producerEpoch = 0, lastSequence = -1 } = log.producerState.producer(producerId) ?? {}
    const timestamp = 1000n + baseOffset
    const fields = { producerId, producerEpoch, baseOffset, partitionLeaderEpoch: 2, timestamp }
    if (type === 'data') {
      const builder = new BatchBuilder({
        ...fields,
        baseSequence: lastSequence + 1,
        isTransactional: true,
      })
      builder.append(timestamp, { value: Buffer.from('v') })
      log.appendAsFollower(builder.build() ?? Buffer.alloc(0))
    } else {
      fields.producerEpoch += Number(producerId % 2n === 0n)
      log.appendAsFollower(buildEndTransactionMarker({ type, coordinatorEpoch: 3 }, fields))
    }
  }
  log.close()
  return dir
}

/** Reads the committed records, and checks that a salvage is intact and has the same ones. */
async function readAndSalvage(dir: string) {
  const flags = ['--skip-damaged', '--isolation', 'read_committed', '--template', '%o\\n']
  const { stdout, stderr } = await runCommand(Read, [dir, ...flags])
  const offsets = stdout.split('\n').slice(0, -1).map(Number)
  const saved = join(temporaryDir(), 't-0')
  await succeeds(Recover, dir, '--salvage', saved)
  expect(committedOffsets(saved)).toEqual(offsets)
  expect(verified([saved]).findings.filter(({ severity }) => severity !== 'info')).toEqual([])
  const named = stderr
    .replace(/\s+/g, ' ')
    .matchAll(/(\d+)(?: to (\d+))? \w+ in doubt.*?counts as (\w+)/g)
  const doubts = Array.from(named, ([, first, last = first, countsAs]) => ({
    first: Number(first),
    last: countsAs === 'open' ? Infinity : Number(last),
  }))
  return { offsets, doubts }
}

test('every intact record keeps its outcome while the indexes and snapshots are there', async () => {
  await fc.assert(
    fc.property(history, holes, async (steps, made) => {
      const dir = written(steps)
      const offsets = makeHoles(dir, made)
      expect(await readAndSalvage(dir)).toEqual({ offsets, doubts: [] })
      await runCommand(Recover, [dir, '--from', copyFixture(dir), '--accept-loss'])
      expect(committedOffsets(dir)).toEqual(offsets)
    }),
    { numRuns: runs(15), endOnFailure: true },
  )
})

test('without those of a lost segment or without snapshots, each changed outcome is named', async () => {
  const removed = fc.constantFrom(
    /snapshot/,
    /019\./,
    /039\.(log|txnindex)/,
    /0[13]9\./,
    /039\.|snapshot/,
  )
  await fc.assert(
    fc.property(history, hole, removed, async (steps, made, pattern) => {
      const dir = written(steps)
      // A segment that leaves no file cannot be told from the damaged end of the one before it.
      const leavesNoFile = ['019', '039'].some((base) => pattern.test(`${base}.index`))
      let expected = makeHoles(dir, leavesNoFile ? [] : [{ ...made, kind: 'marker' }])
      for (const name of readdirSync(dir).filter((each) => pattern.test(each))) {
        rmSync(join(dir, name))
        const base = parseInt(name)
        if (name.endsWith('.log')) expected = expected.filter((at) => at < base || at >= base + 20)
      }
      const { offsets, doubts } = await readAndSalvage(dir)
      const isCertain = (at: number) => !doubts.some(({ first, last }) => at >= first && at <= last)
      expect(offsets.filter(isCertain)).toEqual(expected.filter(isCertain))
    }),
    { numRuns: runs(15), endOnFailure: true },
  )
})
