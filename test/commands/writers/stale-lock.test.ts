import { closeSync, openSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { tryPosixLock } from '../../../src/storage/locks/posix-lock.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { needLinux } from '../../support/linux.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const classes = await commandClasses()
const FLAG = '--broker-is-stopped'
const REPAIRS = {
  recover: ['@', '@/orders-lz4-0'],
  reindex: ['@/keyed-0', '@ --topic keyed'],
  truncate: ['@/orders-none-0 --to-offset 5 --yes'],
  retain: ['@/orders-none-0', '@ --topic orders-none'].map(
    (path) => `${path} --config retention.bytes=100000 --yes`,
  ),
  compact: ['@/keyed-0 --config cleanup.policy=compact --yes'],
  erase: ['@/orders-none-0 --offset 3 --yes'],
}
const LINES = Object.entries(REPAIRS).flatMap(([id, lines]) => lines.map((it) => `${id} ${it}`))

/** A log directory as a killed broker leaves it, with an incomplete batch and a missing index. */
function crashed(): string {
  needLinux()
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  writeFileSync(join(logDir, '.lock'), '')
  rmSync(join(logDir, 'recovery-point-offset-checkpoint'))
  rmSync(join(logDir, 'replication-offset-checkpoint'))
  truncateSync(join(logDir, 'orders-lz4-0/00000000000000001875.log'), 12_948)
  rmSync(join(logDir, 'payments-0/00000000000000000000.index'))
  return logDir
}

function run(line: string, logDir: string, stdin = '') {
  const [id, ...argv] = shellWords(line).map((word) => word.replace(/^@/, () => logDir))
  return runCommand(classes.get(id), argv, { stdin })
}

test('every command with both flags is listed here', () => {
  const ids = [...classes].flatMap(([id, { flags = {} }]) =>
    'dry-run' in flags && 'broker-is-stopped' in flags ? id : [],
  )
  // These are not planned as repairs are, and take over the lock as append does.
  const others = ['copy', 'groups', 'import', 'restore']
  expect(ids.sort()).toEqual([...Object.keys(REPAIRS), ...others].sort())
})

test.each(LINES)('after a crash, %s needs the flag, and its dry run says so', async (line) => {
  const logDir = crashed()
  const before = dirState(logDir)
  const dry = await run(`${line} --dry-run`, logDir)
  const flagged = await run(`${line} --dry-run ${FLAG}`, logDir)
  expect([0, 3]).toContain(dry.exitStatus)
  expect([dry.exitStatus, dry.stdout]).toEqual([flagged.exitStatus, flagged.stdout])
  expect(dry.stderr.split(`this needs ${FLAG}`)).toHaveLength(2)
  expect(flagged.stderr).not.toContain(`this needs ${FLAG}`)
  const refused = await run(line, logDir)
  expect([refused.exitStatus, refused.stderr]).toEqual([1, expect.stringContaining(FLAG)])
  expect(dirState(logDir)).toEqual(before)
})

test.each(LINES)('beside a broker, %s is refused, and its dry run says so', async (line) => {
  const logDir = crashed()
  const fd = openSync(join(logDir, '.lock'), 'r+')
  onTestFinished(() => closeSync(fd))
  expect(tryPosixLock(fd)).toBe('acquired')
  const dry = await run(`${line} --dry-run`, logDir)
  expect([0, 3]).toContain(dry.exitStatus)
  expect(dry.stderr.split('must be stopped for the real run')).toHaveLength(2)
  const { exitStatus, stderr } = await run(line, logDir)
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('a broker is running')])
  expect((await run('verify @', logDir)).output).not.toContain(FLAG)
})

test('after a crash, info and recover say the same of the broker', async () => {
  const logDir = crashed()
  const [info, refused] = [await run('info @', logDir), await run('recover @', logDir)]
  for (const { output } of [info, refused]) {
    expect(output).toContain('was not shut down cleanly')
    expect(output).not.toContain('may be running')
  }
  expect((await run('info @ --json', logDir)).stdout).toContain('"isRunning": false')
  expect([refused.exitStatus, refused.stderr]).toEqual([1, expect.stringContaining(FLAG)])
})

test.each(['@/keyed-0', '@ --topic keyed'])(
  'after a crash, import %s and its dry run both work without the flag',
  async (target) => {
    const logDir = crashed()
    for (const flag of ['--dry-run', '']) {
      const { exitStatus, output } = await run(
        `import ${target} --format csv ${flag}`,
        logDir,
        'a\n1',
      )
      expect([exitStatus, output]).toEqual([0, expect.not.stringContaining(FLAG)])
    }
  },
)

test('after a crash, a replay and its dry run both work without the flag', async () => {
  const logDir = crashed()
  for (const flag of ['--dry-run', '']) {
    const line = `copy @ @ --from-topic keyed --topic keyed --max-messages 1 ${flag}`
    const { exitStatus, output } = await run(line, logDir)
    expect([exitStatus, output]).toEqual([0, expect.not.stringContaining(FLAG)])
  }
})

test('after a crash, the repairs that verify proposes work as they are printed', async () => {
  const hintsOf = async (logDir: string) =>
    [...(await run('verify @', logDir)).output.matchAll(/"kafkats ([^"]+)"/g)].map(([, line]) =>
      line.replace(logDir, '@'),
    )
  const hints = await hintsOf(crashed())
  expect(new Set(hints.map((line) => line.split(' ')[0]))).toEqual(new Set(['recover', 'reindex']))
  for (const hint of hints) {
    const line = hint
      .replace('REPLICA', () => `'${join(FIXTURES, 'broker-4.1.0')}'`)
      .replace('DIR', () => `'${join(temporaryDir(), 'salvaged')}'`)
    expect((await run(line, crashed())).exitStatus, line).toBe(0)
    expect(line.includes(FLAG)).toBe(!line.includes('--salvage'))
  }
})

test.each([
  'diff @ --topic quiet',
  'read @ --topic quiet --count',
  'read @/node-1/orders-1 --count',
  'retain @/node-1/late-0 --config retention.bytes=10 --dry-run',
])('after a crash, the repair that %s proposes works as it is printed', async (line) => {
  needLinux()
  const top = threeNodes()
  const logDir = join(top, 'node-1')
  rmSync(join(logDir, '.kafka_cleanshutdown'), { force: true })
  writeFileSync(join(logDir, '.lock'), '')
  writeFileSync(join(logDir, 'orders-1/partition.metadata'), 'garbage')
  const segment = join(logDir, 'quiet-0/00000000000000000000.log')
  writeFileSync(segment, readFileSync(segment).fill('X', 300, 304))
  const { output } = await run(line, top)
  const hint = /"kafkats ((?:recover|reindex|retain) [^"]+)"/.exec(output)?.[1] ?? output
  expect(await run(hint, top)).toMatchObject({ exitStatus: 0 })
})
