import type { Command } from '@oclif/core'
import { Ajv } from 'ajv'
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import Truncate from '../../../src/commands/truncate.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { part } from '../../support/part.ts'
import { runCommand, type CommandRun } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** The schemas of `schemas/` against what commands print. If a result has changed, `npm run generate` writes them again. */

const SCHEMAS = fileURLToPath(new URL('../../../schemas', import.meta.url))
const ROOT = join(FIXTURES, 'broker-4.1.0')
const LEDGER = join(FIXTURES, 'crash/ledger-0')
const ORDERS = join(ROOT, 'orders-lz4-0')
const DAMAGED = join(FIXTURES, 'damaged/flip-mid-segment/before/ledger-0')
const SEGMENT = '00000000000000000000.log'

const lines = join(temporaryDir(), 'lines')
writeFileSync(lines, 'a\nb\n')
const fresh = (name: string): string => join(temporaryDir(), name)
const bench = ['--size', '64KiB', '--rounds', '1']

/** Takes what `stream` sends. */
const reader = createServer((socket) => socket.resume())
const address = fresh('socket')
beforeAll(() => new Promise<void>((resolve) => void reader.listen(address, resolve)))
afterAll(() => void reader.close())

/** What follows a command's path, or its whole command line. */
const ARGV: Readonly<Record<string, (path: string) => readonly string[]>> = {
  adopt: (path) => [path, '--into', fresh('root')],
  append: (path) => [path, lines],
  assign: () => ['--members', 'a,b', '--topic', 'orders:3', '--then', '+c'],
  bench: (path) => ['--compare', path, path],
  'bench-open': () => bench,
  'bench-read': () => bench,
  'bench-stream': () => bench,
  'bench-verify': () => bench,
  'bench-write': () => bench,
  compact: (path) => [path, '--config', 'cleanup.policy=compact', '--dry-run'],
  copy: (path) => [path, fresh('copy-0')],
  diff: (path) => [path, LEDGER],
  epochs: (path) => [path],
  erase: (path) => [path, '--offset', '300', '--dry-run'],
  export: (path) => [path, '--output', fresh('out.csv')],
  groups: (path) => [path],
  import: (path) => [path, lines, '--format', 'tsv', '--value-column', 'a'],
  info: (path) => [path],
  metadata: (path) => [path],
  mirror: (path) => [path, '--keep=0', '--bootstrap-server', '127.0.0.1:1'],
  offsets: (path) => [path, '--timestamp', 'max'],
  'partition-of': (path) => [path, '--partitions', '3'],
  producers: (path) => [path],
  recover: (path) => [path, '--dry-run'],
  redact: (path) => [path, '--output', fresh('redacted')],
  reindex: (path) => [path, '--dry-run'],
  report: (path) => [path, '--html', fresh('report.html')],
  restore: (path) => [path, '--dry-run'],
  retain: (path) => [path, '--config', 'retention.bytes=1', '--dry-run'],
  segments: (path) => [path],
  stats: (path) => [path],
  stream: (path) => [path, '--to', `unix:${address}`],
  topics: (path) => [path],
  transactions: (path) => [path],
  truncate: (path) => [path, '--to-offset', '300', '--dry-run'],
  verify: (path) => [path],
}

/** Command lines whose results have more in them. */
const MORE: Readonly<Record<string, readonly (readonly string[])[]>> = {
  'bench-write': [[ORDERS, ...bench]],
  diff: [[ORDERS, ORDERS]],
  epochs: [[ORDERS, LEDGER]],
  metadata: [[join(FIXTURES, 'quorum/changes'), '--internal']],
  producers: [[ORDERS, LEDGER]],
  retain: [[ROOT, '--topic', 'keyed', '--config', 'retention.bytes=0', '--dry-run']],
  stats: [[ROOT, '--by', 'topic']],
  topics: [
    [ROOT, '--fast', '--internal'],
    [ROOT, '--by', 'broker'],
  ],
  transactions: [[LEDGER, join(ROOT, '__transaction_state-0')]],
  verify: [[DAMAGED]],
}

