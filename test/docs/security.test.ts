/** Each sentence of "What kafkats protects" in SECURITY.md has a test, here or in the file that is named for it. */
import { readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { lookingLines, lookingLogDirLines } from '../support/command-lines.ts'
import { copyFixture } from '../support/fixtures.ts'
import { dirState } from '../support/dirs/state.ts'
import { runLine } from '../support/readers.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import Append from '../../src/commands/append.ts'
import Read from '../../src/commands/read.ts'

const textOf = (path: string): string =>
  readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')

const HERE = 'docs/security'
const ACCESS = 'server/security/access'
const USERS = 'server/security/users'

/** The beginning of a sentence, and then its tests as a file and the beginning of a title. */
const TESTS: readonly (readonly [string, ...(readonly [string, string])[]])[] = [
  [
    'Commands check every length',
    ['commands/all/hostile-dirs', 'ends every command with an answer'],
    ['sources/objects/archive-memory', 'does not run out of a small heap'],
  ],
  ['Read-only commands never', [HERE, 'no command that looks at a log']],
  [
    'Commands write to the paths',
    [HERE, '%s changes nothing but'],
    ['commands/restore/cluster-journal', 'an empty HOME puts no journal'],
  ],
  ['A command that changes a partition', [HERE, '%s changes nothing but']],
  [
    'Temporary files',
    ['docs/pipes', 'a signal ends the wait for a stream'],
    ['sources/objects/archives', 'follows no link'],
  ],
  [
    'A new copy, export',
    ['commands/writers/file-modes', '%s is no more readable'],
    ['commands/writers/file-modes', '%s writes a file that is no more'],
  ],
  ['Commands escape control', ['cli/control-characters', 'no command prints the control']],
  [
    'JSON and CSV stay exact',
    ['cli/control-characters', 'data is exact in a pipe'],
    [HERE, 'a template prints raw bytes'],
  ],
  [
    'Messages show no password',
    ['cli/secrets', 'has a line for each flag'],
    ['kafka/client/connecting', 'says that the endpoint refuses the client'],
  ],
  ['Messages also hide a token', ['kafka/client/iam', 'hides what a broker repeats']],
  ['A login to Amazon MSK', ['kafka/client/iam', 'never falls back from']],
  ['A request never goes around', ['base/platform/http-routes', 'fails at the proxy']],
  ['An address with `SSL://`', ['kafka/client/tls-protocol', 'nothing is sent to']],
  ['The tickets from a keytab', ['kafka/client/kerberos', 'keeps simultaneous logins apart']],
  ['No command that a properties', ['kafka/client/kerberos', 'runs no command of the file']],
  [
    'A listener on any address',
    [ACCESS, 'any address but loopback'],
    [ACCESS, 'opens no address beside'],
  ],
  ['A [config that keeps', [ACCESS, 'is refused as a %s'], [ACCESS, 'takes effect']],
  ['With users or on a network', [ACCESS, 'ACLs need an authorizer']],
  [
    'An unauthenticated client',
    ['server/security/strangers', 'a login has 30 s'],
    ['server/security/strangers', 'a small frame may come in pieces'],
  ],
  ['After 60 failed', [USERS, 'after 60 failures in a minute']],
  ['After 1,000 failed', [USERS, 'an address may fail a thousand times']],
  ["has the broker's", ['server/registry/access', "it has the broker's TLS"]],
  [
    'Requests have [limits]',
    ['server/limits', 'a request with more elements'],
    ['server/limit-settings', 'is refused above 20 MiB'],
    ['server/security/strangers', 'the frame of a stranger has a deadline'],
  ],
]

it('each sentence has a test', () => {
  const [, section = ''] =
    /## What kafkats protects\n([^]*?)\n## /.exec(textOf('SECURITY.md')) ?? []
  const sentences = section
    .replace(/- \*\*.*?\*\*/g, '')
    .trim()
    .split(/(?<=\.)\s+/)
  expect(sentences.map((each, i) => each.slice(0, TESTS[i]?.[0].length))).toEqual(
    TESTS.map(([start]) => start),
  )
  for (const [file, title] of TESTS.flatMap(([, ...tests]) => tests)) {
    const calls = textOf(`test/${file}.test.ts`).replace(/\(\s*['"]/g, '(')
    expect(calls.includes(`(${title}`), `${file}: ${title}`).toBe(true)
  }
})

it('no command that looks at a log changes a file', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(dirname(logDir))
  const lines = [
    ...lookingLines(join(logDir, 'keyed-0'), join(logDir, 'keyed-1')),
    ...lookingLogDirLines(logDir),
  ]
  for (const words of lines) await runLine(words.map(shellQuoted).join(' '))
  expect(dirState(dirname(logDir))).toEqual(before)
})

it.each([
  'append DIR --value v',
  'truncate DIR --to-offset 2 --yes',
  'erase DIR --offset 2 --yes',
  'retain DIR --config retention.ms=1 --yes',
  'compact DIR --config cleanup.policy=compact --yes',
  'reindex DIR',
  'recover DIR',
])('%s changes nothing but its partition and the files of the log directory', async (line) => {
  const logDir = copyFixture('broker-4.1.0')
  const before = dirState(dirname(logDir))
  const { exitStatus, output } = await runLine(
    line.replace('DIR', shellQuoted(join(logDir, 'orders-none-0'))),
  )
  expect(exitStatus, output).toBe(0)
  const after = dirState(dirname(logDir))
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => before.get(name) !== after.get(name),
  )
  const allowed = /^$|^[/\\](orders-none-0.*|[\w-]+-checkpoint|\.lock|\.kafka_cleanshutdown)$/
  expect(changed.filter((name) => !allowed.test(name.replace(basename(logDir), '')))).toEqual([])
})

it('a template prints raw bytes', async () => {
  const [dir, value] = [join(temporaryDir(), 't-0'), '\u001b[31m\u0007']
  await runCommand(Append, [dir, '--value', value])
  expect((await runCommand(Read, [dir, '--template', '%s'])).stdout).toBe(value)
})
