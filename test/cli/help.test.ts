import { Config, Flags, type Command, type Interfaces } from '@oclif/core'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeAll, describe, expect, test } from 'vitest'
import { EVERYDAY_FLAGS, everydayFlags } from '../../src/cli/flags/everyday.ts'
import { COMMAND_GROUPS, FLAG_GROUPS } from '../../src/cli/help-groups.ts'
import { KafkatsHelp } from '../../src/cli/help.ts'
import { loadOptions } from '../../src/cli/run-cli.ts'
import { commandClasses } from '../support/command-classes.ts'
import { runBin } from '../support/run-bin.ts'

const DOCS = fileURLToPath(new URL('../../docs/commands', import.meta.url))

class CaughtHelp extends KafkatsHelp {
  text = ''
  override isShort = false

  protected override log(text = ''): void {
    this.text += `${text}\n`
  }
}

/** oclif's manifest has the result of a default that is a function, and prefers `defaultHelp`. */
async function withShownDefaults(flags: Interfaces.FlagInput): Promise<object> {
  const helpFlags: Record<string, object> = {}
  for (const [name, flag] of Object.entries(flags)) {
    const given: unknown = ('defaultHelp' in flag ? flag.defaultHelp : undefined) ?? flag.default
    const value: unknown =
      typeof given === 'function' ? await Reflect.apply(given, flag, [{ flags: {} }]) : given
    helpFlags[name] = { ...flag, default: value }
  }
  return helpFlags
}

/** As oclif hands a command to the help, without loading it by oclif, which cannot read TypeScript here. */
async function commands(): Promise<Command.Loadable[]> {
  const all = await Promise.all(
    [...(await commandClasses())].map(async ([id, command]) => {
      const { summary, description, examples, args, flags, baseFlags, strict } = command
      const json = Flags.boolean({ helpGroup: 'GLOBAL' })
      return {
        hidden: command.hidden,
        ...{ id, summary, description, examples, strict, aliases: [], hiddenAliases: [] },
        args: Object.fromEntries(
          Object.entries(args).map(([name, arg]) => [name, { ...arg, name }]),
        ),
        flags: await withShownDefaults({
          ...(command.enableJsonFlag && { json }),
          ...baseFlags,
          ...flags,
        }),
      } as unknown as Command.Loadable
    }),
  )
  return all.filter(({ hidden }) => !hidden)
}

let every: Command.Loadable[]
let config: Config

beforeAll(async () => {
  every = await commands()
  config = await Config.load(loadOptions({ commands: './test/support/no-commands' }))
})

async function pageOf(command: Command.Loadable, isShort = false): Promise<string> {
  const { helpOptions } = config.pjson.oclif
  const help = new CaughtHelp(config, helpOptions)
  help.isShort = isShort
  await help.showCommandHelp(command)
  return help.text
}

const widest = (text: string): number => Math.max(...text.split('\n').map((line) => line.length))

test('the first page lists every command once, by purpose, in 80 columns', async () => {
  const listed = COMMAND_GROUPS.flatMap(([, ids]) => ids)
  expect(new Set(listed).size).toBe(listed.length)
  const ownIds = every.map(({ id }) => id)
  expect(
    ownIds.filter((id) => !listed.includes(id) && !listed.includes(id.split(':')[0] ?? '')),
  ).toEqual([])
  const { stdout, stderr, exitStatus } = await runBin(['--help'])
  expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
  const titles = COMMAND_GROUPS.map(([title]) => title)
  expect(stdout.split('\n').filter((line) => titles.includes(line))).toEqual(titles)
  for (const id of listed) expect(stdout).toContain(`\n  ${id.replace(':', ' ')}  `)
  expect(widest(stdout)).toBeLessThanOrEqual(80)
  expect(stdout).toMatch(/Keep a backup +kafkats mirror .*--bootstrap-server/)
  expect(stdout.match(/completions/g)).toHaveLength(1)
})

/** The pages of `docs/commands`, by file name. */
async function docsPages(): Promise<ReadonlyMap<string, string>> {
  const pages = new Map<string, string>()
  // The help of oclif writes ids with blanks.
  const fileOf = (id: string): string => `${id.replaceAll(/[: ]/g, '-')}.md`
  for (const command of every) {
    const [summary = '', ...rest] = (await pageOf(command)).trim().split('\n')
    const title = `kafkats ${command.id.replaceAll(':', ' ')}`
    const text = rest.join('\n').trim().replaceAll(/ +$/gm, '')
    pages.set(fileOf(command.id), `# ${title}\n\n${summary}\n\n\`\`\`text\n${text}\n\`\`\`\n`)
  }
  const sections = COMMAND_GROUPS.map(([title, ids]) => {
    const own = every.filter(
      ({ id }) => ids.includes(id.replace(' ', ':')) || ids.includes(id.split(/[: ]/)[0] ?? ''),
    )
    const rows = own.map(({ id, summary = '' }) => {
      return `- [${id.replaceAll(':', ' ')}](${fileOf(id)}): ${summary}`
    })
    return `## ${title.charAt(0)}${title.slice(1).toLowerCase()}\n\n${rows.join('\n')}\n`
  })
  const about = 'What `kafkats COMMAND --help` prints. In the examples `data` is a log directory.'
  pages.set('README.md', `# Commands\n\n${about}\n\n${sections.join('\n').trimEnd()}\n`)
  return pages
}

