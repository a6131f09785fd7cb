import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, test } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Verify from '../../../src/commands/verify.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import { startBroker } from '../../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { dirState } from '../../support/dirs/state.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'

function copyLogDir(...names: readonly string[]): string {
  const logDir = join(temporaryDir(), 'root')
  mkdirSync(logDir)
  for (const name of names) {
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
  }
  return logDir
}

describe('a file that has a suffix of Kafka and no offset for a name', () => {
  const foreign = [
    'abc.log.swap',
    'segment.log',
    'copy.index',
    'x.snapshot',
    '5 (copy).log',
    'a.cleaned',
    'partition.metadata.swap',
  ]

  it.each(foreign)(
    '%s: recover and reindex refuse, as the loader does, and touch nothing',
    async (name) => {
      const dir = copyFixture('broker-4.1.0/keyed-0')
      writeFileSync(join(dir, name), readFileSync(join(dir, '00000000000000000000.log')))
      const before = dirBytes(dir)
      for (const command of [Recover, Reindex]) {
        const { stderr, exitStatus } = await runCommand(command, [dir])
        expect(stderr).toContain(`${name} has a suffix of Kafka's`)
        expect(stderr).toContain('NumberFormatException: For input string')
        expect(exitStatus).toBe(3)
        expect(dirBytes(dir)).toEqual(before)
      }
    },
  )

  it.each(['notes.txt', 'segment.log.deleted', '12.log.deleted'])('%s is ignored', async (name) => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    writeFileSync(join(dir, name), 'x')
    expect((await runCommand(Recover, [dir, '--dry-run'])).stderr).toBe('')
  })
})

describe.each(['delete', 'stray', 'future'])('a directory that ends in -%s', (suffix) => {
  const name = `keyed-1.ac33bfb821684905acb2a8d2601d3e1b-${suffix}`

  test('gets no line in a checkpoint of the log directory', async () => {
    const logDir = copyLogDir(
      'keyed-0',
      'keyed-1',
      'meta.properties',
      'recovery-point-offset-checkpoint',
    )
    cpSync(join(logDir, 'keyed-1'), join(logDir, name), { recursive: true })
    rmSync(join(logDir, 'keyed-1'), { recursive: true })
    const lines = (): string[] =>
      readFileSync(join(logDir, 'recovery-point-offset-checkpoint'), 'utf8').split('\n').sort()
    const before = lines()
    const { stderr, exitStatus } = await runCommand(Recover, [logDir, '--no-backup'])
    expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
    expect(lines()).toEqual(before)
  })
})

test('an index without its log hides neither its partition nor the root', async () => {
  const logDir = copyLogDir('keyed-0', 'orders-none-0')
  const [first = ''] = readdirSync(join(logDir, 'orders-none-0'))
    .filter((name) => name.endsWith('.log'))
    .sort()
  rmSync(join(logDir, 'orders-none-0', first))
  for (const command of [Segments, Stats]) {
    const { stdout, stderr, exitStatus } = await runCommand(command, [logDir, '--json'])
    expect(stderr).toContain('offsets 0 to 449 are lost')
    expect(exitStatus).toBe(3)
    const partitions = (JSON.parse(stdout) as { partition: string }[]).map(
      ({ partition }) => partition,
    )
    expect(partitions).toEqual(['keyed-0', 'orders-none-0'])
  }
})

