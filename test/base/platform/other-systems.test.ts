import {
  readFileSync,
  renameSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Export from '../../../src/commands/export.ts'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Redact from '../../../src/commands/redact.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { startBroker } from '../../../src/server/index.ts'
import { Log, PartitionWriter } from '../../../src/storage/index.ts'
import { failOpenWith, ignoreLetterCase, IMITATIONS } from '../../support/dirs/other-systems.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { runCommand } from '../../support/run-command.ts'

const LOG = '00000000000000000000.log'

async function succeeds(
  ...[command, argv, options]: Parameters<typeof runCommand>
): Promise<string> {
  const run = await runCommand(command, argv, options)
  expect(run.exitStatus, run.output).toBe(0)
  return run.stdout
}

const values = (...argv: string[]): Promise<string> => succeeds(Read, [...argv, '--template', '%s'])

describe.each(Object.entries(IMITATIONS))('on %s', (system, imitate) => {
  if (system !== 'this system') beforeEach(needLinux)

  test('the commands that write do their work', async () => {
    imitate()
    const directory = temporaryDir()
    const [dir, csv] = [join(directory, 't-0'), join(directory, 'out.csv')]
    const rolling = ['-K', ':', '--batch-size', '1', '--config', 'segment.ms=1']
    for (const [i, stdin] of ['k:a\nk:b\n', 'l:c\nl:d\n', 'm:e\nm:f\n'].entries()) {
      await succeeds(Append, [dir, ...rolling, '--now', String(1_767_225_600_000 + 1000 * i)], {
        stdin,
      })
    }
    await succeeds(Export, [dir, '-o', csv])
    expect(readFileSync(csv, 'utf8').trim().split('\n')).toHaveLength(7)
    await succeeds(Redact, [dir, '--output', join(directory, 'redacted')])
    await succeeds(Reindex, [dir])
    await succeeds(Truncate, [dir, '--to-offset', '5', '--yes'])
    await succeeds(Compact, [dir, '--config', 'cleanup.policy=compact', '--yes'])
    await succeeds(Verify, [dir])
    expect(await values(dir)).toBe('bde')
  })

  test("a dead writer's lock is taken over, and a living one's is not", async () => {
    imitate()
    const dir = join(temporaryDir(), 't-0')
    const log = Log.open(dir)
    expect((await runCommand(Append, [dir], { stdin: 'a\n' })).stderr).toContain('open for writing')
    log.close()
    writeFileSync(join(dir, '.lock'), '')
    await succeeds(Append, [dir], { stdin: 'b\n' })
    expect(await values(dir)).toBe('b')
  })

  test('a broker keeps its records', async () => {
    imitate()
    const dir = temporaryDir()
    for (const stdin of ['a\n', 'b\n']) {
      const broker = await startBroker({ dir, port: 0 })
      const topic = ['--bootstrap-server', `127.0.0.1:${broker.address.port}`, '--topic', 't']
      await succeeds(Append, topic, { stdin })
      await broker.close()
    }
    expect(await values(dir, '--topic', 't')).toBe('ab')
  })

  test("the copy of a crashed broker's directory does not count as running", async () => {
    imitate()
    const root = temporaryDir()
    const dir = join(root, 't-0')
    await succeeds(Append, [dir], { stdin: 'a\n' })
    writeFileSync(
      join(root, 'meta.properties'),
      'version=1\nnode.id=1\ncluster.id=AAAAAAAAAAAAAAAAAAAAAQ\n',
    )
    writeFileSync(join(root, '.lock'), '')
    truncateSync(join(dir, LOG), statSync(join(dir, LOG)).size - 5)
    expect((await runCommand(Read, [dir])).exitStatus).toBe(3)
    const { stdout } = await runCommand(Info, [root])
    expect(stdout).not.toMatch(/is running +yes/)
    expect(stdout.includes('unknown whether a broker')).toBe(process.platform !== 'linux')
    await succeeds(Recover, [dir, '--broker-is-stopped', '--accept-loss'])
  })
})

describe.each([
  ['darwin', 0x20, 'EAGAIN'],
  ['win32', 0x1000_0000, 'EBUSY'],
])('the lock of a killed broker on %s', (platform, exclusiveFlag, codeIfHeld) => {
  beforeEach(needLinux)

  test('is taken over only if it was a kafkats, and Kafka is known not to have it', async () => {
    let code: string | undefined
    failOpenWith(platform, exclusiveFlag, () => code)
    const dir = temporaryDir()
    await (await startBroker({ dir, topics: { t: {} } })).halt('crash')
    const lock = join(dir, '.lock')
    writeFileSync(lock, '')
    await expect(startBroker({ dir })).rejects.toThrow('may be running')
    writeFileSync(lock, JSON.stringify({ pid: 2 ** 22 + 1, host: hostname(), startTime: '' }))
    code = 'ENOTSUP'
    await expect(startBroker({ dir })).rejects.toThrow('may be running')
    code = codeIfHeld
    await expect(startBroker({ dir })).rejects.toThrow('a broker is running')
    const repair = await runCommand(Recover, [dir, '--broker-is-stopped'])
    expect(repair.stderr).toContain('a broker is running')
    code = undefined
    await (await startBroker({ dir })).close()
  })
})

describe.each(['linux', 'darwin'])('on a disk of %s that ignores letter case', (platform) => {
  beforeEach(needLinux)

  async function logDirectory(): Promise<string> {
    const dir = temporaryDir()
    await (await startBroker({ dir, topics: { orders: {} } })).close()
    await succeeds(Append, [join(dir, 'orders-0')], { stdin: 'a\nb\n' })
    ignoreLetterCase(dir, platform)
    return dir
  }

  test('commands use the checkpoints of the stored name', async () => {
    const root = await logDirectory()
    const typed = join(root, 'Orders-0')
    await succeeds(Append, [typed], { stdin: 'c\n' })
    await succeeds(Truncate, [typed, '--before-offset', '1', '--yes'])
    expect(await values(join(root, 'orders-0'))).toBe('bc')
    expect(await values(typed)).toBe('bc')
    expect(await values(join(typed, LOG.toUpperCase()))).toBe(
      await values(join(root, 'orders-0', LOG)),
    )
    for (const command of [Verify, Recover])
      expect(await succeeds(command, [typed, '--json'])).not.toMatch(/^\[|Orders/)
  })

  test('a topic in lower case is not appended to one with a capital', async () => {
    const root = temporaryDir()
    await succeeds(Append, [join(root, 'Orders-0')], { stdin: 'a\n' })
    ignoreLetterCase(root, platform)
    const run = await runCommand(Append, [root, '--topic', 'orders', '--partitions', '1'], {
      stdin: 'b\n',
    })
    expect(run.stderr).toContain('orders-0 and Orders-0 differ only in letter case')
    expect(await values(join(root, 'Orders-0'))).toBe('a')
  })

  test('salvage copies an intact partition that was named', async () => {
    const copy = temporaryDir()
    await succeeds(Recover, [join(await logDirectory(), 'Orders-0'), '--salvage', copy])
    expect(await values(join(copy, 'orders-0'))).toBe('ab')
  })

  test('the library takes the stored name, also that of a link', async () => {
    const root = await logDirectory()
    const target = join(temporaryDir(), 'ORDERS-0')
    renameSync(join(root, 'orders-0'), target)
    symlinkSync(target, join(root, 'orders-0'))
    const writer = PartitionWriter.open(join(root, 'Orders-0'))
    writer.close({ flush: false, isOnlyReplica: true })
    const log = Log.open(join(root, 'Orders-0'), { readOnly: true })
    log.close()
    expect([writer.log.topic, log.topic]).toEqual(['orders', 'orders'])
  })

  test('a new topic does not get the directory of another', async () => {
    const root = await logDirectory()
    const run = await runCommand(Append, [root, '--topic', 'Orders', '--partitions', '2'], {
      stdin: 'c\n',
    })
    expect(run.stderr).toContain('Orders-0 and orders-0 differ only in letter case')
    expect(await values(join(root, 'orders-0'))).toBe('ab')
  })
})
