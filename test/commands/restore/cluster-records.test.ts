import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Reindex from '../../../src/commands/reindex.ts'
import Restore from '../../../src/commands/restore.ts'
import { Log } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { adminOf } from '../../support/follower.ts'
import {
  newTarget,
  offsetsIn,
  recordsIn,
  withoutOffsets,
  writtenLog,
} from '../../support/restore.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { needLinux } from '../../support/linux.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const TOPICS = readdirSync(ROOT).flatMap((name) => /^([a-z].*)-0$/.exec(name)?.[1] ?? [])

function flip(file: string, position: number) {
  const bytes = readFileSync(file)
  bytes.writeUInt8(bytes.readUInt8(position) ^ 1, position)
  writeFileSync(file, bytes)
}

function archived() {
  const archive = join(temporaryDir(), 'backup.tar.gz')
  execFileSync('tar', ['-czf', archive, '-C', FIXTURES, 'broker-4.1.0'])
  return archive
}

const SOURCES = [
  ['directory', () => ROOT],
  ['archive', archived],
] as const

describe('the records', () => {
  test.each(part(SOURCES, 2))(
    "of a broker's %s arrive, and each group has the same ones left",
    async (_, source) => {
      const before = dirState(ROOT)
      const target = await newTarget({ brokerConfig: { 'log.cleaner.enable': 'false' } })
      expect(await target.restore(source())).toMatchObject({ exitStatus: 0 })
      const [old, moved] = [await offsetsIn(ROOT), await offsetsIn(...target.flags)]
      expect(moved).toHaveLength(7)
      for (const topic of TOPICS) {
        const [expected, found] = [
          await recordsIn(ROOT, '--topic', topic),
          await target.records(topic),
        ]
        expect(expected).not.toEqual([])
        expect(withoutOffsets(found), topic).toEqual(withoutOffsets(expected))
        const left = (offsets: typeof old, records: typeof found) =>
          offsets
            .filter((each) => each.topic === topic)
            .map(({ groupId, partition, offset, metadata }) => [
              groupId,
              metadata,
              records.filter((each) => each.partition === partition && each.offset >= offset)
                .length,
            ])
        expect(left(moved, found)).toEqual(left(old, expected))
      }
      expect((await target.restore(source())).stdout).toContain(
        'Restored 0 records, and the offsets of 0 groups',
      )
      expect(dirState(ROOT)).toEqual(before)
    },
    120_000,
  )

  test.each(['v0-gzip', 'v1-none', 'v1-snappy'])(
    'of the legacy format %s arrive',
    async (topic) => {
      const [dir, target] = [join(FIXTURES, 'legacy', `${topic}-0`), await newTarget()]
      expect(await target.restore(dir)).toMatchObject({ exitStatus: 0 })
      expect(withoutOffsets(await target.records(topic))).toEqual(
        withoutOffsets(await recordsIn(dir)),
      )
    },
  )

  test('keep their codec, size and time, whatever the brokers would make of them', async () => {
    const log = writtenLog()
    log.batch({ old: 5, future: 8e12 }, { compressionType: 'lz4' })
    log.batch({ ['x'.repeat(3e6)]: 6 }, { compressionType: 'zstd' })
    log.batch({ ['y'.repeat(2e6)]: 7 })
    log.batch({ appended: 1 }, { compressionType: 'gzip', logAppendTime: 9n })
    const dir = temporaryDir()
    const brokerConfig = {
      'compression.type': 'snappy',
      'log.message.timestamp.type': 'LogAppendTime',
      'log.message.timestamp.before.max.ms': '1000',
    }
    const target = await newTarget({ dir, brokerConfig })
    expect(await target.restore(log.dir, '--config', 'cleanup.policy=compact')).toMatchObject({
      exitStatus: 0,
    })
    expect(withoutOffsets(await target.records())).toEqual(withoutOffsets(await recordsIn(log.dir)))
    expect(await target.configs()).toEqual({ 'cleanup.policy': 'compact' })
    await target.broker.close()
    const stored = Log.open(join(dir, 't-0'), { readOnly: true })
    expect(Array.from(stored.batches(), (batch) => batch.compressionType)).toEqual([
      'lz4',
      'zstd',
      'none',
      'gzip',
    ])
    stored.close()
  })

  test('behind an open transaction arrive, and its own do not', async () => {
    const [log, target] = [writtenLog(), await newTarget()]
    log.batch({ committed: 1 }, { producerId: 1n })
    log.marker(1n, 'COMMIT', 2)
    log.batch({ open: 3 }, { producerId: 1n })
    log.batch({ plain: 4 })
    expect((await target.restore(log.dir)).stderr).toContain(
      'begins at offset 2 of t-0 has not ended',
    )
    expect(await target.values()).toEqual(['committed', 'plain'])
  })

  test('are chosen by their own time, and those of a transaction by its marker', async () => {
    const [log, target] = [writtenLog(), await newTarget()]
    log.batch({ a: 1, late: 10, b: 9 })
    log.batch({ split: 2 }, { producerId: 1n })
    log.batch({ c: 3, d: 30 }, { producerId: 2n })
    log.marker(2n, 'COMMIT', 9)
    log.marker(1n, 'COMMIT', 10)
    log.batch({ e: 4 })
    await target.restore(log.dir, '--until-timestamp', '1970-01-01T00:00:00.010Z')
    expect(await target.values()).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  test('above an old high watermark arrive, up to the write that a crash has cut', async () => {
    const [log, target] = [writtenLog(), await newTarget()]
    for (const value of ['a', 'b', 'cut']) log.batch({ [value]: 1 })
    truncateSync(log.file, statSync(log.file).size - 3)
    writeFileSync(join(log.dir, '../replication-offset-checkpoint'), '0\n1\nt 0 1\n')
    const { exitStatus, stderr } = await target.restore(log.dir)
    expect([exitStatus, await target.values()]).toEqual([0, ['a', 'b']])
    expect(stderr).toContain('ends in an incomplete batch at offset 2')
  })
})

test('the printed commands turn retention on for each topic', async () => {
  needLinux()
  const target = await newTarget()
  const { stdout } = await runCommand(Restore, [ROOT, ...target.flags], { columns: 80 })
  const script = `kafka-configs.sh() { echo "$@"; }\n${stdout.split('To turn it on:')[1]}`
  expect(
    execFileSync('bash', ['-c', script], { encoding: 'utf8' }).trim().split('\n').sort(),
  ).toEqual(
    TOPICS.filter((topic) => topic !== 'compacted')
      .map(
        (topic) =>
          `${target.flags.join(' ')} --alter --topic ${topic} --add-config retention.ms=MS`,
      )
      .sort(),
  )
})

describe('damage', () => {
  test('names its offsets, and stops the restore unless it is to be skipped', async () => {
    const [log, target] = [writtenLog(), await newTarget()]
    log.batch({ a: 1 })
    log.batch({ b: 1, c: 1 })
    flip(log.file, statSync(log.file).size - 2)
    log.batch({ d: 1 })
    const refused = await target.restore(log.dir)
    expect(refused.exitStatus).toBe(3)
    expect(refused.stderr).toContain('t-0 lacks offsets 1 to 2')
    expect(await (await adminOf(target.bootstrap)).listTopics()).toEqual([])
    const { exitStatus, stdout } = await target.restore(log.dir, '--skip-damaged', '--json')
    expect(JSON.parse(stdout)).toMatchObject({
      executed: true,
      damage: [{ firstOffset: 1, lastOffset: 2 }],
    })
    expect([exitStatus, await target.values()]).toEqual([3, ['a', 'd']])
  })

  test.each([
    ['the first', 0],
    ['a middle', 1],
    ['the last', -1],
  ])('includes the loss of %s segment', async (_, index) => {
    const dir = join(copyFixture('broker-4.1.0'), 'orders-none-0')
    const name =
      readdirSync(dir)
        .filter((each) => each.endsWith('.log'))
        .at(index) ?? ''
    rmSync(join(dir, name))
    const { exitStatus, stderr } = await (await newTarget()).restore(dir, '--dry-run')
    expect(stderr).toContain(`lacks offsets ${parseInt(name)} to`)
    expect(exitStatus).toBe(3)
  })

  test.each(['damaged/torn-tail/before', 'tiered/aiven-plain.tar.gz/aiven-plain/bucket'])(
    'is not found in %s',
    async (path) => {
      expect(await (await newTarget()).restore(join(FIXTURES, path))).toMatchObject({
        exitStatus: 0,
      })
    },
  )

  test('includes the loss of a whole partition', async () => {
    const logDir = copyFixture('broker-4.1.0')
    for (const name of readdirSync(join(logDir, 'keyed-1'))) rmSync(join(logDir, 'keyed-1', name))
    rmSync(join(logDir, 'keyed-2'), { recursive: true })
    const { exitStatus, stderr } = await (await newTarget()).restore(logDir, '--topic', 'keyed')
    expect(stderr).toMatch(/keyed-1 lacks offsets 0 to 95.*keyed-2 lacks offsets 0 to 108/s)
    expect(stderr).toContain('the offsets of groups in keyed-2 are left out')
    expect(exitStatus).toBe(3)
  })

  test('to an abort marker does not let the next commit revive its records', async () => {
    const [log, target] = [writtenLog(), await newTarget()]
    log.batch({ aborted: 1 }, { producerId: 1n })
    log.marker(1n, 'ABORT', 1)
    const position = statSync(log.file).size - 2
    log.batch({ committed: 1 }, { producerId: 1n, baseSequence: 1 })
    log.marker(1n, 'COMMIT', 1)
    await runCommand(Reindex, [log.dir])
    flip(log.file, position)
    await target.restore(log.dir, '--skip-damaged')
    expect(await target.values()).toEqual(['committed'])
  })
})
