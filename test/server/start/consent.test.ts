/** What a single node and an adoption refuse unless the loss is accepted. */
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { LossNotAcceptedError } from '../../../src/base/errors.ts'
import Adopt from '../../../src/commands/adopt.ts'
import Recover from '../../../src/commands/recover.ts'
import Serve from '../../../src/commands/serve.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { Broker, startBroker, type StartOptions } from '../../../src/server/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { once, produce, source } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const FOREVER = { brokerConfig: { 'log.retention.ms': '-1' } }
const QUICK = { 'log.retention.check.interval.ms': '5', 'log.initial.task.delay.ms': '0' }
const MARKER = '.kafka_cleanshutdown'

const newLogDir = (): string => join(temporaryDir(), 'new')

async function start(dir: string, options: StartOptions = {}): Promise<readonly string[]> {
  await using broker = await startBroker({ dir, ...options })
  return broker.losses
}

/** The error of a start that changes nothing. */
async function refusal(dir: string, options: StartOptions = {}): Promise<LossNotAcceptedError> {
  const before = dirState(dir)
  const error = await start(dir, options).catch((reason: unknown) => reason)
  expect(error).toBeInstanceOf(LossNotAcceptedError)
  expect(dirState(dir)).toEqual(before)
  return error as LossNotAcceptedError
}

describe('a directory that Kafka ran last, and whose records are old', () => {
  it.each(['closed', 'killed'])('is refused once if it was %s', async (how) => {
    const logDir = copyFixture('broker-4.1.0')
    if (how === 'killed') {
      rmSync(join(logDir, MARKER))
      rmSync(join(logDir, 'replication-offset-checkpoint'))
    }
    const { message, hint } = await refusal(logDir)
    expect(message).toMatch(/retention would delete up to \d{5} records and empty appendtime-0, /)
    expect(hint).toMatch(/^readOnly: true .* "kafkats adopt .* acceptLoss: true /)
    await start(logDir, { readOnly: true })
    await refusal(logDir)
    await start(logDir, { acceptLoss: true })
    await start(logDir)
  })

  it('gives status 3', async () => {
    const run = await runCommand(Serve, [copyFixture('broker-4.1.0'), '--', 'true'])
    expect(run).toMatchObject({
      exitStatus: 3,
      stderr: expect.stringContaining('retention') as string,
    })
  })

  it.each([FOREVER, { brokerConfig: { 'log.retention.hours': '-1' } }])(
    'starts if retention keeps them: %j',
    async (options) => {
      expect(await start(copyFixture('broker-4.1.0'), options)).toEqual([])
    },
  )

  it('is still refused after a partition was adopted into it', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const dir = join(copyFixture('crash'), 'ledger-0')
    expect((await runCommand(Adopt, [dir, '--into', logDir])).exitStatus).toBe(0)
    await refusal(logDir)
  })
})

it('a served mirror that follows deletions does not expire', async () => {
  const live = await source({ topics: { orders: {} } })
  produce(live, 'orders', 2)
  const logDir = newLogDir()
  await once(live, logDir, { keepMs: 0 })
  const topics = { own: { config: { 'retention.ms': '1' } } }
  const broker = await served({ dir: logDir, topics, brokerConfig: QUICK })
  produce(broker, 'own', 1)
  const startOf = (name: string): bigint | undefined =>
    broker.logs.logs.get(name)?.log.logStartOffset
  await vi.waitUntil(() => startOf('own-0') === 3n, { timeout: 60_000 })
  expect(startOf('orders-0')).toBe(0n)
})

/** Removes those files of a segment of `orders-none-0` that match. */
const removing = (base: bigint, suffix: RegExp) => (logDir: string) => {
  const dir = join(logDir, 'orders-none-0')
  for (const name of readdirSync(dir))
    if (name.startsWith(logFileName(base).slice(0, 20)) && suffix.test(name))
      rmSync(join(dir, name))
}

const LOSSES: readonly (readonly [string, (logDir: string) => void, string])[] = [
  ['the first segment', removing(0n, /log$/), '0 to 449'],
  ['a segment', removing(900n, /log$/), '900 to 1349'],
  ['a segment with its indexes', removing(900n, /(log|index)$/), '900 to 1349'],
  ['the last segment', removing(1800n, /log$/), '1800 to 1999'],
  ['all files of the last segment', removing(1800n, /./), '1800 to 1999'],
  [
    'the end',
    (logDir) => truncateSync(join(logDir, 'orders-none-0', logFileName(1800n)), 100),
    '1800 to 1999',
  ],
  [
    'the partition',
    (logDir) => rmSync(join(logDir, 'orders-none-0'), { recursive: true }),
    '0 to 1999',
  ],
  [
    'all segments',
    (logDir) => [0n, 450n, 900n, 1350n, 1800n].forEach((base) => removing(base, /./)(logDir)),
    '0 to 1999',
  ],
]

