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
import Diff from '../../src/commands/diff.ts'
import Epochs from '../../src/commands/epochs.ts'
import Export from '../../src/commands/export.ts'
import Groups from '../../src/commands/groups.ts'
import Metadata from '../../src/commands/metadata.ts'
import Offsets from '../../src/commands/offsets.ts'
import Producers from '../../src/commands/producers.ts'
import Read from '../../src/commands/read.ts'
import Segments from '../../src/commands/segments.ts'
import Stats from '../../src/commands/stats.ts'
import Stream from '../../src/commands/stream.ts'
import Topics from '../../src/commands/topics.ts'
import Transactions from '../../src/commands/transactions.ts'
import { startBroker } from '../../src/server/index.ts'
import {
  diskFileSystem,
  readOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../src/storage/index.ts'
import { folderState } from '../support/folders/state.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'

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

function copyRoot(): string {
  const root = join(temporaryFolder(), 'root')
  mkdirSync(root)
  for (const name of [PARTITION, ...KEYED, '__cluster_metadata-0', ...ROOT_FILES]) {
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(root, name), { recursive: true })
  }
  // Their lines would prove that the other partitions are lost.
  for (const name of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']) {
    const all = [...readOffsetCheckpoint(diskFileSystem, join(root, name))]
    const kept = all.filter(([partition]) => existsSync(join(root, partition)))
    writeOffsetCheckpoint(diskFileSystem, join(root, name), new Map(kept))
  }
  return root
}

/** What a power loss, an editor and a full disk leave. */
const DAMAGES = [Buffer.alloc(20), Buffer.from('0\n1\naa\n'), Buffer.from('{"leaderId":1,')]

const LOOKING = [
  ['read', (root: string) => runCommand(Read, [join(root, PARTITION)])],
  ['export', (root: string) => runCommand(Export, [join(root, PARTITION)])],
  ['stream', (root: string) => runCommand(Stream, [join(root, PARTITION), '--to', '-'])],
  ['offsets', (root: string) => runCommand(Offsets, [root])],
  ['epochs', (root: string) => runCommand(Epochs, [root])],
  ['producers', (root: string) => runCommand(Producers, [root])],
  ['transactions', (root: string) => runCommand(Transactions, [root])],
  ['segments', (root: string) => runCommand(Segments, [root])],
  ['stats', (root: string) => runCommand(Stats, [root])],
  [
    'diff',
    (root: string) =>
      runCommand(Diff, [join(root, PARTITION), join(FIXTURES, 'broker-4.1.0', PARTITION)]),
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
    const root = copyRoot()
    const whole = await run(root)
    expect(whole.exitStatus).toBe(0)
    expect(whole.stderr).not.toContain('cannot be read')
    for (const [i, file] of FILES.entries()) {
      // The answer itself is in it.
      if (command === 'epochs' && file.endsWith('leader-epoch-checkpoint')) continue
      const path = join(root, file)
      const bytes = readFileSync(path)
      writeFileSync(path, DAMAGES[i % DAMAGES.length] ?? '')
      const before = folderState(root)
      const { stdout, stderr, exitStatus } = await run(root)
      expect({ file, stdout, exitStatus }).toEqual({ file, stdout: whole.stdout, exitStatus: 0 })
      const isUsed = !file.endsWith('quorum-state') && !['segments', 'stats'].includes(command)
      if (isUsed) expect(stderr).toContain(`${path} cannot be read and is left out`)
      expect(folderState(root)).toEqual(before)
      writeFileSync(path, bytes)
    }
  })
})

describe.each([
  ['topics', (root: string) => runCommand(Topics, [root])],
  ['groups', (root: string) => runCommand(Groups, [root])],
  ['metadata', (root: string) => runCommand(Metadata, [root])],
] as const)('kafkats %s needs the metadata log alone', (_, run) => {
  it.each(['__cluster_metadata-0/quorum-state', 'meta.properties'])('not %s', async (file) => {
    const root = copyRoot()
    const whole = await run(root)
    const path = join(root, file)
    for (const damage of ['{"leaderId":1,', 'version=1\nnode.id=one\ncluster.id=x\n']) {
      writeFileSync(path, damage)
      const { stdout, stderr, exitStatus } = await run(root)
      expect(stderr).toContain(`${path} cannot be read and is left out`)
      expect(exitStatus).toBe(0)
      if (!stdout.includes('luster ')) expect(stdout).toBe(whole.stdout)
    }
  })
})

it('a file beside the logs that the disk does not give hides nothing either', async () => {
  const root = copyRoot()
  const whole = await runCommand(Read, [root, '--count'])
  for (const file of FILES.filter((name) => !name.endsWith('quorum-state'))) {
    const path = join(root, file)
    const bytes = readFileSync(path)
    rmSync(path)
    mkdirSync(path)
    const { stdout, stderr, exitStatus } = await runCommand(Read, [root, '--count'])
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
    const root = copyRoot()
    const path = join(root, file)
    for (const damage of DAMAGES.slice(0, 2)) {
      writeFileSync(path, damage)
      const before = folderState(root)
      {
        await using broker = await startBroker({ dir: root, readOnly: true })
        expect([...broker.logs.logs.keys()].sort()).toEqual([...KEYED, PARTITION])
        expect(broker.services.metadata.image.topics.get('payments')?.partitions.length).toBe(1)
        expect(broker.notes.join('\n')).toContain(path)
      }
      expect(folderState(root)).toEqual(before)
    }
  })
})