test('the pages that help names come with the package', async () => {
  const { files } = config.pjson as unknown as { readonly files: readonly string[] }
  expect(files).toContain('docs')
  const texts = await Promise.all(every.map((command) => pageOf(command)))
  const named = texts.flatMap((text) => text.match(/docs\/[\w/-]+\.md/g) ?? [])
  expect(named).toContain('docs/verify.md')
  expect(named.filter((page) => !existsSync(join(DOCS, '../..', page)))).toEqual([])
  const { stdout } = await runBin(['--version', '--verbose'])
  expect(stdout).toMatch(/^docs: .*[/\\]docs$/m)
})

// `scripts/generate.ts` selects this test by its title, and sets WRITE_DOCS.
test('docs/commands has the help of every command', async () => {
  const pages = await docsPages()
  if (process.env['WRITE_DOCS'] === '1') {
    rmSync(DOCS, { recursive: true, force: true })
    mkdirSync(DOCS)
    for (const [name, text] of pages) writeFileSync(join(DOCS, name), text)
  }
  const stale = 'docs/commands is out of date; run "npm run generate"'
  expect(readdirSync(DOCS).sort(), stale).toEqual([...pages.keys()].sort())
  for (const [name, text] of pages) expect(readFileSync(join(DOCS, name), 'utf8'), stale).toBe(text)
})

describe('the page of every command', () => {
  test('fits 80 columns and names its arguments and needed flags in USAGE', async () => {
    for (const command of every) {
      const page = await pageOf(command)
      expect(widest(page), command.id).toBeLessThanOrEqual(80)
      const [, usage = ''] = /^USAGE\n {2}(.*)$/m.exec(page) ?? []
      expect(usage).toMatch(/^\$ kafkats [a-z][^()]* \[FLAGS\]$/)
      for (const [name, flag] of Object.entries(command.flags)) {
        expect(usage.includes(`--${name}`), `${command.id} --${name}`).toBe(flag.required === true)
      }
    }
  })

  test.each([
    ['append', '[DIR] [FILE...]'],
    ['copy', '[SOURCE...] [DESTINATION]'],
  ])('marks only the argument of %s that repeats', async (id, words) => {
    const { stdout } = await runBin([id, '-h'])
    expect(stdout).toContain(`$ kafkats ${id} ${words} [FLAGS]`)
    for (const word of words.split(' ')) expect(stdout).toContain(`\n  ${word}  `)
  })

  test('has flags in known groups, in their order', async () => {
    for (const command of every) {
      const page = await pageOf(command)
      const headings = [...page.matchAll(/^([A-Z ]+) FLAGS$/gm)].map(([, name = '']) => name)
      const known = FLAG_GROUPS.filter((name) => headings.includes(name))
      expect(headings, command.id).toEqual(known)
    }
  })

  test('shows a default once, at the end of what the flag does', async () => {
    const append = every.find(({ id }) => id === 'append')
    expect(append).toBeDefined()
    if (append === undefined) return
    const page = (await pageOf(append)).replace(/\n +/g, ' ')
    expect(page).toContain('Represent keys and values in this text encoding [default: utf8].')
  })
})

test.each(['read', 'bench write'])(
  'the page of %s here is the one that --help prints',
  async (name) => {
    const pages = every
      .filter(({ id }) => id.replace(':', ' ') === name)
      .map((command) => pageOf(command))
    const { stdout } = await runBin([...name.split(' '), '--help'])
    expect([stdout]).toEqual(await Promise.all(pages))
  },
)

test('every everyday flag exists', () => {
  for (const [name, flags] of Object.entries(EVERYDAY_FLAGS)) {
    const command = every.find(({ id }) => id.replace(' ', ':') === name)
    expect(command && everydayFlags(command).join(' '), name).toBe(flags)
  }
})

test('-h fits 40 lines, with examples and the flags that --help begins with', async () => {
  const flagsOf = (page: string): string[] => page.match(/(?<=^ {2}(-\w, )?--)[\w-]+/gm) ?? []
  for (const command of every) {
    const page = await pageOf(command, true)
    const everyday = everydayFlags(command)
    expect.soft(page.split('\n').length - 1, command.id).toBeLessThanOrEqual(40)
    expect.soft(widest(page), command.id).toBeLessThanOrEqual(80)
    expect(page).toContain('\nEXAMPLES\n')
    expect(flagsOf(page)).toEqual(everyday)
    expect(flagsOf(await pageOf(command)).slice(0, everyday.length)).toEqual(everyday)
  }
})

test.each([
  ['-h', 'SIX JOBS'],
  ['bench -h', 'USAGE'],
  ['read orders-0 -h', 'USAGE'],
])('%s prints a short page', async (line, title) => {
  const lines = (await runBin(line.split(' '))).stdout.trimEnd().split('\n')
  expect(lines.length).toBeLessThan(40)
  expect(lines[2]).toBe(title)
})
