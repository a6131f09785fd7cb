import type { Command, Interfaces } from '@oclif/core'
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { findRole } from '../../../src/cli/flags/value-roles.ts'
import { recover } from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { inDir } from '../../support/dirs/current.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { type CommandRun, runCommand, shellWords } from '../../support/run-command.ts'

type Flag = Interfaces.FlagInput[string]

const COMMANDS = await commandClasses()
const LOG = '../data/orders-0'
const BENCH = '--size=1KiB --rounds=1'
const CLUSTER = '--bootstrap-server=BROKER'
const TOPIC = `${CLUSTER} --topic=orders`

/** A line that works for each command, and leaves the current directory alone. By default it names a partition. */
const LINES: Readonly<Record<string, string>> = {
  adopt: `${LOG} --into=../new`,
  append: `${LOG} ../in.ndjson`,
  assign: '--members=a --topic=orders:1',
  bench: '',
  'bench:open': BENCH,
  'bench:read': BENCH,
  'bench:stream': BENCH,
  'bench:verify': BENCH,
  'bench:write': `${LOG} ${BENCH}`,
  compact: `${LOG} --config=cleanup.policy=compact`,
  copy: `${LOG} ../new`,
  diff: `${LOG} ${LOG}`,
  erase: `${LOG} --offset=0`,
  help: 'read',
  import: `${LOG} ../in.ndjson`,
  mirror: `../new ${CLUSTER} --once --keep 0`,
  'partition-of': 'a --partitions=3',
  redact: `${LOG} --output=../new`,
  report: `${LOG} --html=../new`,
  serve: '../new --listen=127.0.0.1:0 -- NODE --eval=0',
  stream: `${LOG} --to=-`,
  truncate: `${LOG} --to-offset=1`,
}

/** The same for the flags that need a cluster. By default the line names only that. */
const CLUSTER_LINES: Readonly<Record<string, string>> = {
  append: `../in.ndjson ${TOPIC}`,
  copy: `${LOG} ${TOPIC}`,
  diff: `../data ${CLUSTER}`,
  export: TOPIC,
  import: `../in.ndjson ${TOPIC}`,
  mirror: LINES['mirror'] ?? '',
  read: TOPIC,
  restore: `../data ${CLUSTER} --dry-run`,
  // A broker would wait for its controller, so this line ends at the missing file.
  serve: '../new --bootstrap-controller=BROKER --node-id=2 --config-file=../missing',
}

/** The values of the flags that others depend on. */
const VALUES: Readonly<Record<string, string>> = {
  control: '127.0.0.1:0',
  'key-decoder': 'avro',
  'value-decoder': 'avro',
  'sasl-password-file': '../in.ndjson',
}

const top = temporaryDir()
const original = temporaryDir()
const current = join(top, 'current')
let address: string

beforeAll(async () => {
  const broker = await startBroker({ dir: temporaryDir(), port: 0, topics: { orders: {} } })
  atEndOfFile(() => broker.close())
  address = broker.bootstrapServers.join()
  writeFileSync(join(original, 'in.ndjson'), '{"key":"c","value":"3"}\n')
  const append = COMMANDS.get('append') as Command.Class
  const stdin = 'a:{"n":"x"}\nb:{"n":"y"}\n'
  await runCommand(append, [join(original, 'data/orders-0'), '-K:', '--batch-size=1'], { stdin })
  cpSync(join(original, 'data'), join(original, 'current'), { recursive: true })
})

/** Runs a command on fresh files, in a directory that holds a partition. */
async function run(
  id: string,
  words: readonly string[],
): Promise<CommandRun & { readonly changed: string[] }> {
  rmSync(top, { recursive: true })
  cpSync(original, top, { recursive: true })
  const before = dirState(top)
  const argv = words.map((word) =>
    word.replace('BROKER', address).replace('NODE', process.execPath),
  )
  const result = await inDir(current, () => runCommand(COMMANDS.get(id) as Command.Class, argv))
  const after = dirState(top)
  const names = new Set([...before.keys(), ...after.keys()])
  return { ...result, changed: [...names].filter((name) => before.get(name) !== after.get(name)) }
}

function runLine(line: string): ReturnType<typeof run> {
  const [id = '', ...words] = shellWords(line)
  return run(
    id,
    words.map((word) => word.replace(/^''$/, '')),
  )
}

function flagsOf(command: Command.Class): Record<string, Flag> {
  return { ...command.baseFlags, ...command.flags }
}

/** A flag and those that it needs, directly or not. Of several that would do, the first is taken. */
function needed(flags: Record<string, Flag>, names: Set<string>): string[] {
  for (const name of names) {
    const { dependsOn = [], relationships = [] } = flags[name] ?? {}
    const related = relationships.flatMap((each) => each.flags.slice(0, 1))
    for (const other of [...dependsOn, ...related])
      names.add(typeof other === 'string' ? other : other.name)
  }
  return [...names]
}

