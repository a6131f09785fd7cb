import type { Command } from '@oclif/core'
import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { BIN } from './run-bin.ts'
import { runCommand, shellWords } from './run-command.ts'
import { EXAMPLE_DIRECTORIES, writeExampleDirectory } from './dirs/example-data.ts'
import { temporaryDir } from './dirs/temporary.ts'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const SHELL_CHARACTERS = /["'\\|<>;&$*?`(){}]/
const QUOTED_WORD = /(?<=\s)'[^']*'(?=\s|$)/g
const TIMES = / in \d+(\.\d+)? m?s$/gm

/** A fenced block of a page. */
export interface Block {
  /** Such as `console` or `ts`. */
  readonly language: string
  readonly text: string
}

/** A command after `$ ` in a `console` block, and the output below it. */
export interface ShownCommand {
  readonly command: string
  readonly output: string
  /** The lines of the command as the page has them, with `$ ` and the line ends. */
  readonly source: string
}

/** Every fenced block of a page, in order. @param page path below the project's directory */
export function blocksOf(page: string): Block[] {
  const text = readFileSync(join(ROOT, page), 'utf8')
  return [...text.matchAll(/^```(\S*)\n(.*?)^```$/gms)].map(([, language = '', block = '']) => ({
    language,
    text: block,
  }))
}

/** The commands of the `console` blocks. A line that ends in a backslash continues. */
export function shownCommands(page: string): ShownCommand[] {
  return blocksOf(page)
    .filter(({ language }) => language === 'console')
    .flatMap(({ text }) => text.split(/^\$ /m).slice(1))
    .map((piece) => {
      const [whole = '', command = ''] = /^((?:[^\n]*\\\n)*[^\n]*)\n?/.exec(piece) ?? []
      return {
        command: command.replaceAll('\\\n', ''),
        output: piece.slice(whole.length).trimEnd(),
        source: `$ ${whole}`,
      }
    })
}

/**
 * Runs the commands of a page one after the other in one new directory, in which `fixtures` is the project's. Commands of
 * kafkats run in this process if no shell is needed.
 */
export class PageDir {
  readonly folder = temporaryDir()
  #exitStatus = 0

  constructor() {
    symlinkSync(join(ROOT, 'fixtures'), join(this.folder, 'fixtures'))
    const bin = join(this.folder, '.bin')
    mkdirSync(bin)
    const script = `#!/bin/sh\nexec '${process.execPath}' '${BIN}' "$@"\n`
    writeFileSync(join(bin, 'kafkats'), script, { mode: 0o755 })
  }

  /** Of the last command. */
  get exitStatus(): number {
    return this.#exitStatus
  }

  /** What the command writes to stdout and stderr. */
  async run(command: string): Promise<string> {
    if (command === 'echo $?') return `${this.#exitStatus}`
    const [program, ...words] = shellWords(command)
    const unquoted = command.replaceAll(QUOTED_WORD, '')
    const isPlain = program === 'kafkats' && !SHELL_CHARACTERS.test(unquoted)
    const found = isPlain ? await commandClass(words) : undefined
    if (found === undefined) return this.#shell(command)
    const before = process.cwd()
    process.chdir(this.folder)
    try {
      const run = await runCommand(found.commandClass, found.argv, { columns: 80 })
      this.#exitStatus = run.exitStatus
      return run.output.trimEnd()
    } finally {
      process.chdir(before)
    }
  }

  #shell(command: string): string {
    const { stdout, status } = spawnSync(
      'bash',
      ['-o', 'pipefail', '-c', `exec 2>&1; ${command}`],
      {
        cwd: this.folder,
        encoding: 'utf8',
        env: {
          ...process.env,
          NODE_ENV: 'production',
          // The pages show a terminal.
          OCLIF_COLUMNS: '80',
          PATH: `${join(this.folder, '.bin')}:${process.env['PATH'] ?? ''}`,
        },
      },
    )
    this.#exitStatus = status ?? -1
    return stdout.trimEnd()
  }
}

type CommandClass = abstract new (...args: never[]) => Command

/** The class of a command and the words after its name. */
async function commandClass(
  words: readonly string[],
): Promise<{ readonly commandClass: CommandClass; readonly argv: string[] } | undefined> {
  const commands = join(ROOT, 'src/commands')
  for (const length of [2, 1]) {
    const file = join(commands, `${words.slice(0, length).join('/')}.ts`)
    if (!existsSync(file)) continue
    const module = (await import(pathToFileURL(file).href)) as { readonly default: CommandClass }
    return { commandClass: module.default, argv: words.slice(length) }
  }
  return undefined
}

/**
 * Why a command's output is not the one that the page shows, or undefined. Times are not compared, and `…` matches
 * any text.
 */
export function difference(shown: string, printed: string): string | undefined {
  const expected = shown.replaceAll(TIMES, ' in TIME').split('…')
  const found = printed.replaceAll(TIMES, ' in TIME')
  let at = 0
  for (const [i, part] of expected.entries()) {
    const text = part.trim()
    const next = found.indexOf(text, at)
    const isExact = i > 0 || next === 0
    if (next === -1 || !isExact) return `${text}\nis not in what was printed:\n${printed}`
    at = next + text.length
  }
  const last = expected.at(-1)?.trim() ?? ''
  if (last !== '' && !found.endsWith(last)) return `more was printed:\n${printed}`
  return expected.length === 1 && found !== expected[0]?.trim() ? `printed:\n${printed}` : undefined
}

/**
 * A directory like that of somebody who tries the examples: a log directory, a backup of it, and that of an older Kafka.
 *
 * @param command if it is to run only this one, what it does not name is left out
 */
export function exampleDir(command?: string): PageDir {
  const page = new PageDir()
  for (const name of EXAMPLE_DIRECTORIES) {
    if (command?.includes(name) !== false) writeExampleDirectory(page.folder, name)
  }
  return page
}

/** The names of all commands that the help shows, as they are written: `bench read`. */
export function commandNames(): string[] {
  return readdirSync(join(ROOT, 'src/commands'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) =>
      path
        .replace(/\.ts$/, '')
        .replace(/[/\\]/, ' ')
        .replace(/ index$/, ''),
    )
}
