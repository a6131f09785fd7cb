// What the writers do with a log that has lost offsets, and what `verify` and `recover` call damage.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { produce } from '../../support/mirrored.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { Log } from '../../../src/index.ts'
import { recover } from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { LOG_HARMS, LOSSES } from '../../support/dirs/log-harms.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { tearLastBatch } from '../../support/dirs/torn.ts'
import { partOfRow, skipUnlessTaken } from '../../support/part.ts'
import { runLine } from '../../support/readers.ts'

const ORDERS = 'orders-none-0'
const INTACT = join(FIXTURES, 'broker-4.1.0')

function harmed(harm: (dir: string) => void, partition = ORDERS): string {
  const dir = join(partOfLogDir(partition), partition)
  harm(dir)
  return dir
}

const run = (line: string, dir: string) =>
  runLine(
    line.replace('DIR', () => shellQuoted(dir)).replace('ROOT', () => shellQuoted(dirname(dir))),
  )

async function expectStatus(status: number, line: string, dir: string): Promise<string> {
  const { exitStatus, output } = await run(line, dir)
  expect(exitStatus, `${line}: ${output}`).toBe(status)
  return output
}

const WRITERS = [
  'recover DIR',
  'append DIR --value v',
  'append ROOT --topic orders-none --value v',
  'truncate DIR --before-offset 1',
  'retain DIR --config retention.ms=-1',
  'compact DIR --config cleanup.policy=compact --config min.compaction.lag.ms=999999999999999',
  'erase DIR --offset 1790',
]

describe.each(Object.entries(LOSSES).map(([name, harm], row) => [name, harm, row] as const))(
  '%s',
  (_, harm, row) => {
    it.each(partOfRow(row, WRITERS, 3))('%s refuses, and asks only once', async (line) => {
      const dir = harmed(harm)
      const before = dirState(dirname(dir))
      const refusal = await expectStatus(3, line, dir)
      expect(refusal).toMatch(/are lost .* up to \d+ records[^]*--from REPLICA.*--accept-loss/)
      expect(dirState(dirname(dir))).toEqual(before)
      await expectStatus(3, 'reindex DIR', dir)
      expect(dirState(dirname(dir))).toEqual(before)

      await expectStatus(0, `${line} --accept-loss`, dir)
      for (const next of ['verify DIR', line, 'recover DIR --recovery-point 0', 'verify DIR'])
        await expectStatus(0, next, dir)
    })

    it('is not asked about again after a broker has accepted it', async () => {
      skipUnlessTaken(2)
      const dir = harmed(harm)
      const brokerConfig = { 'log.retention.ms': '-1' }
      await (await startBroker({ dir: dirname(dir), brokerConfig, acceptLoss: true })).close()
      for (const line of ['verify DIR', 'recover DIR']) await expectStatus(0, line, dir)
    })

    it('is still repaired from a replica after a refusal', async () => {
      skipUnlessTaken(2)
      const dir = harmed(harm)
      await expectStatus(3, 'recover ROOT', dir)
      await expectStatus(0, `recover DIR --from ${shellQuoted(INTACT)}`, dir)
      expect(await expectStatus(0, 'read DIR --count', dir)).toBe('2000\n')
    })
  },
)

describe('a gap that was accepted', () => {
  const harm = LOSSES['lost log of the middle segment']

  it('can be filled from a replica that is found later', async () => {
    const dir = harmed(harm)
    await expectStatus(0, 'recover DIR --accept-loss', dir)
    await expectStatus(0, `recover DIR --from ${shellQuoted(INTACT)}`, dir)
    expect(await expectStatus(0, 'read DIR --count', dir)).toBe('2000\n')
  })

  it('is a loss again after the repair is undone', async () => {
    const dir = harmed(harm)
    const { backup } = (await recover(dir, { acceptLoss: true })) as { backup: string }
    await expectStatus(0, `restore ${shellQuoted(backup)}`, dir)
    await expectStatus(3, 'verify DIR', dir)
  })

  it.each([ORDERS, 'payments-0'])('by --from of %s is not asked about again', async (name) => {
    const dir = harmed(harm, name)
    await expectStatus(0, `recover DIR --accept-loss --from ${shellQuoted(copyFixture(dir))}`, dir)
    for (const line of ['append DIR --value v', 'recover DIR']) await expectStatus(0, line, dir)
  })
})