const ajv = new Ajv({ allErrors: true })
const validators = new Map(
  readdirSync(SCHEMAS).map((name) => {
    const schema = JSON.parse(readFileSync(join(SCHEMAS, name), 'utf8')) as object
    return [name.replace('.json', ''), ajv.compile(schema)]
  }),
)

async function run(id: string, argv: readonly string[]): Promise<CommandRun> {
  const module = (
    id.startsWith('bench')
      ? await import(`../../../src/commands/bench/${id.slice(6) || 'index'}.ts`)
      : await import(`../../../src/commands/${id}.ts`)
  ) as { readonly default: abstract new (...args: never[]) => Command }
  return runCommand(module.default, [...argv, '--json'])
}

/** Runs a command and validates what it prints. Returns whether that is a result, and not an error. */
async function isResult(id: string, argv: readonly string[]): Promise<boolean> {
  const { stdout, exitStatus } = await run(id, argv)
  const result = JSON.parse(stdout) as object
  const hasFailed = 'error' in result
  // An append that is refused reports what it did before, too.
  const isError = hasFailed && !('result' in result)
  // A log directory gives retain the result of --topic.
  const words = id === 'retain' && Array.isArray(result) ? ['--topic'] : argv
  const mode = words.map((word) => id + word).find((name) => validators.has(name))
  const validate = validators.get(isError ? 'error' : (mode ?? id))
  validate?.(result)
  const advice = 'If the type of the result has changed, run "npm run generate".'
  expect(validate?.errors, `${argv.join(' ')}\n${stdout.slice(0, 1000)}\n${advice}`).toBeNull()
  if (hasFailed) expect(exitStatus).not.toBe(0)
  return !hasFailed
}

const COMMANDS = [...validators.keys()].filter((id) => id !== 'error' && !id.includes('--'))

describe.each(part(COMMANDS, 3))('%s --json', (id) => {
  const argv = ARGV[id] ?? ((path) => [path])
  const needsPath = argv('x').includes('x') && id !== 'partition-of'

  it('is as its schema says for a log directory, a partition and a file', async () => {
    const logDir = fresh('root')
    cpSync(ROOT, logDir, { recursive: true, filter: (path) => !/orders|trimmed/.test(path) })
    const partition = fresh('ledger-0')
    cpSync(LEDGER, partition, { recursive: true })
    const file = join(logDir, 'payments-0', SEGMENT)
    const paths = [logDir, partition, file]
    if (id === 'bench') {
      paths.push(fresh('result.json'))
      writeFileSync(paths[3] ?? '', (await run('bench-write', bench)).stdout)
    }
    if (id === 'restore') {
      await runCommand(Truncate, [partition, '--to-offset', '300'])
      const backup = readdirSync(partition).find((name) => name.startsWith('kafkats-cut'))
      paths.push(join(partition, backup ?? ''))
    }
    const found = []
    for (const path of needsPath ? paths : [logDir]) found.push(await isResult(id, argv(path)))
    // A cluster is in the tests of the mirror.
    expect(found.includes(true)).toBe(id !== 'mirror')
    for (const line of MORE[id] ?? []) expect(await isResult(id, line)).toBe(true)
  })

  it('is an error for a path that does not exist', async () => {
    const path = join(temporaryDir(), 'none/x')
    // These create a log of any name, unless a file is in the way.
    if (id === 'append' || id === 'import') writeFileSync(dirname(path), '')
    const line = needsPath ? argv(path) : ['--unknown']
    expect(await isResult(id, line)).toBe(false)
  })
})

it('every schema is valid, and closed', () => {
  for (const name of readdirSync(SCHEMAS)) {
    const text = readFileSync(join(SCHEMAS, name), 'utf8')
    expect(ajv.validateSchema(JSON.parse(text) as object), name).toBe(true)
    expect(text, name).toContain('"additionalProperties": false')
  }
})
