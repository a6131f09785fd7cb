import {
  cpSync,
  appendFileSync,
  chmodSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import Verify from '../../../src/commands/verify.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { flip, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { needLinux } from '../../support/linux.ts'

const FLIPPED = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')
const TORN = join(FIXTURES, 'damaged/torn-tail/before/ledger-0')
const SOUND = join(FIXTURES, 'broker-4.1.0/orders-none-0')

const relative = (text: string): string =>
  text
    // Quoted if it has a blank.
    .replaceAll(/'([^'\n]+)'/g, (quoted, path: string) =>
      path.startsWith(FIXTURES) ? path : quoted,
    )
    .replaceAll(`${FIXTURES}/`, '')
    .replace(/ in [\d.]+ \w+$/m, ' in a moment')

describe('notes', () => {
  const logDir = join(FIXTURES, 'broker-4.1.0')
  const printed = async (...argv: string[]): Promise<string> =>
    relative((await runCommand(Verify, argv, { columns: 80 })).output)
  // The time lies after any checkout, because a file from the future gets a note.
  beforeEach(() => void vi.setSystemTime('2200-01-01T00:00:00Z'))
  afterEach(() => void vi.useRealTimers())

  it('of an intact log directory are told if they may call for action, and otherwise left out', async () => {
    expect(await printed(logDir)).toMatchInlineSnapshot(`
      "Note: if a broker were started here, its retention would delete all records of
            appendtime-0, disorder-0, keyed-0, keyed-1, keyed-2, keyed-3,
            orders-gzip-0, orders-lz4-0 and 5 more after about 30 seconds: they are
            older than retention.ms, by the topic's configs or Kafka's default.
      --verbose shows the notes in full.

      17 partitions, 87 segments, 2,596 batches, 15,433 records, 1.5 MiB in a moment
      Intact
      A broker can start on this log directory.
      "
    `)
  })

  it('that need no action leave only the totals and the verdict', async () => {
    const dir = join(logDir, 'compacted-0')
    expect(await printed(dir)).toMatch(/^1 partition, .* in a moment\nIntact\n$/)
    expect(await printed(dir, '--verbose')).toMatch(/\nIntact \(\d+ notes?\)\n$/)
  })

  it('tell of a gap if no config says that the topic is compacted', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    for (const suffix of ['log', 'index', 'timeindex', 'snapshot'])
      rmSync(join(dir, `00000000000000000450.${suffix}`))
    expect(await printed(dir)).toMatch(/^Note: 0+900\.log: 450 offsets are missing/)
  })

  it.each(['info', 'error'])('name each unchecked directory at severity %s', async (least) => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    const names = ['one', 'two']
    for (const name of names)
      cpSync(join(logDir, 'keyed-1'), join(dir, name, 'keyed-1'), { recursive: true })
    const { output } = await runCommand(Verify, [dir, '--min-severity', least])
    expect(output).toMatch(/one and .*two look like logs, but are left out; "kafkats verify /)
    expect(output).not.toContain('not checked')
  })

  it('of one kind are told once, with their number', async () => {
    const logDir = copyFixture('releases/1.1.1')
    writeFileSync(join(logDir, 'cleaner-offset-checkpoint'), '0\n3\na 0 1\nb 0 1\nc 0 1\n')
    expect((await printed(logDir)).replaceAll(/\s+/g, ' ')).toContain('(and 3 more of this kind).')
  })

  it('are all listed with --verbose, with their hints', async () => {
    const text = await printed(logDir, '--verbose')
    expect(text.match(/^ {2}info /gm)).toHaveLength(19)
    expect(text.match(/would delete all records/g)).toHaveLength(1)
    expect(text).toContain('log.initial.task.delay.ms')
    expect(text).toContain('Intact (19 notes)')
    expect(text).not.toContain('--verbose')
  })

  it('are left out with --min-severity, which still tells what a broker would delete', async () => {
    const text = await printed(logDir, '--min-severity', 'warning')
    expect(text).not.toMatch(/info |Note:|--verbose/)
    expect(text).toMatch(/would delete all records of\sappendtime-0/)
  })
})