/** A line of the command in which this flag is empty. */
function withEmptyFlag(id: string, flags: Record<string, Flag>, name: string): string[] {
  const names = needed(flags, new Set([name]))
  const needsCluster = names.some((each) => each.startsWith('bootstrap-'))
  const line = needsCluster ? (CLUSTER_LINES[id] ?? CLUSTER) : (LINES[id] ?? LOG)
  const nameOf = (word: string): string => /^--([^=]+)/.exec(word)?.[1] ?? ''
  const dropped = [name, ...(flags[name]?.exclusive ?? [])]
  const words = shellWords(line).filter((word) => !dropped.includes(nameOf(word)))
  const others = names
    .filter((each) => each !== name && !words.map(nameOf).includes(each))
    .map((each) =>
      flags[each]?.type === 'boolean' ? `--${each}` : `--${each}=${VALUES[each] ?? 'orders'}`,
    )
  const end = words.includes('--') ? words.indexOf('--') : words.length
  return words.toSpliced(end, 0, ...others, `--${name}`, '')
}

/** A list of options, or a parser of numbers, times or addresses, needs no role. */
async function takesEmpty(input: Flag | Interfaces.ArgInput[string]): Promise<boolean> {
  if (input.type === 'boolean' || ('options' in input && input.options !== undefined)) return false
  try {
    await Reflect.apply(input.parse, input, ['', {}, input])
    return true
  } catch {
    return false
  }
}

test.each([...COMMANDS])('each empty value of %s does what its role says', async (id, command) => {
  const flags = flagsOf(command)
  const lines = new Map<string, readonly string[]>()
  for (const [at, [name, arg]] of Object.entries(command.args ?? {}).entries())
    if (await takesEmpty(arg))
      lines.set(name.toUpperCase(), shellWords(LINES[id] ?? LOG).with(at, ''))
  for (const [name, flag] of Object.entries(flags))
    if (await takesEmpty(flag)) lines.set(`--${name}`, withEmptyFlag(id, flags, name))

  for (const [name, words] of lines) {
    const role = findRole(id, name)
    expect(role, `state the role of ${name} in src/cli/flags/value-roles.ts`).toBeDefined()
    const { stderr, exitStatus, changed } = await run(id, words)
    const failureText = `${id} ${JSON.stringify(words)}: ${stderr}`
    // This holds whatever the role is, and so finds a path that was taken for a text.
    expect(
      changed.filter((path) => path.startsWith('current')),
      failureText,
    ).toEqual([])
    if (role === 'text') expect(stderr, failureText).not.toContain('may not be set')
    else {
      expect(stderr, failureText).toContain(`Error: ${name} is empty`)
      expect({ exitStatus, changed }, failureText).toEqual({ exitStatus: 2, changed: [] })
    }
  }
})

test.each([
  `retain ${LOG} '' --config retention.ms=1 --no-backup`,
  "retain --no-backup -- ''",
  "erase '' --topic orders --key a",
  `erase ${LOG} --key-regex '' --dry-run`,
  `erase ${LOG} --key a --value-regex ''`,
  `erase ${LOG} --where n=x --where n~""`,
  `copy ${LOG} '' --topic t --partitions 1`,
  "append '' --topic t --partitions 1 --value a",
  "groups '' --reset-offsets --group g --all-topics --to-latest --execute",
  `redact ${LOG} -o ''`,
  `redact ${LOG} -o=`,
  `redact ${LOG} --output= --secret=a`,
  `report ${LOG} -o ''`,
  "recover '' --from ../data",
])('%s is refused, also as JSON', async (line) => {
  const { stdout, exitStatus, changed } = await runLine(line.replace(' ', ' --json '))
  expect(JSON.parse(stdout)).toMatchObject({
    error: {
      code: 'KAFKATS_INVALID_ARGUMENT',
      message: expect.stringContaining('is empty') as string,
    },
  })
  expect({ exitStatus, changed }).toEqual({ exitStatus: 2, changed: [] })
})

test.each([
  "read '' --template %k",
  "offsets ''",
  "copy '' ../new",
  `copy '' ${TOPIC}`,
  "adopt '' --into ../new",
  "redact '' -o ../new",
  "recover '' --salvage ../new",
  "recover '' --dry-run",
  "retain '' --config retention.ms=1 --dry-run",
  `recover ${LOG} --from ''`,
  `restore '' ${CLUSTER} --rename orders=other --dry-run`,
  "serve '' --read-only -- NODE --eval=0",
])('%s does not read the current directory', async (line) => {
  const { stderr, exitStatus, changed } = await runLine(line)
  expect(stderr).toMatch(/^Error: \S+ is empty/)
  expect({ exitStatus, changed }).toEqual({ exitStatus: 2, changed: [] })
})

test('empty data stays as it is', async () => {
  const { stderr, exitStatus } = await runLine(`append ${LOG} --key '' --value '' -H a=`)
  expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
  expect((await runLine(`read ${LOG} --key-regex '' --count`)).output).toBe('2\n')
  expect((await runLine(`erase ${LOG} --key ''`)).exitStatus).toBe(0)
})

test('the remedies work', async () => {
  expect((await runLine('read . --count')).exitStatus).toBe(0)
  for (const line of [`erase ${LOG} --key-regex .*`, 'erase . --topic orders --where n~".*"'])
    expect((await runLine(line)).stdout).toContain('2 records')
})

test('the library refuses an empty path, and writes nothing to the current directory', async () => {
  const [dir, backups] = [join(temporaryDir(), 'orders-0'), temporaryDir()]
  cpSync(join(FIXTURES, 'damaged/torn-tail/before/ledger-0'), dir, { recursive: true })
  await expect(inDir(backups, () => recover(dir, { backupDir: '' }))).rejects.toThrow('backupDir')
  expect(readdirSync(backups)).toEqual([])
})