describe.each(LOSSES)('after the loss of %s', (_, lose, offsets) => {
  const lost = (): string => {
    const logDir = partOfLogDir('orders-none-0', 'trimmed-0')
    lose(logDir)
    return logDir
  }
  const text = `offsets ${offsets} are lost`

  it('a start is refused, and after consent not even a kill makes it ask again', async () => {
    const dir = lost()
    const { message, hint } = await refusal(dir, FOREVER)
    expect(message).toMatch(new RegExp(`^${text}.* up to \\d+ records`))
    expect(hint).toMatch(
      /^"kafkats recover .* --from REPLICA".* readOnly: true .* acceptLoss: true /,
    )
    const broker = await Broker.start({ dir, port: 0, ...FOREVER, acceptLoss: true })
    await broker.halt('crash')
    expect(broker.losses.join()).toContain(text)
    await start(dir, FOREVER)
  })

  it('nothing is adopted from it or into it without consent', async () => {
    const [dir, logDir] = [lost(), newLogDir()]
    const before = dirState(dir)
    for (const run of [
      await runCommand(Adopt, [dir, '--into', logDir]),
      await runCommand(Serve, [dir, '--adopt', logDir, '--', 'true']),
      await runCommand(Adopt, [join(copyFixture('crash'), 'ledger-0'), '--into', dir]),
    ]) {
      expect(run).toMatchObject({ exitStatus: 3, stderr: expect.stringContaining(text) as string })
    }
    expect(existsSync(logDir)).toBe(false)
    expect(dirState(dir)).toEqual(before)
    const accepted = await runCommand(Adopt, [
      dir,
      '--topic',
      'orders-none',
      '--into',
      logDir,
      '--accept-loss',
    ])
    // Without its directory there is nothing to adopt of the topic.
    if (existsSync(join(dir, 'orders-none-0'))) expect(accepted.exitStatus, accepted.output).toBe(0)
  })
})

describe('a broker that was killed with unflushed records', () => {
  async function killed(): Promise<{ dir: string; file: string }> {
    const dir = temporaryDir()
    const broker = await Broker.start({ dir, port: 0, topics: { orders: {} } })
    produce(broker, 'orders', 200)
    await broker.services.logs.checkpointAsync()
    await broker.halt('crash')
    return { dir, file: join(dir, 'orders-0', logFileName(0n)) }
  }

  it.each([0, 30])(
    'needs no consent after a power cut that leaves %i bytes of a batch',
    async (torn) => {
      const { dir, file } = await killed()
      const sizes = Array.from(batchesIn(readFileSync(file)), ({ sizeInBytes }) => sizeInBytes)
      truncateSync(file, sizes.slice(0, 120).reduce((a, b) => a + b) + torn)
      const copy = newLogDir()
      cpSync(dir, copy, { recursive: true })
      expect((await served({ dir })).logs.logs.get('orders-0')?.log.logEndOffset).toBe(360n)
      expect((await runCommand(Adopt, [copy, '--into', newLogDir()])).exitStatus).toBe(0)
      expect(
        (await runCommand(Serve, [copy, '--adopt', newLogDir(), '--', 'true'])).exitStatus,
      ).toBe(0)
    },
  )

  it('needs no consent after a power cut before the first checkpoint of recovery points', async () => {
    const { dir, file } = await killed()
    rmSync(join(dir, 'recovery-point-offset-checkpoint'))
    truncateSync(file, statSync(file).size - 30)
    expect((await start(dir)).join()).toContain('offsets 597 to 599')
  })

  it('needs consent if a whole segment is gone', async () => {
    const { dir, file } = await killed()
    rmSync(file)
    expect((await refusal(dir)).message).toContain('offsets 0 to 599 are lost')
  })
})

it('a lost end is found among logs that a start opens later', async () => {
  const dir = temporaryDir()
  const broker = await Broker.start({ dir, port: 0, topics: { orders: { partitions: 101 } } })
  produce(broker, 'orders', 2, 77)
  await broker.close()
  truncateSync(join(dir, 'orders-77', logFileName(0n)))
  expect((await refusal(dir)).message).toContain('offsets 0 to 5 are lost')
  await start(dir, { acceptLoss: true })
  await start(dir)
})

describe('a wrong checksum in a closed log', () => {
  function damaged(): string {
    const logDir = partOfLogDir('orders-none-0')
    const file = join(logDir, 'orders-none-0', logFileName(900n))
    const bytes = readFileSync(file)
    bytes.writeUInt8(bytes.readUInt8(200) ^ 0xff, 200)
    writeFileSync(file, bytes)
    return logDir
  }

  it('is not adopted, and the hint works', async () => {
    const [from, logDir] = [damaged(), newLogDir()]
    const existing = temporaryDir()
    await start(existing, { topics: { other: {} } })
    const dir = join(from, 'orders-none-0')
    const before = [readdirSync(existing), dirBytes(existing), statSync(join(existing, MARKER)).ino]
    for (const run of [
      await runCommand(Adopt, [from, '--into', logDir]),
      await runCommand(Adopt, [dir, '--into', existing]),
      await runCommand(Serve, [from, '--adopt', logDir, '--', 'true']),
    ]) {
      expect(run.exitStatus).toBe(3)
      expect(run.stderr).toMatch(
        /0900\.log, and miss up to 1100 records.*\n.*--salvage DIR.*--accept-loss/,
      )
    }
    expect(existsSync(logDir)).toBe(false)
    expect([
      readdirSync(existing),
      dirBytes(existing),
      statSync(join(existing, MARKER)).ino,
    ]).toEqual(before)
    const salvaged = newLogDir()
    await runCommand(Recover, [dir, '--salvage', salvaged])
    expect((await runCommand(Adopt, [salvaged, '--into', logDir])).exitStatus).toBe(0)
  })

  it.each(['--accept-loss', '--link'])('is adopted with %s', async (flag) => {
    const run = await runCommand(Adopt, [
      damaged(),
      '--topic',
      'orders-none',
      '--into',
      newLogDir(),
      flag,
    ])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr.includes('is damaged')).toBe(flag === '--accept-loss')
  })
})
