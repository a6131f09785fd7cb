import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { withBootstrapOfFile } from '../../../src/cli/flags/bootstrap-of-file.ts'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import Topics from '../../../src/commands/topics.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf, source } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const COMMANDS = await commandClasses()

function saved(text: string): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, text)
  return file
}

/** Returns the words that are added to a line, in which F and G are client files. */
async function addedTo(line: string, ofF = 'bootstrap.servers=f:1'): Promise<string> {
  const places: Record<string, string> = {
    F: saved(ofF),
    G: saved('bootstrap.servers=g:1'),
    FILE: saved(''),
    DIR: temporaryDir(),
  }
  const [id = '', ...words] = line.split(' ').map((word) => places[word] ?? word)
  const flags = COMMANDS.get(id)?.flags ?? {}
  const all = await withBootstrapOfFile(words, { id, flags }, () => undefined)
  return all.slice(0, -words.length).join(' ')
}

test.each([
  ...['read --topic t', 'export --topic t', 'topics', 'groups', 'info', 'metadata', 'offsets'],
  ...['transactions --all', 'verify', 'mirror DIR', 'restore DIR DIR', 'diff DIR'],
  ...['append --topic t', 'append FILE --topic t', 'import - --topic t', 'copy DIR --topic t'],
  ...['append absent --topic t', 'import absent --topic t'],
])('the address counts in "%s"', async (line) => {
  expect(await addedTo(`${line} --command-config F`)).toBe('--bootstrap-server f:1')
})

test.each([
  ...['read DIR', 'read -', 'topics --bootstrap-server b:1', 'metadata --bootstrap-controller c:1'],
  ...[
    'append DIR --topic t',
    'append new FILE --schema-registry=URL',
    'import DIR FILE',
    'copy DIR new',
  ],
  ...['diff DIR DIR', 'dump FILE', 'erase DIR', 'append - --topic t --schema-registry=URL'],
])('the address does not count in "%s"', async (line) => {
  expect(await addedTo(`${line} --command-config F`)).toBe('')
})

test('each cluster of copy has the address of its own file', async () => {
  expect(await addedTo('copy --command-config F --from-command-config G')).toBe(
    '--bootstrap-server f:1 --from-bootstrap-server g:1',
  )
})

test.each([
  ['metadata.broker.list=a, b:1,[::1]', 'a:9092,b:1,[::1]:9092'],
  ['bootstrap.servers : SSL://a\\:1,\\\n  b:2', 'SSL://a:1,b:2'],
])('a file with "%s" is understood', async (text, expected) => {
  expect(await addedTo('topics --command-config F', text)).toBe(`--bootstrap-server ${expected}`)
})

test.each([
  ['client.id=a', [], 'has no bootstrap.servers'],
  ['bootstrap.servers=ada:secret@a:1', [], 'is not a list of HOST:PORT'],
  ['bootstrap.servers=a:1', ['data'], 'a path is named'],
])('a file with "%s" and the paths %j is refused', async (text, paths, cause) => {
  const { exitStatus, stderr } = await runCommand(Topics, [...paths, '-F', saved(text)])
  expect([exitStatus > 0, stderr.includes('secret'), stderr]).toEqual([
    true,
    false,
    expect.stringContaining(cause),
  ])
})

test('an empty name of the file is blamed on a variable', async () => {
  expect((await runCommand(Topics, ['-F', ''])).stderr).toContain('a variable may not be set')
})

test('topics are created in the cluster of a file, which the writers name', async () => {
  const broker = await source({ brokerConfig: { 'auto.create.topics.enable': 'false' } })
  const file = ['-F', saved(`bootstrap.servers=${addressOf(broker)}`)]
  for (const [topic, command, input] of [
    ['appended', Append, '--value=a'],
    ['imported', Import, saved('key,value\na,1\n')],
  ] as const) {
    const run = await runCommand(command, [...file, '-t', topic, input, '--partitions=3'])
    expect([run.exitStatus, run.stderr]).toEqual([0, expect.stringContaining(addressOf(broker))])
    expect(await succeeds(Read, ...file, '-t', topic, '--partition=2', '--count')).toMatch(/^[01]/)
  }
  const backup = temporaryDir()
  await succeeds(Mirror, backup, ...file, '--once', '--keep=0')
  expect(await succeeds(Read, backup, '--count')).toBe('2\n')
})
