import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import Report from '../../src/commands/report.ts'
import { partitionPicture } from '../../src/operations/report/partition-picture.ts'
import { resolvePath, type PartitionPath } from '../../src/sources/locate/resolve-path.ts'
import { diskFileSystem } from '../../src/storage/index.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { dirBytes } from '../support/dirs/repaired.ts'
import { runCommand, type CommandRun } from '../support/run-command.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const PAYMENTS = join(ROOT, 'payments-0')
const NOW = ['--now', '2026-11-21T03:00:00Z']

async function pageOf(
  path: string,
  ...flags: readonly string[]
): Promise<{ readonly page: string; readonly run: CommandRun }> {
  const file = join(temporaryDir(), 'report.html')
  const run = await runCommand(Report, [path, '--html', file, ...NOW, ...flags])
  return { run, page: existsSync(file) ? readFileSync(file, 'utf8') : '' }
}

const VOID = ['meta', 'br', 'line', '!doctype']

/** Elements that are not closed in order; a name that was not escaped would open one. */
function unclosed(page: string): string[] {
  const open: string[] = []
  const tags = page
    .replace(/<style>[^]*?<\/style>/, '')
    .matchAll(/<(\/?)([a-z!][a-z0-9]*)([^<>]*)>/g)
  for (const [, slash, name = '', rest = ''] of tags) {
    if (VOID.includes(name) || rest.endsWith('/')) continue
    if (slash === '') open.push(name)
    else if (open.pop() !== name) return [`</${name}>`]
  }
  return open
}

it('says why the topics have more records than are valid', async () => {
  const { page } = await pageOf(join(FIXTURES, 'damaged/flip-mid-segment/before'))
  expect(page).toContain('<dt>valid records</dt><dd>300</dd>')
  expect(page).toContain('The topics have 305 records by the batch headers')
  const intact = await pageOf(join(FIXTURES, 'damaged/as-is/before'))
  expect(intact.page).toContain('<dt>valid records</dt><dd>305</dd>')
  expect(intact.page).not.toContain('The topics have')
})

describe('the page of a log directory', () => {
  let page: string
  let run: CommandRun
  beforeAll(async () => ({ page, run } = await pageOf(ROOT)))

  it('is well-formed and needs nothing else', () => {
    expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
    expect(unclosed(page)).toEqual([])
    expect(page).toContain(`default-src &#39;none&#39;`)
    expect(page).not.toMatch(/<(script|link|img|iframe|object|embed|base|form)\b/)
    expect(page).not.toMatch(/\bsrc=|url\(|@import|https?:\/\/| on\w+=/)
    expect(
      [...page.matchAll(/href="([^"]*)"/g)].filter(([, to]) => to?.startsWith('#') !== true),
    ).toEqual([])
  })

  it('shows topics, groups with their lag, and partitions; every picture has a text', () => {
    for (const id of ['findings', 'topics', 'groups', 'partitions']) {
      expect(page).toContain(`<section id="${id}">`)
    }
    expect(page).toMatch(/txgroup.*2,637/)
    expect(page).toContain('<summary>payments-0 ')
    const pictures = page.match(/<svg [^>]*>/g) ?? []
    const isNamed = (svg: string): boolean => /role="img".* aria-label="[^"]+"/.test(svg)
    const isHidden = (svg: string): boolean => /aria-hidden="true"|preserveAspectRatio/.test(svg)
    expect(pictures.filter((svg) => !isNamed(svg) && !isHidden(svg))).toEqual([])
    expect(pictures.filter(isNamed).length).toBeGreaterThan(30)
  })

  it('has keys and values only with --samples', async () => {
    expect(page).not.toContain('customer-')
    const withSamples = await pageOf(PAYMENTS, '--samples', '2')
    expect(withSamples.page).toContain('<code>customer-')
    expect(withSamples.page).toContain('&quot;')
  })
})

