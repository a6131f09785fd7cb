// The library, a command and the broker decide alike about a log whose last batch is damaged.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import { Log, LogManager, LossNotAcceptedError } from '../../../src/index.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { MAGIC_POSITION, SIZE_POSITION } from '../../../src/records/layout.ts'
import { startBroker } from '../../../src/server/index.ts'
import { logFileName, snapshotFileName } from '../../../src/storage/index.ts'
import { smallLogDir } from '../../support/dirs/small-log-dir.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

/** The last batch of the log has the offsets 76 to 79. */
const [LAST_SEGMENT, LAST_BATCH, LOG_END] = [60n, 76n, 80n]

/** Changes the bytes of the last batch in place, and may return how many of them stay. */
type Harm = (batch: Buffer) => number | undefined

const MAGIC: Harm = (batch) => void batch.writeInt8(7, MAGIC_POSITION)
const TOO_LOW: Harm = (batch) => void batch.writeBigInt64BE(LAST_BATCH - 2n)
const TOO_HIGH: Harm = (batch) => void batch.writeBigInt64BE(LAST_BATCH + 2n ** 40n)
const NEGATIVE_MAGIC: Harm = (batch) => void batch.writeInt8(-126, MAGIC_POSITION)
const OLD_MAGIC: Harm = (batch) => void batch.writeInt8(0, MAGIC_POSITION)
const SIZE: Harm = (batch) => void batch.writeInt32BE(batch.length, SIZE_POSITION)
const CHECKSUM: Harm = (batch) => void batch.fill(0x55, batch.length - 2)
const TORN: Harm = (batch) => batch.length - 5

/**
 * A crash leaves no file that shows how far the log has reached.
 * @param back counts the batches from the end
 */
function damaged(stop: 'closed' | 'crashed', harm: Harm, back = 1): string {
  const logDir = smallLogDir()
  const dir = join(logDir, 'payments-0')
  const path = join(dir, logFileName(LAST_SEGMENT))
  const bytes = readFileSync(path)
  const start = [...batchesIn(bytes)].slice(0, -back).reduce((sum, it) => sum + it.sizeInBytes, 0)
  const kept = harm(bytes.subarray(start)) ?? bytes.length - start
  writeFileSync(path, bytes.subarray(0, start + kept))
  if (stop === 'closed') return dir
  rmSync(join(dir, snapshotFileName(LOG_END)))
  for (const name of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint'])
    rmSync(join(logDir, name), { force: true })
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  return dir
}

const WRITERS: Record<string, (dir: string, acceptLoss: boolean) => unknown> = {
  'Log.open': (dir, acceptLoss) => Log.open(dir, { acceptLoss }).close(),
  LogManager: (dir, acceptLoss) => {
    const logs = LogManager.open(dirname(dir), { configOf: () => ({}), acceptLoss })
    const [offline] = logs.offline.values()
    logs.close()
    if (offline !== undefined) throw offline.error
  },
  append: async (dir, acceptLoss) => {
    const flags = acceptLoss ? ['--accept-loss'] : []
    const { exitStatus, output } = await runCommand(Append, [dir, '--value', 'v', ...flags])
    if (exitStatus === 3 && output.includes('--accept-loss')) throw new LossNotAcceptedError(output)
    expect(exitStatus, output).toBe(0)
  },
  broker: async (dir, acceptLoss) => (await startBroker({ dir: dirname(dir), acceptLoss })).close(),
}

/** What a writer decides about a copy of the log. @returns where the log then ends, without the record of `append` */
async function outcomeOf(writer: string, source: string, acceptLoss: boolean): Promise<unknown> {
  const logDir = join(temporaryDir(), 'data')
  cpSync(dirname(source), logDir, { recursive: true })
  const dir = join(logDir, 'payments-0')
  const before = dirState(dir)
  try {
    await WRITERS[writer]?.(dir, acceptLoss)
  } catch (error) {
    if (!(error instanceof LossNotAcceptedError)) throw error
    expect(dirState(dir), writer).toEqual(before)
    return 'refused'
  }
  const log = Log.open(dir, { readOnly: true })
  try {
    const end = Array.from(log.batches(), ({ lastOffset }) => lastOffset + 1n).at(-1) ?? 0n
    return writer === 'append' ? end - 1n : end
  } catch {
    return 'still damaged'
  } finally {
    log.close()
  }
}

async function outcomesOf(dir: string, acceptLoss: boolean): Promise<Record<string, unknown>> {
  const outcomes: Record<string, unknown> = {}
  for (const writer of Object.keys(WRITERS))
    outcomes[writer] = await outcomeOf(writer, dir, acceptLoss)
  return outcomes
}

const forAll = (outcome: unknown): Record<string, unknown> =>
  Object.fromEntries(Object.keys(WRITERS).map((writer) => [writer, outcome]))

describe('every writer', () => {
  test.each([
    ['an unknown magic', 'closed', MAGIC],
    ['an unknown magic', 'crashed', MAGIC],
    ['a negative magic', 'closed', NEGATIVE_MAGIC],
    ['a negative magic', 'crashed', NEGATIVE_MAGIC],
    ['offsets that are too low', 'closed', TOO_LOW],
    ['offsets that are too low', 'crashed', TOO_LOW],
    ['offsets that are too high', 'closed', TOO_HIGH],
  ] as const)('cuts a last batch with %s of a %s log only with consent', async (_, stop, harm) => {
    const dir = damaged(stop, harm)
    expect(await outcomesOf(dir, false)).toEqual(forAll('refused'))
    expect(await outcomesOf(dir, true)).toEqual(forAll(LAST_BATCH))
  })

  test('cuts a batch that has moved above the last one only with consent', async () => {
    const dir = damaged('crashed', (batch) => void batch.writeBigInt64BE(200n), 2)
    expect(await outcomesOf(dir, false)).toEqual(forAll('refused'))
    expect(await outcomesOf(dir, true)).toEqual(forAll(LAST_BATCH - 1n))
  })

  test('refuses a closed log whose last batch has the magic of an old format', async () => {
    expect(await outcomesOf(damaged('closed', OLD_MAGIC), false)).toEqual(forAll('refused'))
  })

  test.each([
    ['is incomplete', TORN],
    ['has a wrong checksum', CHECKSUM],
  ])('cuts a last batch that %s after a crash, without consent', async (_, harm) => {
    expect(await outcomesOf(damaged('crashed', harm), false)).toEqual(forAll(LAST_BATCH))
  })
})

test('only the broker, which keeps a backup, cuts a last batch with a false size without consent', async () => {
  const dir = damaged('closed', SIZE)
  expect(await outcomesOf(dir, false)).toEqual({ ...forAll('refused'), broker: LAST_BATCH })
  expect(await outcomesOf(dir, true)).toEqual(forAll(LAST_BATCH))
})

test('only a writer of a whole log directory trusts the checksums of a closed log, as Kafka does', async () => {
  expect(await outcomesOf(damaged('closed', CHECKSUM), false)).toEqual({
    ...forAll('refused'),
    LogManager: 'still damaged',
    broker: 'still damaged',
  })
})
