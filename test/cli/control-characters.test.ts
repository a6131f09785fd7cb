import type { Command } from '@oclif/core'
import { execFileSync } from 'node:child_process'
import { appendFileSync, cpSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { Output } from '../../src/cli/output.ts'
import { forTerminal, paint } from '../../src/render/color.ts'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { callJson } from '../support/protocol/json-requests.ts'
import { runCommand } from '../support/run-command.ts'
import { connected, served } from '../support/server/served.ts'
import { needLinux } from '../support/linux.ts'

/** It sets the title, clears the screen, colours, turns the writing direction, and begins lines of its own. */
const NAME = 'a\u001b]0;X\u0007\u001b[2J\u001b[31m\u009b\u007f\u202e\t\rb\nforged'
const RAW = /(?!\n)[\p{Cc}\p{Cf}]/u
const NOW = ['--now', '2026-01-01']

async function run(id: string, argv: readonly string[], stdin = '') {
  const path = `../../src/commands/${id}.ts`
  const command = ((await import(/* @vite-ignore */ path)) as { default: typeof Command }).default
  return runCommand(command, argv, { stdin })
}

/** A log directory below a directory of that name, which also names a group, a member, a client, a transaction, a header and a file. */
async function logDirectory(home: string): Promise<string> {
  const dir = join(home, 'data')
  const broker = await served({
    dir,
    topics: { orders: {} },
    brokerConfig: {
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    },
  })
  const client = await connected(broker)
  for (const keyType of [0, 1]) await callJson(client, 'FindCoordinator', 3, { keyType, key: NAME })
  await callJson(client, 'InitProducerId', 5, {
    transactionalId: NAME,
    transactionTimeoutMs: 60_000,
  })
  const member = { groupId: NAME, groupInstanceId: NAME, protocolType: NAME }
  const { memberId, generationId } = await callJson(client, 'JoinGroup', 9, {
    ...member,
    sessionTimeoutMs: 30_000,
    rebalanceTimeoutMs: 30_000,
    protocols: [{ name: NAME, metadata: '' }],
  })
  const joined = { ...member, memberId: memberId ?? '', generationId: generationId ?? 0 }
  await callJson(client, 'SyncGroup', 5, { ...joined, protocolName: NAME, assignments: [] })
  await broker.close()
  const record = JSON.stringify({ key: NAME, value: NAME, headers: [[NAME, NAME]] })
  await run('append', [join(dir, 'orders-0'), '--input', 'ndjson'], record)
  writeFileSync(join(dir, 'orders-0', NAME), '')
  writeFileSync(join(dir, NAME), '')
  return dir
}

test('no command prints the control characters of a name', async () => {
  const home = join(temporaryDir(), NAME)
  mkdirSync(home)
  const logDir = await logDirectory(home)
  const orders = join(logDir, 'orders-0')
  const odd = join(home, `${NAME}-0`)
  cpSync(orders, odd, { recursive: true })
  const damaged = join(home, 'damaged-0')
  cpSync(orders, damaged, { recursive: true })
  appendFileSync(join(damaged, '00000000000000000000.log'), 'x'.repeat(100))
  const table = join(home, 'table.csv')
  writeFileSync(table, `value,"${NAME.replace('\r', '')}"\n1,2\n`)

  const inspecting = [
    'dump',
    'dump-index',
    'epochs',
    'groups',
    'info',
    'metadata',
    'offsets',
    'producers',
    'read',
    'segments',
    'stats',
    'topics',
    'transactions',
    'verify',
  ]
  const paths = [logDir, orders, odd, damaged, join(home, 'missing')]
  const lines: (readonly [string, ...string[]])[] = [
    ...inspecting.flatMap((id) => paths.map((path) => [id, path] as const)),
    ...['groups', 'info', 'transactions', 'verify'].map((id) => [id, logDir, '--json'] as const),
    ['topics', logDir, '--by', 'broker'],
    ['verify', logDir, '--format', 'ndjson'],
    ['groups', logDir, '--group', NAME],
    ['groups', logDir, '--group', 'other'],
    ['read', odd, orders],
    ['read', odd, orders, '--merge', 'time'],
    ['read', logDir, '--topic', NAME],
    ['read', logDir, '--where', NAME],
    ['read', logDir, `--${NAME.replace('\n', '')}`],
    [
      'dump',
      join(logDir, '__consumer_offsets-0'),
      join(logDir, '__transaction_state-0'),
      orders,
      '--print-data-log',
    ],
    ['diff', orders, damaged],
    ['assign', '--members', NAME, '--topic', 'orders:2'],
    ['partition-of', NAME, '--partitions', '2'],
    ['import', join(home, 'imported-0'), table],
    ['import', join(home, 'imported-0'), table, '--key-column', 'other'],
    ['append', join(home, 'appended-0'), table],
    ['export', odd, '--output', join(home, 'out.csv')],
    ['report', logDir, '--html', join(home, 'report.html')],
    ['redact', orders, '--output', join(home, 'redacted')],
    ['copy', orders, join(home, 'copied-0')],
    ['adopt', odd, '--into', join(home, 'adopted')],
    ['stream', odd, '--to', `unix:${join(home, 'none')}`],
    ['mirror', home, '--bootstrap-server', NAME],
    ['serve', table],
    ['restore', home],
    ['erase', odd, '--key', NAME, '--dry-run'],
    ['erase', odd, '--key', 'other'],
    ['compact', odd, ...NOW],
    ['retain', odd, ...NOW],
    ['reindex', odd],
    ['recover', damaged],
    ['truncate', odd, '--to-offset', '0'],
  ]
  const printed = new Map<string, string>()
  for (const [id, ...argv] of lines) {
    const { output } = await run(id, argv)
    expect.soft(output, `${id} ${JSON.stringify(argv)}`).not.toMatch(RAW)
    expect.soft(output, `${id} ${JSON.stringify(argv)}`).not.toMatch(/^forged/m)
    printed.set(id, `${printed.get(id) ?? ''}${output}`)
  }
  for (const id of ['groups', 'transactions', 'verify', 'info', 'import']) {
    expect(printed.get(id), id).toMatch(/a\\(x|u00)1b\]0;X/)
  }
  // A new command needs a line here. Those that are left out print no name.
  const files = readdirSync(new URL('../../src/commands', import.meta.url))
  const left = files.filter((name) => !printed.has(name.replace('.ts', '')))
  expect(left).toEqual(['bench', 'completion', 'help.ts', 'version.ts'])
})

test('a name cannot bring colours of its own into coloured text', () => {
  expect(forTerminal(paint('bold', '\u001b[31mx', true), true)).toBe(
    '\u001b[1m\\x1b[31mx\u001b[22m',
  )
})

test('data is exact in a pipe and escaped on a terminal', async () => {
  const written = async (isTTY: boolean): Promise<string> => {
    const stream = Object.assign(new PassThrough(), { isTTY })
    const output = new Output('data', stream)
    for (const byte of Buffer.from('ü\t\u001b\u009b\n')) {
      await output.write(Buffer.of(byte))
      await output.flush()
    }
    return String(Buffer.concat(await stream.end().toArray()))
  }
  expect(await written(false)).toBe('ü\t\u001b\u009b\n')
  expect(await written(true)).toBe('ü\t\\u001b\\u009b\n')
})

test('a name in a hint can be pasted into a shell', () => {
  needLinux()
  const name = `${NAME} it's \\ $(x)`
  expect(shellQuoted(name)).not.toMatch(/[\p{Cc}\p{Cf}]/u)
  expect(execFileSync('bash', ['-c', `printf %s ${shellQuoted(name)}`]).toString()).toBe(name)
})
