import { execFileSync } from 'node:child_process'
import {
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Verify from '../../../src/commands/verify.ts'
import type { AdoptedTopic } from '../../../src/server/adopt/adopt.ts'
import { startBroker } from '../../../src/server/index.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { without } from '../../support/kafka/broker-states/metadata-log.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'
import { writable } from '../../support/dirs/writable.ts'

const METADATA = '__cluster_metadata-0'
const FIRST_LOG = '00000000000000000000.log'

/** Findings of a log directory that a user has to know of. */
function found(...logDirs: readonly string[]): readonly string[] {
  return verified(logDirs)
    .findings.filter(({ severity }) => severity !== 'info')
    .map(({ severity, code, message }) => `${severity} ${code}: ${message}`)
}

async function losses(dir: string, acceptLoss = false): Promise<readonly string[]> {
  await using broker = await startBroker({
    dir,
    acceptLoss,
    brokerConfig: { 'log.retention.ms': '-1' },
  })
  return broker.losses
}

/** What a broker of Kafka 4.3.1 left, with four snapshots of its metadata. */
let logDir: string
beforeEach(() => {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(FIXTURES, 'versions/4.3.1.tar.gz'), '-C', dir])
  logDir = join(dir, '4.3.1/clean')
})

describe('damage of the metadata log before its newest snapshot', () => {
  beforeEach(() => {
    const path = join(logDir, METADATA, FIRST_LOG)
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(4562) ^ 1, 4562)
    writeFileSync(path, bytes)
  })

  it('loses no record that the snapshot holds', async () => {
    const { stdout } = await runCommand(Verify, [logDir])
    expect(stdout).toContain('would end the log at offset 270 and remove 2 offsets')
    expect(stdout).toContain('the snapshot at offset 270 covers the damaged part')
  })

  it('is gone when the copy of "recover --salvage" takes its place', async () => {
    const refusal = await losses(logDir).then(String, (error: unknown) => error)
    expect(refusal).toMatchObject({ hint: expect.stringContaining('--salvage DIR') as string })
    const dir = join(logDir, METADATA)
    const saved = join(temporaryDir(), 'saved')
    expect((await runCommand(Recover, [dir, '--salvage', saved])).exitStatus).toBe(0)
    rmSync(dir, { recursive: true })
    renameSync(join(saved, METADATA), dir)
    expect(found(logDir)).toEqual([])
    expect(await losses(logDir)).toEqual([])
  })
})

it('offsets that neither the metadata log nor a snapshot holds are an error', () => {
  const other = copyFixture('broker-4.1.0')
  without('ProducerIdsRecord')(other)
  expect(found(other)).toContainEqual(
    'error K23-metadata-gap: part of the metadata log is missing, and no snapshot covers it: offset 134 is gone',
  )
})

it('adopt takes the settings that are left of a damaged metadata log', async () => {
  for (const [name, position] of [
    ['00000000000000000270-0000000001.checkpoint', 2000],
    // One damages a batch, and the other an offset, which no checksum covers.
    [FIRST_LOG, 3000],
    [FIRST_LOG, 4315 + 2],
  ] as const) {
    const path = join(logDir, METADATA, name)
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(position) ^ 1, position)
    writeFileSync(writable(path), bytes)
  }
  const into = join(temporaryDir(), 'new')
  const { stdout, exitStatus } = await runCommand(Adopt, [logDir, '--into', into, '--json'])
  expect(exitStatus).toBe(0)
  const { topics } = JSON.parse(stdout) as { readonly topics: readonly AdoptedTopic[] }
  expect(topics.filter(({ hadUnknownConfig }) => hadUnknownConfig)).toEqual([])
  const compacted = topics.find(({ topic }) => topic === 't-compact')
  expect(compacted?.config['min.cleanable.dirty.ratio']).toBe('0.01')
})

it('recover says that a broker sets partitions aside which a cut metadata log no longer has', async () => {
  const other = copyFixture('broker-4.1.0')
  const path = join(other, METADATA, FIRST_LOG)
  writeFileSync(path, readFileSync(path).fill('damage', 3000, 3006))
  const { stderr, exitStatus } = await runCommand(Recover, [other, '--accept-loss'])
  expect(exitStatus).toBe(3)
  expect(stderr).toContain('a broker will rename 16 partitions')
  const into = join(temporaryDir(), 'new')
  const [, backup = ''] = /"kafkats restore ([^"]+)"/.exec(stderr) ?? []
  expect((await runCommand(Restore, [...shellWords(backup)])).exitStatus).toBe(0)
  expect(stderr).toContain(
    `"kafkats adopt ${shellQuoted(other)} --into NEW --release-version 4.1 --node-id 1 `,
  )
  expect((await runCommand(Adopt, [other, '--into', into])).stdout).not.toContain('are unknown')
})