describe('a warning that only follows from other damage', () => {
  const codesOf = async (...argv: string[]): Promise<string[]> => {
    const { stdout, exitStatus } = await runCommand(Verify, argv)
    expect(exitStatus).toBe(3)
    return [...new Set(stdout.match(/(?<=[ "])[A-Z]\d+(?=-)/g))].sort()
  }

  it.each(['', '/orders-none-0/'])(
    'is listed only by --verbose and in JSON: ROOT%s',
    async (below) => {
      const logDir = copyFixture('broker-4.1.0')
      truncateSync(join(logDir, 'orders-none-0/00000000000000001800.log'), 9491)
      const argv = [logDir + below, '--min-severity=warning']
      expect(await codesOf(...argv)).toEqual(['L1', 'P3', 'P4'])
      expect((await runCommand(Verify, argv)).stdout).toMatch(
        /also shows 11 warnings[^]*\(2 errors, 12 warnings\)/,
      )
      for (const flag of ['--verbose', '--json'])
        expect(await codesOf(...argv, flag)).toEqual([
          'E2',
          'I5',
          'K1',
          'K9',
          'L1',
          'P3',
          'P4',
          'S2',
        ])
    },
  )

  it.each(['1', '2'])(
    'is left out after a damaged last batch, with %s threads',
    async (threads) => {
      const dir = copyFixture('broker-4.1.0/orders-none-0')
      const file = join(dir, '00000000000000001800.log')
      truncateSync(file, statSync(file).size - 6)
      appendFileSync(file, 'damage')
      expect(await codesOf(dir, '--threads', threads)).toEqual(['L4'])
      expect(await codesOf(dir, '--verbose')).toContain('S2')
    },
  )

  it('is listed if the damage lies elsewhere', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    truncateSync(join(dir, '00000000000000000450.log'), 9491)
    writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n2\n0 0\n4 2500\n')
    expect(await codesOf(dir)).toContain('E2')
  })
})

describe('--quiet', () => {
  it.each([
    ['an intact log', [SOUND], 0],
    ['a damaged log', [FLIPPED], 3],
    ['a warning that counts', [TORN, '--fail-on', 'warning'], 3],
  ])('prints nothing for %s', async (_, argv, exitStatus) => {
    expect(await runCommand(Verify, [...argv, '-q'])).toMatchObject({ output: '', exitStatus })
  })

  it('still says why nothing was checked', async () => {
    const run = await runCommand(Verify, [join(SOUND, 'absent'), '-q'])
    expect(run).toMatchObject({ stdout: '', exitStatus: 1 })
    expect(run.stderr).toMatch(/^Error: /)
  })

  it.each(['--json', '--verbose', '--format=ndjson'])('contradicts %s', async (flag) => {
    expect((await runCommand(Verify, [SOUND, '-q', flag])).exitStatus).toBe(2)
  })
})

describe('several partitions', () => {
  const argv = ['no-indexes', 'flip-mid-segment'].map((name) =>
    join(FIXTURES, 'damaged', name, 'before/ledger-0'),
  )

  it('have a verdict each, whatever is listed', async () => {
    const { stdout } = await runCommand(Verify, [...argv, '--min-severity', 'error'])
    expect(stdout).toMatch(/no-indexes\/before\/ledger-0: Needs recovery \(\d+ warnings\)\n/)
    expect(stdout).toMatch(/flip-mid-segment\/before\/ledger-0: Damaged \(2 errors\)\n/)
    expect(stdout).not.toContain('warning ')
    expect(stdout).not.toContain('all others')
  })
})

it('shows the worst file first, and only the first warning of a kind', async () => {
  const dir = copyFixture('damaged/flip-mid-segment/before/ledger-0')
  const index = join(dir, '00000000000000000000.index')
  writeFileSync(index, Buffer.alloc(8 * 200, 1))
  const { stdout } = await runCommand(Verify, [dir])
  expect(stdout.match(/^ {2}warning .*/gm)).toEqual([
    '  warning I5-position, 200 times, first at byte 0',
  ])
  expect(stdout.indexOf('L4-crc-mismatch')).toBeLessThan(stdout.indexOf(index))
})

it('checks quorum-state with the metadata partition, too', async () => {
  const dir = copyFixture('broker-4.1.0/__cluster_metadata-0')
  writeFileSync(join(dir, 'quorum-state'), '')
  const { stdout, exitStatus } = await runCommand(Verify, [dir])
  expect(stdout).toContain('fatal K16-quorum-state')
  expect(exitStatus).toBe(3)
})

it('does not advise to rebuild an index from a damaged log', () => {
  const hints = ['as-is', 'flip-mid-segment'].flatMap((name) => {
    const dir = copyFixture(`damaged/${name}/before/ledger-0`)
    // The first is before the damage, the last after it.
    for (const base of ['0', '318']) rmSync(join(dir, `${base.padStart(20, '0')}.index`))
    const found = verified([dir]).findings.filter(({ code }) => code === 'I1-index-missing')
    return found.map(({ hint }) => hint?.includes('--salvage'))
  })
  expect(hints).toEqual([false, false, true, true])
})

describe('verify', () => {
  it('prints findings by file, what it read, and a verdict', async () => {
    const { stdout, stderr, exitStatus } = await runCommand(Verify, [FLIPPED])
    expect(relative(stdout)).toMatchInlineSnapshot(`
      "damaged/flip-mid-segment/before/ledger-0/00000000000000000160.log
        error L4-crc-mismatch at byte 846, offset 175
          crc differs: stored 0x63abe430, computed 0xf157b25a, in a batch of 166 bytes; offsets 175 to 179 are lost
          Hint: "kafkats recover damaged/flip-mid-segment/before/ledger-0 --from REPLICA" repairs it from a replica or a backup; without one, copy all that can be read with "kafkats recover damaged/flip-mid-segment/before/ledger-0 --salvage DIR"

      damaged/flip-mid-segment/before/ledger-0
        error P2-recovery-removes at offset 175
          "kafkats recover", and a broker after a crash, would end the log at offset 175 and remove 148 offsets, among them 135 valid records
          Hint: "kafkats recover damaged/flip-mid-segment/before/ledger-0 --from REPLICA" repairs it from a replica or a backup; without one, copy all that can be read with "kafkats recover damaged/flip-mid-segment/before/ledger-0 --salvage DIR"

      1 partition, 3 segments, 78 batches, 300 records, 15.9 KiB in a moment
      Damaged (2 errors)
      "
    `)
    expect(stderr).toBe('')
    expect(exitStatus).toBe(3)
  })

  it('counts no partitions or segments for an index alone', async () => {
    const index = join(FIXTURES, 'broker-4.1.0/payments-0/00000000000000000000.index')
    const { stdout } = await runCommand(Verify, [index])
    expect(relative(stdout)).toBe('16 B checked in a moment\nIntact\n')
  })

  it('reports that a log is intact', async () => {
    const { stdout, exitStatus } = await runCommand(Verify, [SOUND, '--deep'])
    expect(relative(stdout)).toMatch(/ in a moment\nIntact\n$/)
    expect(exitStatus).toBe(0)
  })

  it('says of a log directory whether a broker starts on it', async () => {
    const { stdout, exitStatus } = await runCommand(Verify, [join(FIXTURES, 'broker-4.1.0')])
    expect(stdout).toMatch(/\nIntact\nA broker can start on this log directory\.\n$/)
    expect(exitStatus).toBe(0)
    // A directory of copied partitions has no meta.properties, without which none starts.
    const copies = await runCommand(Verify, [join(FIXTURES, 'cleaner-mid')])
    expect(copies.stdout).not.toContain('starts')
  })

  it('prints one document over all paths with --json', async () => {
    const { stdout, exitStatus } = await runCommand(Verify, [SOUND, TORN, '--json'])
    const result = JSON.parse(stdout) as { findings: { code: string; file: string }[] }
    expect(Object.keys(result)).toEqual([
      'ok',
      'partitions',
      'segments',
      'bytes',
      'batches',
      'records',
      'seconds',
      'findings',
    ])
    expect(result).toMatchObject({ ok: true, partitions: 2, records: 2300 })
    expect(result.findings).toContainEqual({
      code: 'L1-torn-tail',
      severity: 'warning',
      file: join(TORN, '00000000000000000318.log'),
      position: 0,
      offset: 318,
      message: '454 bytes (0 to 453) at the end are an incomplete batch',
      hint: `"kafkats recover ${shellQuoted(TORN)}" truncates the log there, as a broker does after a crash`,
    })
    expect(exitStatus).toBe(0)
  })

  it('prints a finding a line with --format ndjson', async () => {
    const { stdout, exitStatus } = await runCommand(Verify, [FLIPPED, '--format', 'ndjson'])
    const codes = stdout
      .trim()
      .split('\n')
      .map((line) => (JSON.parse(line) as { code: string }).code)
    expect(codes).toContain('L4-crc-mismatch')
    expect(exitStatus).toBe(3)
  })

  it.each([
    [[], 0],
    [['--fail-on', 'error'], 0],
    [['--fail-on', 'warning'], 3],
  ])('with %j a warning leads to status %i', async (flags, status) => {
    expect((await runCommand(Verify, [TORN, ...flags])).exitStatus).toBe(status)
    expect((await runCommand(Verify, [SOUND, ...flags])).exitStatus).toBe(0)
  })

  it('refuses what is nothing of a log, and wrong usage', async () => {
    const nothing = await runCommand(Verify, [join(FIXTURES, 'nothing')])
    expect(nothing.stderr).toMatch(/no such file or directory/)
    expect(nothing.exitStatus).toBe(1)
    expect((await runCommand(Verify, [])).exitStatus).toBe(2)
    expect((await runCommand(Verify, [SOUND, '--json', '--format', 'ndjson'])).exitStatus).toBe(2)
  })

  it('changes nothing, and needs no leave to write', async () => {
    needLinux()
    const dir = copyFixture('crash/ledger-0')
    appendFileSync(join(dir, '00000000000000000318.log'), 'torn')
    const state = (): unknown =>
      readdirSync(dir).map((name) => {
        const { size, mtimeMs, ctimeMs } = statSync(join(dir, name))
        return [name, size, mtimeMs, ctimeMs]
      })
    for (const name of readdirSync(dir)) chmodSync(join(dir, name), 0o444)
    chmodSync(dir, 0o555)
    const before = state()
    await runCommand(Verify, [dir, '--deep'])
    expect(state()).toEqual(before)
    chmodSync(dir, 0o755)
  })
})

describe('the directory of a deleted partition', () => {
  /** Kafka leaves it like this if it starts before it has removed the directory. */
  function logDirWithDeleted(): { logDir: string; dir: string } {
    const logDir = copyFixture('broker-4.1.0')
    const dir = join(logDir, `old-0.${'0'.repeat(32)}-delete`)
    cpSync(SOUND, dir, { recursive: true })
    for (const name of readdirSync(dir))
      if (/\.(snapshot|metadata)$/.test(name)) rmSync(join(dir, name))
    writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n0\n')
    return { logDir, dir }
  }

  it('needs no repair of the files beside its log', async () => {
    const { logDir, dir } = logDirWithDeleted()
    for (const argv of [[logDir], [dir]]) {
      const { exitStatus, stdout } = await runCommand(Verify, [...argv, '--fail-on=warning'])
      expect([exitStatus, stdout]).toEqual([0, expect.stringMatching(/^Intact$/m)])
    }
  })

  it('is to be moved away if it stops a broker, or if a batch is damaged', async () => {
    const { logDir, dir } = logDirWithDeleted()
    flip(nth(storedBatches(dir), 1))
    writeFileSync(join(dir, 'partition.metadata'), 'damaged')
    const { exitStatus, stdout } = await runCommand(Verify, [logDir])
    expect(exitStatus).toBe(3)
    for (const text of ['L4-crc-mismatch', 'P1-not-loaded', 'move its directory out'])
      expect(stdout).toContain(text)
    expect(stdout).not.toMatch(/kafkats (recover|reindex)/)
  })
})
