import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Epochs from '../../../src/commands/epochs.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Metadata from '../../../src/commands/metadata.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Read from '../../../src/commands/read.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Stream from '../../../src/commands/stream.ts'
import Topics from '../../../src/commands/topics.ts'
import Transactions from '../../../src/commands/transactions.ts'
import { startBroker } from '../../../src/server/index.ts'
import {
  diskFileSystem,
  readOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const PARTITION = 'payments-0'
/** A read refuses a directory that has only some partitions of a topic. */
const KEYED = readdirSync(join(FIXTURES, 'broker-4.1.0')).filter((name) => /^keyed-\d+$/.test(name))
const ROOT_FILES = [
  'meta.properties',
  'recovery-point-offset-checkpoint',
  'log-start-offset-checkpoint',
  'replication-offset-checkpoint',
  'cleaner-offset-checkpoint',
]

function copyLogDir(): string {
  const logDir = join(temporaryDir(), 'root')
  mkdirSync(logDir)
  for (const name of [PARTITION, ...KEYED, '__cluster_metadata-0', ...ROOT_FILES]) {
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
  }
  // Their lines would prove that the other partitions are lost.
  for (const name of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']) {
    const all = [...readOffsetCheckpoint(diskFileSystem, join(logDir, name))]
    const kept = all.filter(([partition]) => existsSync(join(logDir, partition)))
    writeOffsetCheckpoint(diskFileSystem, join(logDir, name), new Map(kept))
  }
  return logDir
}

/** What a power loss, an editor and a full disk leave. */
const DAMAGES = [Buffer.alloc(20), Buffer.from('0\n1\naa\n'), Buffer.from('{"leaderId":1,')]

const LOOKING = [
  ['read', (logDir: string) => runCommand(Read, [join(logDir, PARTITION)])],
  ['export', (logDir: string) => runCommand(Export, [join(logDir, PARTITION)])],
  ['stream', (logDir: string) => runCommand(Stream, [join(logDir, PARTITION), '--to', '-'])],
  ['offsets', (logDir: string) => runCommand(Offsets, [logDir])],
  ['epochs', (logDir: string) => runCommand(Epochs, [logDir])],
  ['producers', (logDir: string) => runCommand(Producers, [logDir])],
  ['transactions', (logDir: string) => runCommand(Transactions, [logDir])],
  ['segments', (logDir: string) => runCommand(Segments, [logDir])],
  ['stats', (logDir: string) => runCommand(Stats, [logDir])],
  [
    'diff',
    (logDir: string) =>
      runCommand(Diff, [join(logDir, PARTITION), join(FIXTURES, 'broker-4.1.0', PARTITION)]),
  ],
] as const

/** Needed for the answer itself: offsets shows watermarks, and read begins at the log start. */
const FILES = [
  'recovery-point-offset-checkpoint',
  'cleaner-offset-checkpoint',
  'replication-offset-checkpoint',
  'log-start-offset-checkpoint',
  `${PARTITION}/partition.metadata`,
  `${PARTITION}/leader-epoch-checkpoint`,
  '__cluster_metadata-0/quorum-state',
]

describe.each(LOOKING)('kafkats %s does without a damaged file beside the logs', (command, run) => {
  it('gives the same answer, names the file, and writes nothing', async () => {
    const logDir = copyLogDir()
    const whole = await run(logDir)
    expect(whole.exitStatus).toBe(0)
    expect(whole.stderr).not.toContain('cannot be read')
    for (const [i, file] of FILES.entries()) {
      // The answer itself is in it.
      if (command === 'epochs' && file.endsWith('leader-epoch-checkpoint')) continue
      const path = join(logDir, file)
      const bytes = readFileSync(path)
      writeFileSync(path, DAMAGES[i % DAMAGES.length] ?? '')
      const before = dirState(logDir)
      const { stdout, stderr, exitStatus } = await run(logDir)
      expect({ file, stdout, exitStatus }).toEqual({ file, stdout: whole.stdout, exitStatus: 0 })
      const isUsed = !file.endsWith('quorum-state') && !['segments', 'stats'].includes(command)
      if (isUsed) expect(stderr).toContain(`${path} cannot be read and is left out`)
      expect(dirState(logDir)).toEqual(before)
      writeFileSync(path, bytes)
    }
  })
})

describe.each([
  ['topics', (logDir: string) => runCommand(Topics, [logDir])],
  ['groups', (logDir: string) => runCommand(Groups, [logDir])],
  ['metadata', (logDir: string) => runCommand(Metadata, [logDir])],
] as const)('kafkats %s needs the metadata log alone', (_, run) => {
  it.each(['__cluster_metadata-0/quorum-state', 'meta.properties'])('not %s', async (file) => {
    const logDir = copyLogDir()
    const whole = await run(logDir)
    const path = join(logDir, file)
    for (const damage of ['{"leaderId":1,', 'version=1\nnode.id=one\ncluster.id=x\n']) {
      writeFileSync(path, damage)
      const { stdout, stderr, exitStatus } = await run(logDir)
      expect(stderr).toContain(`${path} cannot be read and is left out`)
      expect(exitStatus).toBe(0)
      if (!stdout.includes('luster ')) expect(stdout).toBe(whole.stdout)
    }
  })
})

it('a file beside the logs that the disk does not give hides nothing either', async () => {
  const logDir = copyLogDir()
  const whole = await runCommand(Read, [logDir, '--count'])
  for (const file of FILES.filter((name) => !name.endsWith('quorum-state'))) {
    const path = join(logDir, file)
    const bytes = readFileSync(path)
    rmSync(path)
    mkdirSync(path)
    const { stdout, stderr, exitStatus } = await runCommand(Read, [logDir, '--count'])
    expect({ file, stdout, exitStatus }).toEqual({ file, stdout: whole.stdout, exitStatus: 0 })
    expect(stderr).toContain(`${path} cannot be read and is left out`)
    // Nobody can write it again where a directory stands.
    expect(stderr).not.toContain('reindex')
    rmSync(path, { recursive: true })
    writeFileSync(path, bytes)
  }
})

describe('serve --read-only', () => {
  it.each([...FILES, 'meta.properties'])('serves all without %s', async (file) => {
    const logDir = copyLogDir()
    const path = join(logDir, file)
    for (const damage of DAMAGES.slice(0, 2)) {
      writeFileSync(path, damage)
      const before = dirState(logDir)
      {
        await using broker = await startBroker({ dir: logDir, readOnly: true })
        expect([...broker.logs.logs.keys()].sort()).toEqual([...KEYED, PARTITION])
        expect(broker.services.metadata.image.topics.get('payments')?.partitions.length).toBe(1)
        expect(broker.notes.join('\n')).toContain(path)
      }
      expect(dirState(logDir)).toEqual(before)
    }
  })
})