it('transactions and leader epochs are on the page of a partition', async () => {
  const { page, run } = await pageOf(PAYMENTS)
  expect(run.stdout).toMatch(/report\.html: [\d.]+ KiB\nIntact\n$/)
  expect(page).toContain('172 committed')
  expect(page).toContain('69 aborted')
  expect(page).toContain('Leader epoch 4: offsets ')
})

it('a damaged log has a page, and status 3', async () => {
  const { page, run } = await pageOf(join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0'))
  expect(run.exitStatus).toBe(3)
  expect(page).toContain('L4-crc-mismatch')
  expect(page).toContain('consumers with read_committed stop here')
})

it('names of directories are text', async () => {
  const logDir = join(temporaryDir(), `<b title='x'>&"\u202e`)
  mkdirSync(logDir)
  cpSync(join(ROOT, 'keyed-0'), join(logDir, '<i onload=x>-0'), { recursive: true })
  const { page } = await pageOf(logDir)
  expect(unclosed(page)).toEqual([])
  expect(page).not.toMatch(/<i onload|<b title|\u202e/)
  expect(page).toContain('&lt;i onload=x&gt;-0')
})

describe('the file', () => {
  it('is not overwritten without --force, and the directory is only read', async () => {
    const dir = temporaryDir()
    const file = join(dir, 'page.html')
    writeFileSync(file, 'mine')
    const before = dirBytes(PAYMENTS)
    const refused = await runCommand(Report, [PAYMENTS, '--html', file])
    expect(refused).toMatchObject({ exitStatus: 2, stdout: '' })
    expect(refused.stderr).toContain('--force overwrites it')
    expect(readFileSync(file, 'utf8')).toBe('mine')
    expect((await runCommand(Report, [PAYMENTS, '--html', file, '--force'])).exitStatus).toBe(0)
    expect(readFileSync(file, 'utf8')).toMatch(/^<!doctype html>[^]*<\/html>\n$/)
    expect(readdirSync(dir)).toEqual(['page.html'])
    expect(dirBytes(PAYMENTS)).toEqual(before)
  })

  it('is not there if the path is not a directory of logs', async () => {
    const dir = temporaryDir()
    const run = await runCommand(Report, [join(dir, 'none'), '--html', join(dir, 'page.html')])
    expect(run.exitStatus).toBe(1)
    expect(readdirSync(dir)).toEqual([])
  })
})

it('many segments are drawn in groups', () => {
  const { segments, records, bytes } = run(
    partitionPicture(diskFileSystem, resolvePath(PAYMENTS, diskFileSystem) as PartitionPath, {
      maxBlocks: 10,
    }),
  )
  expect(segments).toHaveLength(9)
  expect(segments.every((group) => group.segments === 4)).toBe(true)
  expect(segments[0]).toMatchObject({ baseOffset: 0n, endOffset: segments[1]?.baseOffset })
  expect(segments.reduce((sum, group) => sum + group.records, 0)).toBe(records)
  expect(segments.reduce((sum, group) => sum + group.bytes, 0)).toBe(bytes)
})

function run<T>(walk: Generator<number, T, void>): T {
  for (;;) {
    const step = walk.next()
    if (step.done === true) return step.value
  }
}

it.each([
  ['flip-mid-segment/before/ledger-0', /^<p><b>0+160\.log<\/b>: crc differs.*175 to 179 are lost/],
  ['flip-mid-segment/before', /^<p><b>ledger-0\/0+160\.log<\/b>: crc differs/],
  ['no-indexes/before/ledger-0', /^(<p><b>\d+\.\w*index<\/b>.*\n){3}.*… and \d+ more/],
])('the headline of %s names the damage right under the verdict', async (path, damage) => {
  const { page } = await pageOf(join(FIXTURES, 'damaged', path))
  expect(/class="verdict.*\n([^]*)<nav/.exec(page)?.[1]).toMatch(damage)
})
