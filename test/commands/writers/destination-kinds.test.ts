import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { beforeEach, describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Recover from '../../../src/commands/recover.ts'
import Redact from '../../../src/commands/redact.ts'
import Report from '../../../src/commands/report.ts'
import Restore from '../../../src/commands/restore.ts'
import Serve from '../../../src/commands/serve.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { TYPE_SAMPLE_RECORDS } from '../../../src/operations/export/type-passes.ts'
import { exportRecords } from '../../../src/operations/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { part } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const FIRST = '00000000000000000000.log'
const SEGMENT = `data/t-0/${FIRST}`
const BYTES = fs.readFileSync(join(FIXTURES, 'broker-4.1.0/keyed-0', FIRST))

let top = ''
const at = (name: string): string => join(top, name)
const modeOf = (path: string): number => fs.statSync(path).mode & 0o777

function file(name: string, content: string | Buffer = 'old\n'): string {
  fs.mkdirSync(join(at(name), '..'), { recursive: true })
  fs.writeFileSync(at(name), content)
  return at(name)
}

function link(target: string, name = 'out', make: typeof fs.linkSync = fs.symlinkSync): string {
  make(at(target), at(name))
  return at(name)
}

function pipe(): string {
  execFileSync('mkfifo', [at('pipe')])
  return at('pipe')
}

/** Keeps a file open during the test, and returns a link to its descriptor. */
function heldOpen(path: string): string {
  const fd = fs.openSync(path, 'a+')
  atEndOfTest(() => fs.closeSync(fd))
  fs.symlinkSync(`/proc/self/fd/${fd}`, at('descriptor'))
  return at('descriptor')
}

function pipeWithReader(): string {
  heldOpen(pipe())
  return at('pipe')
}

function archive(): string {
  execFileSync('tar', ['-cf', at('data.tar'), '-C', top, 'data'])
  return at('data.tar')
}

beforeEach(() => {
  needLinux()
  top = temporaryDir()
  file(SEGMENT, BYTES)
  file('data/t-0/leader-epoch-checkpoint', '0\n1\n0 0\n')
  file('data/recovery-point-offset-checkpoint', '0\n0\n')
  file('data/meta.properties', 'version=0\nbroker.id=1\n')
})

type Writer = (from: string, to: string) => Promise<Pick<CommandRun, 'exitStatus' | 'stderr'>>

const exported = (from: string, to: string, ...flags: string[]): Promise<CommandRun> =>
  runCommand(Export, [from, '--format=csv', '-o', to, ...flags])
const served = (from: string, ...flags: string[]): Promise<CommandRun> =>
  runCommand(Serve, [from, '--read-only', ...flags, '--', 'true'])

function table<T>(writers: Record<string, Writer>, kinds: Record<string, T>) {
  return Object.entries(kinds).flatMap(([kind, make]) =>
    Object.entries(writers).map(([command, write]) => ({ command, write, kind, make })),
  )
}

async function expectRefusal(write: () => ReturnType<Writer>): Promise<void> {
  const before = dirState(top)
  const { exitStatus, stderr } = await write()
  expect(stderr).toContain('cannot write')
  expect(stderr).not.toMatch(/--force|--resume/)
  expect(exitStatus).toBe(2)
  expect(dirState(top)).toEqual(before)
}

describe('a file as the destination', () => {
  const REPLACING: Record<string, Writer> = {
    'export --force': (from, to) => exported(from, to, '--force'),
    'report --force': (from, to) => runCommand(Report, [from, '--html', to, '--force']),
    'serve --ready-file': (from, to) => served(from, '--ready-file', to),
    'serve --control-file': (from, to) =>
      served(from, '--control=127.0.0.1:0', '--control-file', to),
    exportRecords: (from, output) =>
      exportRecords(from, {
        output,
        format: output.endsWith('.gz') ? 'csv' : 'parquet',
        force: true,
      }).then(
        () => ({ exitStatus: 0, stderr: '' }),
        (error: Error) => ({
          exitStatus: error.name === 'InvalidArgumentError' ? 2 : 1,
          stderr: error.message,
        }),
      ),
  }
  const OTHERS: Record<string, Writer> = {
    export: exported,
    'export --resume': (from, to) => exported(from, to, '--resume'),
    report: (from, to) => runCommand(Report, [from, '--html', to]),
  }

  const REFUSED: Record<string, () => readonly [to: string, from?: string]> = {
    'a segment': () => [at(SEGMENT)],
    'a segment through a link and ..': () => [`${link('data/t-0')}/../t-0/${FIRST}`],
    'a segment through a descriptor': () => [heldOpen(at(SEGMENT))],
    'a segment of another log': () => [file(`saved/${FIRST}`, BYTES)],
    'a renamed segment': () => [file('saved.log.bak', BYTES)],
    'a segment without its suffix': () => [file('a.bin', BYTES)],
    'a gzipped segment': () => [file(`gz-0/${FIRST}.gz`, gzipSync(BYTES))],
    'another archive of logs': () => [archive()],
    'a gzipped archive of logs': () => [file('a.tgz', gzipSync(fs.readFileSync(archive())))],
    'an empty segment beside its index': () => {
      file('e-0/00000000000000000000.index', '')
      return [file(`e-0/${FIRST}`, '')]
    },
    'a name at which Kafka would stop': () => [at('data/t-0/x.swap')],
    'a short name of a segment': () => [at('data/t-0/5.log')],
    'a new segment': () => [at('data/t-0/00000000000000009000.log')],
    'a new index': () => [at('data/t-0/00000000000000000000.index')],
    'a name that Kafka would load': () => [at('data/t-0/out.log')],
    'the leader epochs': () => [at('data/t-0/leader-epoch-checkpoint')],
    'a checkpoint': () => [at('data/recovery-point-offset-checkpoint')],
    'our checkpoint': () => [at('data/t-0/kafkats-checkpoint')],
    'a lock': () => [at('data/.lock')],
    'the state of a mirror': () => [file('mirror/kafkats-mirror-state.json')],
    'the manifest of a backup': () => [file('kafkats-cut-20260101T000000Z/manifest.json')],
    'an object of tiered storage': () => [file(`${'0'.repeat(20)}-${'A'.repeat(22)}.rsm-manifest`)],
    'the source directory': () => [at('data')],
    'a link on the way to the source': () => [link('data', 'now'), link('now')],
    'the archive': () => [archive(), at('data.tar/data')],
    'a renamed source': () => [file('saved', BYTES), link('saved')],
    'a name whose partial file is the source': () => [at('out'), file('out.partial', BYTES)],
  }

  it.each(part(table({ ...REPLACING, ...OTHERS }, REFUSED), 3))(
    '$command refuses $kind',
    async ({ write, make }) => {
      const [to, from = at('data')] = make()
      await expectRefusal(() => write(from, to))
    },
  )

  it.each(Object.entries(OTHERS))('%s refuses a link to a segment', async (_, write) => {
    const to = link(SEGMENT)
    await expectRefusal(() => write(at('data'), to))
  })

  /** Undefined if this user cannot make it. */
  const ALLOWED: Record<string, () => string | undefined> = {
    'a file beside a segment': () => file('data/t-0/out.csv'),
    'a file in the log directory': () => file('data/out.log'),
    'a file in a directory that is only named like a partition': () => file('run-1/out.log'),
    'an export that is named after its segment': () => file(`exports/${FIRST}`),
    'the name of a segment in a dated directory': () =>
      file('dump-2027-01-02/notes') && at(`dump-2027-01-02/${FIRST}`),
    'the name of a segment beside an empty export': () =>
      file('run-1/00000000000000000450.log', '') && at(`run-1/${FIRST}`),
    'a Parquet export that is named after its segment': () => file(`run-1/${FIRST}`, 'PAR1\0'),
    'a gzipped export': () => file(`${FIRST}.csv.gz`, gzipSync('offset,value\n0,\0\n')),
    'a name whose partial file is full of zeros': () =>
      file('out.partial', Buffer.alloc(4096)) && at('out'),
    'a link to a segment': () => link(SEGMENT),
    'a hard link of a segment': () => link(SEGMENT, 'out', fs.linkSync),
    'a name whose partial file is a link': () => link(SEGMENT, 'out.partial') && at('out'),
    'a name whose partial file is a hard link': () =>
      link(SEGMENT, 'out.partial', fs.linkSync) && at('out'),
    'a pipe': pipeWithReader,
    'a link to a pipe': () => pipeWithReader() && link('pipe'),
    'a device': () =>
      spawnSync('sh', ['-c', 'mknod null c 1 3 && echo >null'], { cwd: top }).status === 0
        ? at('null')
        : undefined,
  }

  it.for(part(table(REPLACING, ALLOWED), 3))(
    '$command writes to $kind',
    async ({ write, make }, { skip }) => {
      const to = make() ?? skip('this user cannot make a device')
      const isDirect = (): boolean => fs.statSync(to, { throwIfNoEntry: false })?.isFile() === false
      const wasDirect = isDirect()
      expect(await write(at('data'), to)).toMatchObject({ exitStatus: 0 })
      expect(fs.readFileSync(at(SEGMENT))).toEqual(BYTES)
      expect(isDirect()).toBe(wasDirect)
    },
  )

  it.each([
    ['a.json', '--value-decoder=avro --value-schema=@a.json'],
    ['schemas/7.json', '--key-decoder=avro --key-schema=@schemas'],
    ['b.proto', '--value-decoder=protobuf --value-schema=@a.proto#A'],
    ['a.mjs', '--header-decoder=h=window:@a.mjs'],
    ['key.pem', '--remote-key=id=@key.pem'],
  ])('export refuses its input %s', async (name, line) => {
    file('a.proto', 'import "b.proto";')
    const to = file(name)
    const flags = line.split(' ').map((flag) => flag.replace('@', `${top}/`))
    await expectRefusal(() => exported(at('data'), to, '--force', ...flags))
  })

  it('serve refuses its config file', async () => {
    const config = file(
      'server.properties',
      'process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:0\n',
    )
    await expectRefusal(() => served(at('data'), '--config-file', config, '--ready-file', config))
  })

  it('serve ends although nobody has read its pipe', async () => {
    expect(await served(at('data'), '--ready-file', pipe())).toMatchObject({ exitStatus: 0 })
  })

  it('a pipe gets the Parquet that a file gets, also after a wrong guess of the types', async () => {
    await runCommand(Append, [at('j-0')], {
      stdin: `${'{"a":1}\n'.repeat(TYPE_SAMPLE_RECORDS)}{"b":2}\n`,
    })
    const received = readFile(pipe())
    for (const name of ['pipe', 'out'])
      await succeeds(Export, at('j-0'), '--format=parquet', '--value-as=decoded', '-o', at(name))
    expect(await received).toEqual(fs.readFileSync(at('out')))
  })

  it('a link to stdout gets the records without a summary', async () => {
    fs.symlinkSync('/proc/self/fd/1', at('out'))
    const { stdout } = await exported(at('data'), '-')
    expect(await exported(at('data'), at('out'), '--force')).toMatchObject({ stdout })
  })
})

describe('a directory as the destination', () => {
  const repartitioned: Writer = (from, to) =>
    runCommand(Copy, [from, to, '--topic=t', '--partitions=2'])
  const COPYING: Record<string, Writer> = {
    copy: (from, to) => runCommand(Copy, [from, to]),
    'copy --topic': repartitioned,
    redact: (from, to) => runCommand(Redact, [from, '--output', to]),
    'recover --salvage': (from, to) => runCommand(Recover, [from, '--salvage', to]),
  }
  const OTHERS: Record<string, Writer> = {
    adopt: (from, to) => runCommand(Adopt, [from, '--into', to]),
    'serve --adopt': (from, to) =>
      runCommand(Serve, [join(from, '..'), '--adopt', to, '--', 'true']),
    'bench write': (_, to) => runCommand(BenchWrite, ['--size=1MiB', '--dir', to]),
  }
  const KINDS: Record<string, () => string> = {
    'the log directory of the source': () => at('data'),
    'a link to that directory': () => link('data'),
    'a directory with a link to the source': () => link('data/t-0', 't-0') && top,
    'a directory with hard links of the source': () => {
      fs.mkdirSync(at('t-0'))
      return link(SEGMENT, `t-0/${FIRST}`, fs.linkSync) && top
    },
    'a segment': () => at(SEGMENT),
  }

  it.each(table({ ...COPYING, ...OTHERS }, KINDS))(
    '$command refuses $kind',
    async ({ write, make }) => {
      const to = make()
      const before = dirState(at('data/t-0'))
      expect([1, 2]).toContain((await write(at('data/t-0'), to)).exitStatus)
      expect(dirState(at('data/t-0'))).toEqual(before)
    },
  )

  it.each(Object.entries(COPYING))(
    '%s keeps a source that a killed copy has left',
    async (_, write) => {
      file(`out/kafkats-unfinished/t-0/${FIRST}`, BYTES)
      await expectRefusal(() => write(at('out/kafkats-unfinished/t-0'), at('out')))
    },
  )

  it.each(['data', SEGMENT])('copy --topic refuses to append %s to itself', (from) =>
    expectRefusal(() => repartitioned(at(from), at('data'))),
  )

  it('copy --topic makes no partitions inside its source', () =>
    expectRefusal(() => repartitioned(at('data/t-0'), at('data/t-0'))))

  it('append refuses the segment that it would write', () =>
    expectRefusal(() => runCommand(Append, [at('data/t-0'), at(SEGMENT)])))

  it('copy --topic appends to another topic beside its source', async () => {
    for (const flags of [['--partitions=2'], []])
      await succeeds(Copy, at('data/t-0'), at('data'), '--topic=u', ...flags)
    expect(fs.readFileSync(at(SEGMENT))).toEqual(BYTES)
  })

  it.each([SEGMENT, 'data/t-0', 'data'])('a backup elsewhere is as private as %s', async (name) => {
    await succeeds(Append, at('data/t-0'), '--value=a', '--leader-epoch=9', '--timestamp=0')
    const before = fs.readFileSync(at(SEGMENT))
    fs.chmodSync(at(name), modeOf(at(name)) & 0o700)
    await succeeds(Truncate, at('data/t-0'), '--to-epoch=8', '--yes', '--backup-dir', at('kept'))
    const backup = at(`kept/t-0/${fs.readdirSync(at('kept/t-0')).join()}`)
    const piece =
      fs.readdirSync(backup).find((each) => each.startsWith(`${FIRST}.from-`)) ?? 'missing'
    expect(modeOf(name === SEGMENT ? join(backup, piece) : backup) & 0o077).toBe(0)
    await succeeds(Restore, backup)
    expect(fs.readFileSync(at(SEGMENT))).toEqual(before)
  })
})