describe('reindex of a log directory', () => {
  test('takes a topic id from the metadata log, and repairs the checkpoints once', async () => {
    const logDir = join(temporaryDir(), 'root')
    cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
    const path = join(logDir, 'payments-0', 'partition.metadata')
    const original = readFileSync(path)
    writeFileSync(path, '')
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n1\naa\n')
    const { stdout, exitStatus } = await runCommand(Reindex, [logDir, '--json', '--no-backup'])
    expect(exitStatus).toBe(0)
    expect(readFileSync(path)).toEqual(original)
    const rewritten = stdout
      .split('\n')
      .filter((line) => /recovery-point-offset-checkpoint"/.test(line))
    // Once as a changed file, once as a finding.
    expect(rewritten.length).toBe(2)
  })

  test('takes the node and its directory from the metadata log', async () => {
    for (const damage of [Buffer.alloc(100), undefined]) {
      const logDir = join(temporaryDir(), 'root')
      cpSync(join(FIXTURES, 'broker-4.1.0'), logDir, { recursive: true })
      const path = join(logDir, 'meta.properties')
      const lines = (): string[] =>
        readFileSync(path, 'utf8')
          .split('\n')
          .filter((line) => /^(node|directory|version)/.test(line))
          .sort()
      const original = lines()
      if (damage === undefined) rmSync(path)
      else writeFileSync(path, damage)
      const { stdout, stderr, exitStatus } = await runCommand(Reindex, [join(logDir, 'keyed-0')])
      expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
      expect(stdout).toContain('node 1 of the metadata log, with the new cluster id')
      expect(lines()).toEqual(original)
      await using broker = await startBroker({
        dir: logDir,
        brokerConfig: { 'log.retention.ms': '-1' },
      })
      expect(broker.services.metadata.image.topics.size).toBeGreaterThan(10)
    }
  })

  test.each([
    ['version=2', /version=1/],
    ['node.id=one', /node\.id=1/],
    ['directory.id=abc', /directory\.id=.*/],
  ])('keeps the ids that a meta.properties with %s still names', async (damage, line) => {
    const logDir = copyLogDir('keyed-0', '__cluster_metadata-0', 'meta.properties')
    const path = join(logDir, 'meta.properties')
    const original = readFileSync(path, 'utf8')
    writeFileSync(path, original.replace(line, damage))
    const { stdout, exitStatus } = await runCommand(Reindex, [join(logDir, 'keyed-0')])
    expect(exitStatus).toBe(0)
    expect(stdout).toContain('with its cluster id')
    const lines = (text: string): string[] => text.split('\n').filter((each) => /^\w/.test(each))
    expect(lines(readFileSync(path, 'utf8')).sort()).toEqual(lines(original).sort())
  })

  test('keeps the text of a cluster id, which brokers compare', async () => {
    const logDir = copyLogDir('keyed-0', '__cluster_metadata-0', 'meta.properties')
    const path = join(logDir, 'meta.properties')
    // Kafka's own examples have this one; as a UUID it would end in g.
    const line = 'cluster.id=MkU3OEVBNTcwNTJENDM2Qk'
    writeFileSync(path, `version=2\n${line}\n`)
    expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
    expect(readFileSync(path, 'utf8')).toContain(`${line}\n`)
  })

  test('says how to write the ids of a log directory without partitions', async () => {
    const logDir = temporaryDir()
    writeFileSync(join(logDir, 'meta.properties'), 'node.id=1\nversion=1\n')
    const { stderr, exitStatus } = await runCommand(Reindex, [
      ...[logDir, '--node-id', '1'],
      ...['--cluster-id', 'OhBtE3USSg6flJqCxqDQDw'],
    ])
    expect(exitStatus).toBe(3)
    expect(stderr).toContain('with the lines version=1, node.id=N and cluster.id=ID')
  })

  test('knows the id of the metadata topic', async () => {
    const logDir = copyLogDir('__cluster_metadata-0', 'meta.properties')
    const path = join(logDir, '__cluster_metadata-0', 'partition.metadata')
    writeFileSync(path, '')
    expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
    expect(readFileSync(path, 'utf8')).toBe('version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ')
  })

  test('says which ids of a log directory without metadata log it needs, and takes them', async () => {
    const logDir = copyLogDir('keyed-0', 'keyed-1', 'meta.properties')
    const path = join(logDir, 'meta.properties')
    const fatal = async (): Promise<string> =>
      (await runCommand(Verify, [logDir, '--min-severity', 'fatal'])).stdout
    writeFileSync(path, Buffer.alloc(100))
    const ids = ['--node-id', '1', '--cluster-id', 'OhBtE3USSg6flJqCxqDQDw']
    expect(await fatal()).toContain('--node-id N --cluster-id ID')
    for (const flags of [[], ['--dry-run'], ids.slice(0, 2)]) {
      const refused = await runCommand(Reindex, [logDir, ...flags])
      expect(refused.exitStatus).toBe(3)
      expect(refused.stderr).toContain('--node-id N --cluster-id ID')
    }
    const { stderr, exitStatus } = await runCommand(Reindex, [logDir, ...ids])
    expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
    expect(readFileSync(path, 'utf8')).toMatch(/^node\.id=1\n.*\n.*\ncluster.id=OhB/m)
    expect(await fatal()).toContain('A broker can start on this log directory')
  })

  test('writes a missing partition.metadata, without which a broker sets the directory aside', async () => {
    const logDir = copyLogDir('keyed-0', 'keyed-1', 'payments-0', '__cluster_metadata-0')
    cpSync(join(FIXTURES, 'broker-4.1.0/meta.properties'), join(logDir, 'meta.properties'))
    const paths = ['keyed-0', 'payments-0'].map((name) => join(logDir, name, 'partition.metadata'))
    const originals = paths.map((path) => readFileSync(path))
    for (const path of paths) rmSync(path)
    const { stdout, exitStatus } = await runCommand(Reindex, [logDir])
    expect(exitStatus).toBe(0)
    expect(stdout).toContain('it is missing, so it is rebuilt with topic id')
    expect(paths.map((path) => readFileSync(path))).toEqual(originals)
  })

  test.each(['OhBtE3USSg6flJqCxqDQDw', 'AAAAAAAAAAAAAAAAAAAABQ'])(
    'takes topic id %s',
    async (id) => {
      const dir = copyFixture('broker-4.1.0/payments-0')
      writeFileSync(join(dir, 'partition.metadata'), '')
      const refused = await runCommand(Reindex, [dir])
      expect(refused.exitStatus).toBe(3)
      expect(refused.stderr).toContain('--topic-id')
      const run = await runCommand(Reindex, [dir, '--topic-id', id])
      expect({ stderr: run.stderr, exitStatus: run.exitStatus }).toEqual({
        stderr: '',
        exitStatus: 0,
      })
      const written = readFileSync(join(dir, 'partition.metadata'), 'utf8')
      expect(written).toBe(`version: 0\ntopic_id: ${id}`)
    },
  )
})

describe('reindex refuses an id that cannot be right, and changes nothing', () => {
  const wrong = 'OhBtE3USSg6flJqCxqDQDw'

  test.each([
    ['the metadata log has another', ['keyed-0', '__cluster_metadata-0'], 'topic keyed has the id'],
    ['another partition has another', ['keyed-0', 'keyed-1'], 'topic keyed has the id'],
    ['several topics would get it', ['keyed-0', 'payments-0'], 'keyed, payments'],
  ])('of a topic: %s', async (_, names, message) => {
    const logDir = copyLogDir(...names, 'meta.properties')
    for (const name of ['keyed-0', 'payments-0'].filter((each) => names.includes(each))) {
      writeFileSync(join(logDir, name, 'partition.metadata'), '')
    }
    const before = dirState(logDir)
    const { stderr, exitStatus } = await runCommand(Reindex, [logDir, '--topic-id', wrong])
    expect(stderr).toContain(message)
    expect(exitStatus).toBe(2)
    expect(dirState(logDir)).toEqual(before)
  })

  test.each([
    ['OhBtE3USSg6', 'it is not a topic id'],
    ['AAAAAAAAAAAAAAAAAAAAAA', 'that value is reserved for topics without an id'],
    ['AAAAAAAAAAAAAAAAAAAAAQ', 'topic __cluster_metadata has it'],
  ])('of a topic: %s', async (id, message) => {
    const logDir = copyLogDir('keyed-0', 'meta.properties')
    rmSync(join(logDir, 'keyed-0', 'partition.metadata'))
    const { stderr, exitStatus } = await runCommand(Reindex, [logDir, '--topic-id', id])
    expect(stderr).toContain(message)
    expect(exitStatus).toBe(2)
  })

  test('of a topic: another one has it', async () => {
    const logDir = copyLogDir('keyed-0', 'payments-0', 'meta.properties')
    const path = join(logDir, 'keyed-0', 'partition.metadata')
    const [, id = ''] = /topic_id: (.*)/.exec(readFileSync(path, 'utf8')) ?? []
    writeFileSync(join(logDir, 'payments-0', 'partition.metadata'), '')
    const { stderr, exitStatus } = await runCommand(Reindex, [logDir, '--topic-id', id])
    expect(stderr).toContain('topic keyed has it')
    expect(exitStatus).toBe(2)
  })

  test.each([
    ['the metadata log knows another', '', ['--node-id', '7'], 'knows only node 1'],
    ['the file still names another', 'node.id=1\n', ['--node-id', '7'], 'still names node 1'],
    [
      'the file still names another cluster',
      'cluster.id=ckmGzLGRTFqDZNZ2RXHV2A\n',
      ['--node-id', '1', '--cluster-id', wrong],
      'still names ckmGzLGRTFqDZNZ2RXHV2A',
    ],
  ])('of a node: %s', async (_, text, ids, message) => {
    const names = text === '' ? ['keyed-0', '__cluster_metadata-0'] : ['keyed-0']
    const logDir = copyLogDir(...names)
    writeFileSync(join(logDir, 'meta.properties'), text)
    const before = dirState(logDir)
    const { stderr, exitStatus } = await runCommand(Reindex, [logDir, ...ids])
    expect(stderr).toContain(message)
    expect(exitStatus).toBe(2)
    expect(dirState(logDir)).toEqual(before)
  })
})

test('verify compares the ids of topics and of the node with the metadata log', async () => {
  const logDir = copyLogDir('keyed-0', '__cluster_metadata-0', 'meta.properties')
  const ids = /K24-not-in-metadata|K10-meta-properties/g
  const found = async (): Promise<readonly string[]> =>
    (await runCommand(Verify, [logDir])).stdout.match(ids) ?? []
  expect(await found()).toEqual([])
  const topic = join(logDir, 'keyed-0', 'partition.metadata')
  writeFileSync(topic, 'version: 0\ntopic_id: OhBtE3USSg6flJqCxqDQDw')
  expect(await found()).toEqual(['K24-not-in-metadata'])
  const node = join(logDir, 'meta.properties')
  writeFileSync(node, readFileSync(node, 'utf8').replace('node.id=1', 'node.id=7'))
  expect((await found()).toSorted()).toEqual(['K10-meta-properties', 'K24-not-in-metadata'])
})

test('a missing partition.metadata whose topic id nothing names leads to commands that write it', async () => {
  const logDir = copyLogDir('keyed-0', 'meta.properties')
  rmSync(join(logDir, 'keyed-0', 'partition.metadata'))
  const command = `"kafkats reindex ${shellQuoted(join(logDir, 'keyed-0'))} --topic-id ID" writes it`
  expect((await runCommand(Verify, [logDir])).stdout).toContain(command)
  const run = await runCommand(Reindex, [logDir])
  expect(run.stdout).toContain('partition.metadata: the file stays missing')
  expect(run.stdout).toContain(command)
  const given = [join(logDir, 'keyed-0'), '--topic-id', 'OhBtE3USSg6flJqCxqDQDw']
  expect((await runCommand(Reindex, given)).exitStatus).toBe(0)
  expect((await runCommand(Verify, [logDir])).stdout).not.toContain('K8-metadata-missing')
})

test('verify asks only for ids that meta.properties no longer names', async () => {
  const logDir = copyLogDir('keyed-0')
  writeFileSync(
    join(logDir, 'meta.properties'),
    'version=1\nnode.id=1\ncluster.id=OhBtE3USSg6flJqCxqDQDw\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAA\n',
  )
  const { stdout } = await runCommand(Verify, [logDir])
  expect(stdout).toContain(`"kafkats reindex ${shellQuoted(logDir)}" rebuilds it`)
  expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
})

describe('a dry run of a log directory', () => {
  test.each([
    ['recover', Recover],
    ['reindex', Reindex],
  ] as const)(
    '%s predicts the sizes of the real run, including checkpoints',
    async (_, command) => {
      const logDir = copyLogDir('keyed-0', 'keyed-1', 'payments-0', 'meta.properties')
      writeFileSync(
        join(logDir, 'recovery-point-offset-checkpoint'),
        command === Recover ? '0\n0\n' : '0\nx\n',
      )
      const changes = async (...flags: string[]): Promise<unknown> => {
        const { stdout } = await runCommand(command, [logDir, '--json', '--now', '0', ...flags])
        return (JSON.parse(stdout) as { filesChanged: unknown }[]).map((each) => each.filesChanged)
      }
      const foretold = await changes('--dry-run')
      expect(JSON.stringify(foretold)).toContain('recovery-point-offset-checkpoint')
      expect(foretold).toEqual(await changes('--no-backup'))
    },
  )
})

test.each(['leader-epoch-checkpoint', 'partition.metadata'])(
  'recover sends a damaged %s to reindex, which repairs it in place',
  async (name) => {
    const logDir = copyLogDir('keyed-0', 'keyed-1')
    const dir = join(logDir, 'keyed-0')
    writeFileSync(join(dir, name), Buffer.alloc(20))
    const refused = await runCommand(Recover, [dir])
    expect(refused.stderr).toContain(`"kafkats reindex ${shellQuoted(dir)}" rebuilds ${name}`)
    expect(refused.exitStatus).toBe(3)
    expect((await runCommand(Reindex, [dir])).exitStatus).toBe(0)
    expect((await runCommand(Recover, [dir])).exitStatus).toBe(0)
  },
)