it('a metadata log of another log directory is one error, not one for each partition', () => {
  rmSync(join(logDir, METADATA), { recursive: true })
  cpSync(join(FIXTURES, 'broker-4.1.0', METADATA), join(logDir, METADATA), { recursive: true })
  expect(found(logDir)).toEqual([
    'error K27-foreign-metadata: the metadata log lists none of the 25 partitions here, so a broker would rename all of them as strays',
  ])
})

describe('a partition directory that the metadata log', () => {
  it('does not know is set aside', () => {
    cpSync(join(logDir, 't-none-0'), join(logDir, 't-none-7'), { recursive: true })
    expect(found(logDir)).toContainEqual(
      'error K24-not-in-metadata: a broker would rename the directory as a stray partition, because the metadata log does not know the partition',
    )
  })

  it('has under another name was renamed', () => {
    const [one, other, aside] = ['t-none-0', 't-gzip-0', 'aside'].map((name) => join(logDir, name))
    renameSync(one ?? '', aside ?? '')
    renameSync(other ?? '', one ?? '')
    renameSync(aside ?? '', other ?? '')
    const hints = verified([logDir]).findings.flatMap(({ code, hint }) =>
      code === 'K24-not-in-metadata' ? [hint] : [],
    )
    expect(hints.sort()).toEqual([
      'the id belongs to topic t-gzip: if the directory was renamed, its name was t-gzip-0',
      'the id belongs to topic t-none: if the directory was renamed, its name was t-none-0',
    ])
  })

  it('has under another name goes back to that topic when a broker has set it aside', async () => {
    const [one = '', other = '', aside = ''] = ['t-none-0', 't-gzip-0', 'aside'].map((name) =>
      join(logDir, name),
    )
    const records = (await runCommand(Read, [one])).stdout
    for (const [from, to] of [
      [one, aside],
      [other, one],
      [aside, other],
    ] as const)
      renameSync(from, to)
    const into = ['--into', join(temporaryDir(), 'new')]
    expect((await runCommand(Adopt, [one, ...into])).stderr).toContain('rename it to t-gzip-0')
    await losses(logDir)
    expect(found(logDir)).toEqual([])
    const hints = verified([logDir]).findings.flatMap(({ code, hint }) =>
      code === 'K13-set-aside' ? (hint ?? []) : [],
    )
    for (const hint of hints) {
      const [, name = ''] = /rename it to (\S+),/.exec(hint) ?? []
      const topic = name.slice(0, name.indexOf('-0.'))
      const from = readdirSync(logDir).find((each) => each.endsWith(name.slice(topic.length)))
      renameSync(join(logDir, from ?? ''), join(logDir, name))
      const [, line = ''] = /"kafkats adopt ([^"]+)"/.exec(hint) ?? []
      expect((await runCommand(Adopt, [...shellWords(line)])).exitStatus).toBe(0)
    }
    expect(hints).toHaveLength(2)
    expect((await runCommand(Read, [one])).stdout).toBe(records)
  })

  it('did not know for a while is adopted with the name that a broker gave it', async () => {
    const stray = join(logDir, 't-none-0.e532ab70553e4340b38940b1702b0cad-stray')
    renameSync(join(logDir, 't-none-0'), stray)
    expect((await runCommand(Adopt, [stray, '--into', logDir])).exitStatus).toBe(0)
    expect((await runCommand(Read, [join(logDir, 't-none-0'), '--count'])).stdout).toBe('400\n')
  })

  it('has, and that is gone, is a loss', async () => {
    rmSync(join(logDir, 't-none-0'), { recursive: true })
    expect(found(logDir)).toEqual([
      'error K26-partition-lost: the directory t-none-0 is gone, and with it all records below offset 400: a broker creates it empty',
    ])
    await expect(losses(logDir)).rejects.toThrow('offsets 0 to 399 are lost')
    expect(await losses(logDir, true)).toEqual([
      expect.stringContaining('offsets 0 to 399 are lost'),
    ])
  })

  it('has, and of which only the log start is known, is a loss', () => {
    rmSync(join(logDir, 't-none-0'), { recursive: true })
    for (const name of ['recovery-point', 'replication', 'log-start'] as const) {
      const text = name === 'log-start' ? '0\n1\nt-none 0 137\n' : '0\n0\n'
      writeFileSync(join(logDir, `${name}-offset-checkpoint`), text)
    }
    expect(found(logDir).join()).toContain('all records below offset 137')
  })

  it('has, and that had no records, is named in the verdict', async () => {
    rmSync(join(logDir, 't-none-0'), { recursive: true })
    for (const name of readdirSync(logDir).filter((each) => each.endsWith('-checkpoint'))) {
      rmSync(join(logDir, name))
    }
    const { stdout } = await runCommand(Verify, [logDir])
    expect(stdout).toMatch(/^Note: there is no directory t-none-0: a broker creates it empty\.$/m)
  })

  it('has is looked for in all log directories that are named', () => {
    const second = `${logDir}-b`
    cpSync(join(logDir, 'meta.properties'), join(second, 'meta.properties'))
    renameSync(join(logDir, 't-none-0'), join(second, 't-none-0'))
    expect(found(logDir).join()).toContain('K26-partition-lost')
    expect(found(logDir, second).join()).not.toContain('K26-partition-lost')
  })
})

