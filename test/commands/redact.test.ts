import { cpSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import Read from '../../src/commands/read.ts'
import Redact from '../../src/commands/redact.ts'
import Verify from '../../src/commands/verify.ts'
import { DAMAGES, partitionFixture } from '../support/fixtures.ts'
import { runCommand } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

const fixture = (name: string): string => partitionFixture(`broker-4.1.0/${name}`).folder
const LEGACY = [0, 1].flatMap((magic) =>
  ['none', 'gzip', 'snappy', 'lz4'].map((codec) => `legacy/v${magic}-${codec}-0`),
)

/** A copy outside of its log directory, so that both are judged alike. */
function alone(dir: string): string {
  const copy = join(temporaryDir(), basename(dir))
  cpSync(dir, copy, { recursive: true })
  return copy
}

async function redacted(dir: string): Promise<string> {
  const output = temporaryDir()
  const run = await runCommand(Redact, [dir, '-o', output, '--secret', 'sixteen-letters!'])
  expect(run.exitStatus).toBe(0)
  expect(run.stderr).toMatch(
    dir.includes('missing-middle-log') ? /^Note: offsets 160 to 317 are lost/ : /^$/,
  )
  return join(output, basename(dir))
}

async function findings(dir: string): Promise<unknown> {
  const { stdout } = await runCommand(Verify, [dir, '--deep', '--json'])
  const { findings: found } = JSON.parse(stdout) as {
    findings: { code: string; file: string; offset?: number }[]
  }
  return found.map(({ code, file, offset }) => [code, basename(file), offset])
}

const SOME = [
  'flip-mid-segment',
  'torn-tail',
  'zero-tail',
  'txnindex-garbage',
  'missing-middle-log',
]
const DAMAGED = DAMAGES.filter(({ name }) => SOME.includes(name))

test.each(DAMAGED)('verify finds the same in a copy of $name', async ({ before }) => {
  const copy = await redacted(before)
  expect(await findings(copy)).toEqual(await findings(before))
})

test.each([
  ...['keyed-0', 'orders-zstd-0', 'orders-none-0'].map((name) => `broker-4.1.0/${name}`),
  ...LEGACY,
])('%s: everything but contents stays', async (name) => {
  const source = alone(partitionFixture(name).folder)
  const copy = await redacted(source)
  expect(await findings(copy)).toEqual(await findings(source))
  if (name.includes('none')) {
    const sizes = (dir: string): number[] =>
      readdirSync(dir).map((each) => statSync(join(dir, each)).size)
    expect(sizes(copy)).toEqual(sizes(source))
  }
  const template = '%o %T %K %S\\n'
  const shape = async (dir: string): Promise<string> =>
    (await runCommand(Read, [dir, '--template', template])).stdout
  expect(await shape(copy)).toBe(await shape(source))
  const keys = async (dir: string): Promise<string[]> =>
    (await runCommand(Read, [dir, '--template', '%k\\n'])).stdout.trim().split('\n')
  const [before, after] = [await keys(source), await keys(copy)]
  expect(after.some((key) => key !== '' && before.includes(key))).toBe(false)
  expect(new Set(after).size).toBe(new Set(before).size)
})

test('no text of the source is in the copy, damaged or not, nor in what compaction has left', async () => {
  const texts = /customer|qqqqqq|value \d/
  for (const source of [fixture('orders-none-0'), ...DAMAGES.map(({ before }) => before)]) {
    const copy = await redacted(source)
    expect(readdirSync(copy)).toEqual(readdirSync(source))
    for (const name of readdirSync(copy)) {
      expect(readFileSync(join(copy, name), 'latin1'), name).not.toMatch(texts)
    }
  }
})

test.each(['s', 'fifteen-letters', '🔑'.repeat(8)])(
  'refuses the short secret %s',
  async (secret) => {
    const output = temporaryDir()
    const run = await runCommand(Redact, [fixture('keyed-0'), '-o', output, '--secret', secret])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain('fewer than 16 characters')
    expect(readdirSync(output)).toEqual([])
  },
)
