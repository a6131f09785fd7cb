import { Parser, type Command } from '@oclif/core'
import { build } from 'esbuild'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, it, test, vi } from 'vitest'
import { parserWords } from '../../src/cli/flags/parser-words.ts'
import { blocksOf, exampleDir, ROOT, shownCommands } from '../support/shown-commands.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { BIN } from '../support/run-bin.ts'

/** Blocks of docs that `pages.test.ts` does not run: they are run here, or at least read as the command line reads them. */

const PAGES = [
  'README.md',
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.md'))
    .map((path) => join('docs', path)),
].sort()

/** Words as a shell makes them; what follows a comment, a pipe or a redirection is not of the command. */
function wordsOf(line: string): string[] {
  const words: string[] = []
  for (const [whole, double, single, end] of line.matchAll(
    /"((?:[^"\\]|\\.)*)"|'([^']*)'|(\s#.*|[|&;<>)].*)|[^\s"'|&;<>)]+|\s+/gs,
  )) {
    if (end !== undefined) break
    const text = double ?? single ?? whole
    if (/^\s+$/.test(whole)) words.push('')
    else words.push(`${words.pop() ?? ''}${text}`)
  }
  return words.filter((word) => word !== '')
}

/** The command lines of kafkats in the blocks of a page. */
function commandsIn(page: string): string[][] {
  return blocksOf(page)
    .filter(({ language }) => ['sh', 'console', 'yaml', 'ini'].includes(language))
    .flatMap(({ text }) => text.replaceAll(/\\\n\s*/g, '').split('\n'))
    .flatMap((line) => {
      const found = /(?:^|[\s(/])kafkats ([a-z][a-z-]* .*)$/.exec(line)
      const isRun = /^\s*(\$|-|npx|run:|kafkats|\(|printf|ExecStart=)/.test(line)
      return found === null || !isRun ? [] : [wordsOf(found[1] ?? '')]
    })
}

const commands = PAGES.flatMap((page) =>
  commandsIn(page).map((words) => [`${page}: kafkats ${words.join(' ')}`, words] as const),
)

test.each(commands)('%s is a command line', async (_, words) => {
  const [length] = [2, 1].filter((count) =>
    existsSync(join(ROOT, 'src/commands', `${words.slice(0, count).join('/')}.ts`)),
  )
  if (length === undefined) throw new Error('there is no such command')
  const path = join(ROOT, 'src/commands', `${words.slice(0, length).join('/')}.ts`)
  const { default: command } = (await import(pathToFileURL(path).href)) as {
    readonly default: typeof Command
  }
  const { args, strict, enableJsonFlag } = command
  const flags = { ...command.baseFlags, ...command.flags }
  const id = words.slice(0, length).join(':')
  // What follows -- is a command of its own.
  const end = words.indexOf('--')
  const argv = words.slice(length, end === -1 ? undefined : end)
  await Parser.parse(parserWords(argv, { id, flags }), { flags, args, strict, enableJsonFlag })
})

describe('docs/serve.md', () => {
  const shown = shownCommands('docs/serve.md')

  /** Starts the command in place of the page's directory, and returns what it says up to where it listens. */
  async function served(command: string, root: string): Promise<string> {
    const [, , , ...flags] = command.replace(/:\d+/, ':0').split(' ')
    const argv = [BIN, 'serve', root, ...flags]
    const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'pipe'] })
    let said = ''
    child.stderr.on('data', (text) => (said += String(text)))
    const [listening] = (await once(child.stdout, 'data')) as [Buffer]
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
    return `${said}${String(listening)}`.replaceAll(root, 'DIR')
  }

  const withoutChance = (text: string): string =>
    text
      .trim()
      .replaceAll(/\d+ ms|\d\.\d s|:\d{2,5}\b|\d{8}T\d{6}Z/g, 'N')
      .replaceAll(/\/tmp\/\w+/g, 'DIR')

  it('shows what a start on a new directory says', async () => {
    const [first] = shown
    const said = await served(first?.command ?? '', join(temporaryDir(), 'shop'))
    expect(withoutChance(said)).toBe(withoutChance(first?.output ?? ''))
  })

  it('serves a backup read-only', async () => {
    const command = shown.find((each) => each.command.includes('--read-only'))?.command ?? ''
    const root = join(ROOT, command.split(' ')[2] ?? '')
    expect(await served(command, root)).toContain('listening on 127.0.0.1:')
  })
})

it('docs/test-broker.md: the module starts one broker for all test files, and stops it', async () => {
  const dir = temporaryDir()
  symlinkSync(join(ROOT, 'node_modules'), join(dir, 'node_modules'), 'dir')
  const shown = blocksOf('docs/test-broker.md').find(({ text }) => text.includes('export default'))
  const contents = shown?.text.replace('kafkats/server', './src/server/index.ts') ?? ''
  const outfile = join(dir, 'setup.mjs')
  const stdin = { contents, resolveDir: ROOT, loader: 'ts' } as const
  await build({
    stdin,
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  })
  const { default: setUp } = (await import(pathToFileURL(outfile).href)) as {
    readonly default: () => Promise<() => Promise<void>>
  }
  vi.stubEnv('KAFKA_BROKERS', '')
  try {
    const end = await setUp()
    expect(process.env['KAFKA_BROKERS']).toMatch(/^127\.0\.0\.1:\d+$/)
    await end()
  } finally {
    vi.unstubAllEnvs()
  }
})

it('docs/test-broker.md: the command with a cluster around it runs the tests', async () => {
  const lines = blocksOf('docs/test-broker.md').map(({ text }) => text.trim())
  const line = lines.find((text) => text.startsWith('kafkats serve'))
  expect(line).toMatch(/^kafkats serve .* -- npm test$/)
  const dir = exampleDir()
  const work = join(dir.folder, 'work')
  mkdirSync(work)
  const script = 'echo "$KAFKA_BROKERS" | grep -q ^127.0.0.1: && exit 7'
  writeFileSync(join(work, 'package.json'), JSON.stringify({ scripts: { test: script } }))
  await dir.run(`cd work && export TMPDIR="$PWD" && ${line}`)
  expect(dir.exitStatus).toBe(7)
})
