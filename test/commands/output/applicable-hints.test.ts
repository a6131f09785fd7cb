import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { findAlias, findHint } from '../../../src/cli/flags/spellings.ts'
import Append from '../../../src/commands/append.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { commandNames, ROOT } from '../../support/shown-commands.ts'

const TYPED = new Set(
  readFileSync(join(ROOT, 'src/cli/flags/spellings.ts'), 'utf8').match(
    /(?<=[ '])--?[a-z][\w.-]*/gi,
  ),
)

test.each(commandNames().filter((name) => !name.startsWith('completion')))(
  'the hints of %s name only what it takes',
  async (name) => {
    const path = join(
      ROOT,
      'src/commands',
      `${name === 'bench' ? 'bench/index' : name.replace(' ', '/')}.ts`,
    )
    const { default: found } = (await import(pathToFileURL(path).href)) as {
      default: typeof Append
    }
    const flags = { ...found.baseFlags, ...found.flags, ...(found.enableJsonFlag && { json: {} }) }
    const command = { id: name.replace(' ', ':'), flags }
    const takes = (flag: string): boolean =>
      flag.slice(2) in flags || findAlias(flag, command) !== undefined
    const hints = [...TYPED]
      .filter((flag) => !takes(flag))
      .flatMap((flag) => findHint(flag, command) ?? [])
    // What follows the name of another command is about that one.
    const own = [...new Set(hints.map((hint) => hint.replace(/"kafkats .*/, '')))]
    expect(own.filter((hint) => hint.match(/--[a-z-]+/g)?.some((flag) => !takes(flag)))).toEqual([])
    if (name.startsWith('bench ') || ['assign', 'partition-of'].includes(name))
      expect(own.filter((hint) => /director|as arguments/.test(hint))).toEqual([])
  },
)

test.each([['.', '--topic=orders', '--partitions=1'], ['orders-0'], ['kafka/orders-0']])(
  "append to %s in Redpanda's directory names Redpanda",
  async (path, ...flags) => {
    const logDir = temporaryDir()
    const append = () => runCommand(Append, [join(logDir, path), ...flags, '--value=x'])
    mkdirSync(join(logDir, 'kafka/orders/0_14'), { recursive: true })
    expect((await append()).stderr).not.toContain('Redpanda')
    writeFileSync(join(logDir, 'kafka/orders/0_14/0-1-v1.log'), '')
    const { stderr, exitStatus } = await append()
    expect(stderr).toContain('belongs to Redpanda')
    expect(exitStatus).toBe(0)
  },
)
