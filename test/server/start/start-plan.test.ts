import { appendFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import { LossNotAcceptedError } from '../../../src/base/errors.ts'
import { Broker, startBroker, type StartOptions } from '../../../src/server/index.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { dirState } from '../../support/dirs/state.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'

const LOG = '00000000000000000000.log'

function copyLogDir(path: string): string {
  const logDir = join(temporaryDir(), 'root')
  cpSync(join(FIXTURES, path), logDir, { recursive: true })
  rmSync(join(logDir, '.kafka_cleanshutdown'), { force: true })
  return logDir
}

/** Starts a broker as `serve` does, and stops it. @returns what the start reported as lost */
async function losses(dir: string, options: StartOptions = {}): Promise<readonly string[]> {
  await using broker = await Broker.startOn(undefined, {
    dir,
    port: 0,
    recoversAsKafka: true,
    ...options,
  })
  return broker.losses
}

describe('a start that would lose more than it keeps', () => {
  it('is refused, and changes nothing', async () => {
    const logDir = copyLogDir('cases/zeroed-first-segment')
    const before = dirState(logDir)
    const start = losses(logDir)
    await expect(start).rejects.toThrow(LossNotAcceptedError)
    await expect(start).rejects.toThrow(/120 offsets would be removed, 0 offsets would stay/)
    expect(dirState(logDir)).toEqual(before)
  })

  it('says what it removed when it is accepted, and keeps a copy from which all comes back', async () => {
    const logDir = copyLogDir('cases/zeroed-first-segment')
    const dir = join(logDir, 'orders-0')
    const before = dirBytes(dir)
    const [line = '', ...others] = await losses(logDir, { acceptLoss: true })
    expect(others).toEqual([])
    expect(line).toMatch(
      /^orders-0 lost offsets 0 to 119, among them 70 intact records: 0{20}\.log truncated at byte 0: .*, and 2 later segments removed; a backup is in /,
    )
    const backup = line.slice(line.indexOf('a backup is in ') + 'a backup is in '.length)
    const after = restored(dir, backup)
    for (const name of Object.keys(before).filter((each) => each.endsWith('.log'))) {
      expect(after[name]).toBe(before[name])
    }
  })

  it('keeps no copy if none is wanted', async () => {
    const logDir = copyLogDir('cases/zeroed-first-segment')
    const [line] = await losses(logDir, { acceptLoss: true, backup: false })
    expect(line).toMatch(/later segments removed$/)
    expect(readdirSync(join(logDir, 'orders-0')).join(' ')).not.toContain('kafkats-cut')
  })

  it.each([true, false])(
    'refuses a log that is to begin after its end; closed: %s',
    async (closed) => {
      const logDir = join(temporaryDir(), 'root')
      cpSync(join(FIXTURES, 'broker-4.1.0/orders-none-0'), join(logDir, 'orders-none-0'), {
        recursive: true,
      })
      writeFileSync(join(logDir, 'log-start-offset-checkpoint'), '0\n1\norders-none 0 5000\n')
      if (closed) writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
      const before = dirState(logDir)
      await expect(losses(logDir)).rejects.toThrow(
        /orders-none-0 would be emptied: it ends at offset 2000/,
      )
      expect(dirState(logDir)).toEqual(before)
      const [line] = await losses(logDir, { acceptLoss: true })
      expect(line).toMatch(/^orders-none-0 lost 2000 intact records: .* below its start 5000 /)
    },
  )

  it('concerns directories that a damaged metadata log no longer names', async () => {
    const logDir = copyLogDir('broker-4.1.0')
    const log = join(logDir, '__cluster_metadata-0', LOG)
    const { length } = readFileSync(log)
    truncateSync(log, 2000)
    truncateSync(log, length)
    const before = dirState(logDir)
    await expect(losses(logDir)).rejects.toMatchObject({
      message: expect.stringMatching(
        /\d+ partitions with \d+ offsets would be renamed as strays/,
      ) as string,
      hint: expect.stringContaining(
        `"kafkats adopt ${shellQuoted(logDir)} --into NEW --release-version 4.1 --node-id 1 `,
      ) as string,
    })
    expect(dirState(logDir)).toEqual(before)
    const into = join(temporaryDir(), 'new')
    expect((await runCommand(Adopt, [logDir, '--into', into])).exitStatus).toBe(0)
    expect(await losses(into)).toEqual([])

    const lines = await losses(logDir, { acceptLoss: true })
    expect(lines[0]).toMatch(
      /^__cluster_metadata-0 lost offsets 24 to 399, among them 0 intact records: 0{20}\.log truncated at byte /,
    )
    expect(lines).toContainEqual(
      expect.stringMatching(
        /^orders-none-0 \(offsets 0 to 1999\) was renamed to orders-none-0\.\w{32}-stray: the metadata has no topic orders-none$/,
      ),
    )
  })
})

it('the directories of a deleted topic that a crash has left are no reason to refuse a start', async () => {
  const dir = temporaryDir()
  const broker = await startBroker({ dir, topics: { orders: {} } })
  const builder = new BatchBuilder({})
  builder.append(BigInt(Date.now()), { key: null, value: null })
  broker.logs.logs.get('orders-0')?.log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  const { metadata } = broker.services
  metadata.apply([
    { kind: 'delete-topic', topicId: metadata.image.topics.get('orders')?.topicId ?? '' },
  ])
  await broker.close()
  expect(await losses(dir)).toEqual([expect.stringMatching(/^orders-0 .* was renamed to .*-stray/)])
})

describe('a start that cuts the end of a log', () => {
  const damaged = (bytes: Buffer): string => {
    const logDir = copyLogDir('cases/zeroed-first-segment')
    const dir = join(logDir, 'orders-0')
    // What remains is the second segment, as a log of its own.
    for (const name of readdirSync(dir)) if (!/^0{18}50\./.test(name)) rmSync(join(dir, name))
    appendFileSync(join(dir, '00000000000000000050.log'), bytes)
    return logDir
  }

  it('says that no record was lost, and keeps the bytes', async () => {
    const logDir = damaged(Buffer.from('half a batch, written when the power went'))
    const [line] = await losses(logDir)
    expect(line).toMatch(
      /^orders-0 lost no intact record: 0{18}50\.log truncated at byte 1260: .*; a backup is in/,
    )
  })

  it('keeps no zeros', async () => {
    const [line] = await losses(damaged(Buffer.alloc(4096)))
    expect(line).toMatch(/^orders-0 lost no intact record: .* \(4096 bytes\)$/)
  })
})

it('a start without damage reports nothing, and a directory that is in the way is refused untouched', async () => {
  const logDir = copyLogDir('broker-4.1.0')
  expect(await losses(logDir, { brokerConfig: { 'log.retention.ms': '-1' } })).toEqual([])
  rmSync(join(logDir, 'keyed-1'), { recursive: true })
  writeFileSync(join(logDir, 'keyed-1'), 'a file with the name of a partition')
  const before = dirState(logDir)
  await expect(losses(logDir)).rejects.toThrow(/keyed-1 already exists/)
  expect(dirState(logDir)).toEqual(before)
  expect(existsSync(join(logDir, '.kafka_cleanshutdown'))).toBe(true)
})

it('a partition.metadata that cannot be read is refused with a way out that works', async () => {
  const logDir = copyLogDir('cases/zeroed-first-segment')
  const path = join(logDir, 'orders-0', 'partition.metadata')
  writeFileSync(path, '')
  const before = dirState(logDir)
  await expect(losses(logDir, { acceptLoss: true })).rejects.toMatchObject({
    file: path,
    hint: expect.stringContaining('remove the file') as string,
  })
  expect(dirState(logDir)).toEqual(before)
  rmSync(path)
  expect((await losses(logDir, { acceptLoss: true })).length).toBe(1)
  expect(readFileSync(path, 'utf8')).toContain('topic_id: ')
})

it('the directory of a broker of a cluster, whose controllers have the metadata, begins no cluster of its own', async () => {
  const logDir = copyLogDir('broker-4.1.0')
  await losses(logDir, { brokerConfig: { 'log.retention.ms': '-1' } })
  rmSync(join(logDir, '__cluster_metadata-0'), { recursive: true })
  const before = dirState(logDir)
  await expect(losses(logDir)).rejects.toThrow(
    /is node 1 of a cluster, or has lost its metadata log/,
  )
  expect(dirState(logDir)).toEqual(before)
  expect(await losses(logDir, { acceptLoss: true })).toEqual([])
  expect(await losses(logDir)).toEqual([])
})