it.each([
  ['truncate DIR --to-offset 900', 0],
  ['truncate DIR --to-offset 1000', 3],
  ['truncate DIR --to-offset 1900 --yes', 3],
  ['truncate DIR --before-offset 1350', 0],
  ['retain DIR --config retention.bytes=10', 0],
  ['retain ROOT --config retention.bytes=150000 --yes', 3],
])('%s needs consent only for lost offsets that it does not name', async (line, status) => {
  const dir = harmed(LOSSES['lost log of the middle segment'])
  const before = dirState(dirname(dir))
  await expectStatus(status, line, dir)
  if (status === 3) expect(dirState(dirname(dir))).toEqual(before)
  else await expectStatus(0, 'verify DIR', dir)
})

it.each([
  [
    'has truncated',
    () => undefined,
    (dir: string) => {
      const log = Log.open(dir)
      log.truncateTo(1000n)
      log.close()
    },
  ],
  [
    'has accepted a lost end',
    LOSSES['lost log of the last segment'],
    (dir: string) => Log.open(dir, { acceptLoss: true }).close(),
  ],
])('a writer needs no consent after a program %s', async (_, harm, program) => {
  const dir = harmed(harm)
  program(dir)
  await expectStatus(0, 'append DIR --value v', dir)
})

it.each(WRITERS)('after a power cut, %s needs no consent', async (line) => {
  await expectStatus(0, line, harmed(tearLastBatch))
})

describe.each(['torn last batch', 'flipped bit in the last batch'])(
  'a %s of a closed log',
  (name) => {
    it.each(['append DIR --value v', 'recover DIR'])('is no torn tail to %s', async (line) => {
      const dir = harmed(LOG_HARMS[name])
      const before = dirState(dirname(dir))
      expect(await expectStatus(3, line, dir)).toContain('offsets 1975 to 1999 are lost')
      expect(dirState(dirname(dir))).toEqual(before)
      await expectStatus(0, `${line} --accept-loss`, dir)
      for (const next of [line, 'read DIR --count', 'verify DIR']) await expectStatus(0, next, dir)
    })
  },
)

function withZooKeeper(): string {
  const logDir = copyFixture('releases/0.10.2.2')
  return join(logDir, 't-gzip-0')
}

describe.each([
  ['KRaft', () => join(partOfLogDir(ORDERS, 'keyed-0'), ORDERS)],
  ['ZooKeeper', withZooKeeper],
])('a lost partition directory with %s', (_, make) => {
  it.each(['recover ROOT', 'recover DIR', 'append DIR --value v'])(
    'fails %s until it is accepted',
    async (line) => {
      const dir = make()
      await expectStatus(0, 'recover ROOT', dir)
      rmSync(dir, { recursive: true })
      expect(await expectStatus(3, line, dir)).toContain(`are lost from ${dir}`)
      expect(await expectStatus(3, 'verify ROOT', dir)).toContain('K26-partition-lost')
      await expectStatus(0, `${line} --accept-loss`, dir)
      await expectStatus(0, line.replace('recover DIR', 'recover ROOT'), dir)
      expect((await run('verify ROOT', dir)).output).not.toMatch(/K26|K8/)
    },
  )

  it('is rebuilt from a backup', async () => {
    const dir = make()
    const backup = copyFixture(dirname(dir))
    rmSync(dir, { recursive: true })
    await expectStatus(0, `recover ROOT --from ${shellQuoted(backup)}`, dir)
    await expectStatus(0, 'verify ROOT', dir)
  })
})

it.each(['copy ROOT COPY', 'topics ROOT', 'read ROOT --count', 'offsets ROOT'])(
  '%s prints one error for many lost partitions',
  async (line) => {
    const logDir = join(temporaryDir(), 'data')
    const broker = await startBroker({ dir: logDir, topics: { orders: { partitions: 13 } } })
    for (let n = 0; n < 13; n++) produce(broker, 'orders', 1, n)
    await broker.close()
    for (let n = 1; n < 13; n++) rmSync(join(logDir, `orders-${n}`), { recursive: true })
    const output = await expectStatus(
      3,
      line.replace('COPY', shellQuoted(temporaryDir())),
      join(logDir, 'orders-0'),
    )
    expect(output.match(/Error:/g)).toHaveLength(1)
    expect(output).toContain('the whole logs of 12 partitions are lost')
  },
)

