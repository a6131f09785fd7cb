import { readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, it } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Verify from '../../../src/commands/verify.ts'
import type { VerifyResult } from '../../../src/operations/verify/source.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, isTaken } from '../../support/part.ts'
import { RCLONE, startRclone } from '../../support/remote/rclone.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import {
  ISOLATIONS,
  readRecords,
  TIERED_SETS,
  TieredSet,
  type TrueRecord,
} from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

interface Answer {
  readonly offset: number
}

type Answers = Record<
  string,
  Record<'earliest' | 'latest' | 'latestReadCommitted', Answer> & {
    byTime: (Answer & { asked: number })[]
  }
>

type Isolation = (typeof ISOLATIONS)[number]

/** A committed read needs all objects that an uncommitted one does, and the transaction indexes. */
const SOME_ISOLATIONS: readonly Isolation[] = EXHAUSTIVE ? ISOLATIONS : ['read_committed']

/** `toEqual` takes seconds for so many records. */
function expectSame(
  records: readonly TrueRecord[],
  truth: readonly TrueRecord[],
  what: string,
): void {
  if (!isDeepStrictEqual(records, truth)) expect(records, what).toStrictEqual(truth)
}

describe.each(TIERED_SETS)('%s', (name) => {
  const set = new TieredSet(name)
  const remote = ['--remote', set.bucket, ...set.keyFlags]

  const isTurn = (n: number): boolean => isTaken(TIERED_SETS.indexOf(name) + n, TIERED_SETS.length)

  /** Each run takes such a test for one of the sets. */
  const inTurn = (n: number): ReturnType<typeof it.runIf> => it.runIf(isTurn(n))

  async function expectTruth(
    flags: readonly string[],
    of = set,
    isolations: readonly Isolation[] = SOME_ISOLATIONS,
  ): Promise<void> {
    for (const [logDir, partitions] of of.roots) {
      for (const isolation of isolations) {
        const run = await readRecords(logDir, ...flags, ...set.keyFlags, '--isolation', isolation)
        expect(run.exitStatus, run.stderr).toBe(0)
        for (const each of partitions) expectSame(run.of(each), set.truth(each, isolation), each)
      }
    }
  }

  it('gives the records of a Kafka consumer from a log directory and its bucket', async () => {
    await expectTruth(['--remote', set.bucket], set, isTurn(1) ? ISOLATIONS : SOME_ISOLATIONS)
  })

  inTurn(0)('gives them through S3', async () => {
    const { endpoint } = await startS3Server(set.parent)
    await expectTruth(['--remote', `s3://${name}/bucket`, '--s3-endpoint', endpoint])
  })

  it.runIf(RCLONE && isTurn(3))("gives them through rclone's S3", async () => {
    const rclone = await startRclone(set.parent)
    atEndOfTest(() => rclone.stop())
    await expectTruth(['--remote', `s3://${name}/bucket`, '--s3-endpoint', rclone.endpoint])
  })

  // The bucket of LocalTieredStorage has a layout of its own.
  const isWithout = name === 'local-tiered-storage' || isTaken(TIERED_SETS.indexOf(name), 3)

  it.runIf(isWithout && name !== 'aiven-cluster')(
    'gives them without __remote_log_metadata',
    async () => {
      const without = new TieredSet(name)
      for (const n of [0, 1, 2])
        rmSync(without.path(`broker-1/__remote_log_metadata-${n}`), { recursive: true })
      // The checkpoints would prove that those partitions are lost.
      rmSync(without.path('broker-1/recovery-point-offset-checkpoint'))
      rmSync(without.path('broker-1/replication-offset-checkpoint'))
      await expectTruth(['--remote', set.bucket], without)
    },
  )

  inTurn(1)(
    'gives the committed records from an offset in the middle of each partition',
    async () => {
      for (const [logDir, partitions] of set.roots) {
        for (const partition of partitions) {
          const truth = set.truth(partition, 'read_committed')
          const rest = truth.slice(truth.length >> 1)
          const from = ['--offset', String(rest[0]?.offset), '--isolation', 'read_committed']
          const run = await readRecords(join(logDir, partition), ...remote, ...from)
          expectSame(run.records, rest, partition)
          expect(run.stderr).toBe('')
        }
      }
    },
  )

  inTurn(2)(
    'gives from the bucket alone a beginning of the log, and says what it cannot know',
    async () => {
      for (const isolation of ISOLATIONS) {
        const run = await readRecords(set.bucket, ...set.keyFlags, '--isolation', isolation)
        expect(run.exitStatus).toBe(0)
        expect(run.stderr).toMatch(/^Note: a bucket alone lacks the newest records[^\n]*\n$/)
        for (const partition of set.roots[0]?.[1].filter((each) => each !== 'not-tiered-0') ?? []) {
          const truth = set.truth(partition, isolation)
          const logStart = set.truth(partition)[0]?.offset ?? 0
          const inLog = run.of(partition).filter(({ offset }) => offset >= logStart)
          expect(inLog.length, partition).toBeGreaterThan(100)
          expectSame(inLog, truth.slice(0, inLog.length), partition)
        }
      }
    },
  )

  inTurn(3)('answers for offsets and times as Kafka did', async () => {
    const answers = JSON.parse(readFileSync(set.path('truth/list-offsets.json'), 'utf8')) as Answers
    const [[logDir = '', partitions = []] = []] = set.roots
    for (const partition of partitions) {
      const { earliest, latest, latestReadCommitted, byTime = [] } = answers[partition] ?? {}
      for (const { asked, offset } of byTime.filter((_, i) => i % 3 === 1)) {
        const run = await runCommand(Offsets, [
          join(logDir, partition),
          ...remote,
          '--json',
          '--timestamp',
          new Date(asked).toISOString(),
        ])
        expect(JSON.parse(run.stdout), `${partition} at ${asked}`).toMatchObject({
          logStartOffset: earliest?.offset,
          highWatermark: latest?.offset,
          lastStableOffset: latestReadCommitted?.offset,
          found: offset < 0 ? null : { offset },
        })
      }
    }
  })

  it('is intact, joined and alone', async () => {
    for (const argv of [
      [set.path('broker-1'), ...remote],
      [set.bucket, ...set.keyFlags],
    ]) {
      const run = await runCommand(Verify, [...argv, '--json', '--min-severity', 'warning'])
      expect((JSON.parse(run.stdout) as VerifyResult).findings).toEqual([])
      expect(run.exitStatus).toBe(0)
    }
  })

  inTurn(4)('is restored by copy to plain partitions', async () => {
    const [[logDir = '', partitions = []] = []] = set.roots
    const copy = join(temporaryDir(), 'copy')
    const copied = await runCommand(Copy, [
      ...partitions.map((each) => join(logDir, each)),
      copy,
      ...remote,
    ])
    expect(copied.exitStatus, copied.stderr).toBe(0)
    const run = await readRecords(copy, '--isolation', 'read_committed')
    for (const each of partitions) {
      const truth = set.truth(each, 'read_committed')
      // Whole batches are copied, and the log start may lie inside the first.
      expectSame(
        run.of(basename(each)).filter(({ offset }) => offset >= (truth[0]?.offset ?? 0)),
        truth,
        each,
      )
    }
    expect((await runCommand(Verify, [copy])).exitStatus).toBe(0)
  })
})
