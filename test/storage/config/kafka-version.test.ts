import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Dump from '../../../src/commands/dump.ts'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Verify from '../../../src/commands/verify.ts'
import { UnsupportedVersionError } from '../../../src/base/errors.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log, type KafkaVersion, parseKafkaVersion } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** `KAFKA_VERSION=4.4.0 npm run test:differential` asks the release itself. */

const NOW = 1_767_225_600_000n

function openLog(kafkaVersion: KafkaVersion): { readonly dir: string; readonly log: Log } {
  const dir = join(temporaryDir(), 'orders-0')
  const config = { 'cleanup.policy': 'compact', 'internal.segment.bytes': '100' }
  return {
    dir,
    log: Log.open(dir, { config, kafkaVersion, now: () => NOW, highWatermark: 'manual' }),
  }
}

function batch(key: string, options = {}): Buffer {
  const builder = new BatchBuilder(options)
  builder.append(NOW, { key: Buffer.from(key), value: Buffer.from('v') })
  return builder.build() ?? Buffer.alloc(0)
}

describe('where releases differ', () => {
  it.each([
    ['4.1', ['.log']],
    ['4.4', ['.index', '.log', '.timeindex']],
  ] as const)('%s: the indexes of an active segment that nobody used', (version, expected) => {
    const { dir, log } = openLog(version)
    log.appendAsLeader(batch('a'))
    log.roll()
    log.close()
    const kinds = readdirSync(dir).map((name) => /^0+1(\.(?:log|index|timeindex))$/.exec(name)?.[1])
    expect(kinds.filter((kind) => kind !== undefined).sort()).toEqual(expected)
  })

  it.each([
    ['4.1', [1n, 2n]],
    ['4.4', [0n, 1n, 2n]],
  ] as const)(
    '%s: a pass of the cleaner up to offset 2, with the high watermark at 1',
    (version, expected) => {
      const { log } = openLog(version)
      for (let n = 0; n < 3; n++) log.appendAsLeader(batch('same'))
      log.updateHighWatermark(1n)
      log.clean({ firstDirtyOffset: 0n, firstUncleanableOffset: 2n })
      expect(Array.from(log.batches(), ({ baseOffset }) => baseOffset)).toEqual(expected)
      log.close()
    },
  )

  it.each([
    ['4.1', 'UNKNOWN_SERVER_ERROR'],
    ['4.2', 'INVALID_PRODUCER_EPOCH'],
    ['4.4', 'INVALID_PRODUCER_EPOCH'],
  ] as const)('%s: a control batch with an old epoch and no marker', (version, kafkaError) => {
    const { log } = openLog(version)
    const producer = { producerId: 7n, baseSequence: 0 }
    const control = { ...producer, producerEpoch: 0, isTransactional: true, isControl: true }
    log.appendAsLeader(batch('key-0', { ...producer, producerEpoch: 1 }))
    expect(() => log.appendAsLeader(batch('key-0', control), { origin: 'coordinator' })).toThrow(
      expect.objectContaining({ kafkaError }),
    )
    log.close()
  })
})

describe('an index of aborted transactions with version 9 in its first entry', () => {
  const damaged = (): string => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    const path = join(dir, '00000000000000000020.txnindex')
    const bytes = readFileSync(path)
    bytes.writeInt16BE(9)
    writeFileSync(path, bytes)
    return dir
  }

  it('is read by 4.1, and refused by 4.4 until it is rebuilt', async () => {
    const dir = damaged()
    const open = (kafkaVersion: KafkaVersion): void => {
      Log.open(dir, { kafkaVersion }).close()
    }
    open('4.1')
    expect(() => {
      open('4.4')
    }).toThrow(UnsupportedVersionError)
    const { exitStatus } = await runCommand(Reindex, [dir, '--kafka-version', '4.4'])
    expect(exitStatus).toBe(0)
    open('4.4')
  })

  it('is a warning of verify that names who refuses it', async () => {
    const { stdout } = await runCommand(Verify, [damaged()])
    expect(stdout).toContain('entry 0 has version 9, which Kafka refuses from 4.4 on')
  })
})

it('a version is a release, with or without its last number', async () => {
  expect(parseKafkaVersion('4.4')).toBe('4.4')
  expect(parseKafkaVersion('4.3.1')).toBe('4.3')
  expect(() => parseKafkaVersion('4.40')).toThrow('the rules of Kafka 4.40 are not known')
  const dir = join(copyFixture('crash'), 'ledger-0')
  const { exitStatus, stderr } = await runCommand(Recover, [dir, '--kafka-version', '5.0'])
  expect(exitStatus).toBe(2)
  expect(stderr).toContain('supported versions: 4.1, 4.2, 4.3, 4.4')
})

describe('dump --format kafka prints the lines of a release', () => {
  const dump = async (path: string, ...options: string[]): Promise<string> => {
    const { stdout } = await runCommand(Dump, [
      join(FIXTURES, path),
      '--format',
      'kafka',
      ...options,
    ])
    return stdout
  }

  it('a brace after the checksum of an old record, up to 4.2', async () => {
    const log = `legacy/v1-none-0/${'0'.repeat(20)}.log`
    const deep = [log, '--deep-iteration'] as const
    expect(await dump(...deep)).not.toMatch(/crc: \d+\}/)
    expect(await dump(...deep, '--kafka-version', '3.9.1')).toMatch(/crc: \d+\}\n/)
    expect(await dump(...deep, '--kafka-version', '4.2')).toMatch(/crc: \d+\}\n/)
    expect(await dump(...deep, '--kafka-version', '4.3.1')).toBe(await dump(...deep))
  })

  it('a blank after a producer without a batch, up to 4.2', async () => {
    const name = join('releases/1.1.1/t-txn-0', `${'107'.padStart(20, '0')}.snapshot`)
    const dir = temporaryDir()
    const bytes = readFileSync(join(FIXTURES, name))
    const entry = 10
    bytes.writeInt32BE(-1, entry + 10) // last sequence
    bytes.writeBigInt64BE(-1n, entry + 14) // last offset
    bytes.writeUInt32BE(crc32c(bytes.subarray(6)), 2)
    const path = join(dir, `${'107'.padStart(20, '0')}.snapshot`)
    writeFileSync(path, bytes)
    const own = async (...options: string[]): Promise<string> =>
      (await runCommand(Dump, [path, '--format', 'kafka', ...options])).stdout
    expect(await own()).toMatch(/lastTimestamp: -?\d+ \n/)
    expect(await own('--kafka-version', '4.4')).toMatch(/lastTimestamp: -?\d+\n/)
  })
})