it.each([true, false])(
  'a start says that the last segment is gone; closed in order: %s',
  async (closed) => {
    if (!closed) rmSync(join(logDir, '.kafka_cleanshutdown'))
    rmSync(join(logDir, 't-none-0', '00000000000000000283.log'))
    await expect(losses(logDir)).rejects.toThrow('offsets 283 to 399 are lost')
    expect(await losses(logDir, true)).toEqual([
      expect.stringContaining('offsets 283 to 399 are lost'),
    ])
  },
)

describe('a log that does not end where it was closed is recovered', () => {
  it('after its last batch was cut off', async () => {
    const path = join(logDir, 't-retain-0', '00000000000000000397.log')
    truncateSync(path, statSync(path).size - 30)
    await expect(losses(logDir)).rejects.toThrow('offsets 397 to 399 are lost')
    const [line] = await losses(logDir, true)
    expect(line).toMatch(/^t-retain-0 lost offsets 397 to 399, among them 0 intact records: /)
  })

  it('after a bit of its index was flipped, and loses nothing', async () => {
    const path = join(logDir, 't-none-0', '00000000000000000283.index')
    const bytes = readFileSync(path)
    bytes.writeUInt8(0x40, 53)
    writeFileSync(path, bytes)
    expect(await losses(logDir)).toEqual([])
    expect((await runCommand(Read, [join(logDir, 't-none-0'), '--count'])).stdout).toBe('400\n')
  })
})

it('records that no broker can have lost after a crash are an error', () => {
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  for (const name of ['00000000000000000354.log', '00000000000000000354.index']) {
    rmSync(join(logDir, 't-gzip-0', name))
  }
  expect(found(logDir)).toContainEqual(
    'error P4-lost-end: offsets 354 to 399 are lost: the log had reached them when it was closed or flushed',
  )
})

it('a log directory without metadata keeps its records, whatever their age', async () => {
  rmSync(join(logDir, METADATA), { recursive: true })
  rmSync(join(logDir, 'meta.properties'))
  await using broker = await startBroker({ dir: logDir, port: 0 })
  expect(broker.notes.join()).toContain("the topics' configs are unknown")
  const { config } = broker.logs.logs.get('t-none-0')?.log ?? {}
  expect(config?.retentionMs).toBe(-1n)
  expect(broker.logs.logs.get('__share_group_state-0')?.log.config.compact).toBe(false)
  expect(broker.logs.logs.get('t-compact-0')?.log.config.compact).toBe(true)
  expect(broker.upcoming).toEqual([])
})

it('a start says which partitions retention will empty', async () => {
  await using broker = await startBroker({ dir: logDir, port: 0, acceptLoss: true })
  expect(broker.upcoming.join()).toMatch(/^retention will empty .* and \d+ more: /)
})

it('a log directory without its metadata log needs one from elsewhere', async () => {
  rmSync(join(logDir, METADATA), { recursive: true })
  const { stdout } = await runCommand(Verify, [logDir])
  expect(stdout).toContain(
    '\nA broker can start on this log directory if its metadata log is in another one.\n',
  )
})