describe('a log directory of ZooKeeper without any partition', () => {
  function emptied(release: string): string {
    const logDir = copyFixture(`releases/${release}`)
    const dirs = readdirSync(logDir).filter((name) => name.startsWith('t-'))
    for (const name of dirs) rmSync(join(logDir, name), { recursive: true })
    return join(logDir, 't-gone-0')
  }

  it.each(['verify ROOT', 'recover ROOT', 'read ROOT --topic t-gzip'])(
    'fails %s if its checkpoints list several',
    async (line) => {
      expect(await expectStatus(3, line, emptied('0.10.2.2'))).toContain('t-gzip-0')
    },
  )

  it('may list the last one that an older release has deleted', async () => {
    const dir = emptied('1.1.1')
    await expectStatus(0, 'verify ROOT', dir)
    writeFileSync(join(dirname(dir), '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":-1}')
    expect(await expectStatus(3, 'verify ROOT', dir)).toContain('K26-partition-lost')
  })
})

it('a partition that a broker with ZooKeeper has on its other disk is not lost', async () => {
  const dir = withZooKeeper()
  const other = temporaryDir()
  cpSync(dir, join(other, basename(dir)), { recursive: true })
  cpSync(join(dirname(dir), 'meta.properties'), join(other, 'meta.properties'))
  rmSync(dir, { recursive: true })
  await expectStatus(0, `verify ROOT ${shellQuoted(other)}`, dir)
})

describe('what a broker would hide or wrongly serve', () => {
  const abortsOf = (dir: string): string[] =>
    readdirSync(dir)
      .filter((name) => name.endsWith('.txnindex'))
      .map((name) => join(dir, name))

  it.each([
    ['a lost topic id', (dir: string) => rmSync(join(dir, 'partition.metadata'))],
    ['a lost transaction index', (dir: string) => rmSync(abortsOf(dir)[0])],
    ['all transaction indexes lost', (dir: string) => abortsOf(dir).forEach((it) => rmSync(it))],
  ])('%s fails verify and recover, until reindex has run', async (_, harm) => {
    const dir = harmed(harm, 'payments-0')
    for (const line of ['verify ROOT', 'verify DIR', 'recover ROOT', 'recover DIR'])
      await expectStatus(3, line, dir)
    for (const line of ['reindex ROOT', 'verify ROOT', 'recover ROOT'])
      await expectStatus(0, line, dir)
  })

  it.each([
    [
      'from the recovery point on',
      ['../.kafka_cleanshutdown', '../recovery-point-offset-checkpoint'],
    ],
    ['without its offset index', ['SEGMENT.index']],
  ])('is no error in a segment that it recovers %s', async (_, names) => {
    const dir = harmed(() => undefined, 'payments-0')
    const [path] = abortsOf(dir)
    rmSync(path)
    for (const name of names)
      rmSync(join(dir, name.replace('SEGMENT', basename(path, '.txnindex'))))
    expect(await expectStatus(0, 'verify DIR', dir)).toContain('warning X5-missing-entry')
  })
})

it.each([
  ['zeroed', (path: string) => writeFileSync(path, Buffer.alloc(20))],
  ['empty', (path: string) => writeFileSync(path, '')],
  ['missing', (path: string) => rmSync(path)],
])(
  'a %s log-start-offset-checkpoint is rebuilt, and deleted records stay deleted',
  async (_, harm) => {
    const dir = join(partOfLogDir('trimmed-0', 'keyed-0'), 'trimmed-0')
    const path = join(dirname(dir), 'log-start-offset-checkpoint')
    const before = readFileSync(path, 'utf8')
    expect(before).toContain('trimmed 0 ')
    harm(path)
    await expectStatus(0, 'reindex ROOT', dir)
    expect(readFileSync(path, 'utf8')).toBe(before)
  },
)
