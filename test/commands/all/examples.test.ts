import { type Command, Parser } from '@oclif/core'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { JOBS } from '../../../src/cli/help-groups.ts'
import Append from '../../../src/commands/append.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { shellWords } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { exampleDir, PageDir, ROOT } from '../../support/shown-commands.ts'
import { succeeds } from '../../support/succeeds.ts'

const COMMANDS = join(ROOT, 'src/commands')

/** These need controllers, certificates or a file of settings, or go on until they are stopped, so they are only parsed. */
const NOT_RUN = /--bootstrap-controller|--tls-cert|--config-file|^kafkats mirror (?!.*--once)/

const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' }).filter((name) =>
  name.endsWith('.ts'),
)

/** An example with the test's own servers and ports, short benchmarks, and no writes to the user's shell. */
async function runnable(line: string): Promise<string> {
  const [completion] = /kafkats completion [\w ]+/.exec(line) ?? []
  if (completion !== undefined) return completion
  if (line.startsWith('kafkats bench'))
    return line
      .replaceAll(' --rounds 1', '')
      .replaceAll(/--size \w+/g, '--size 128KiB --rounds 1')
      .replace(/--records \d+/, '--records 100 --rounds 1')
  if (line.startsWith('kafkats serve'))
    return `${line.replaceAll(/ --listen \S+| -- .*/g, '')} --listen 127.0.0.1:0 -- echo done | cat`
  if (line.includes('old.example')) {
    const { address } = await served({ topics: { orders: {} } })
    return runnable(line.replace(/old\.example:\d+/, `127.0.0.1:${address.port}`))
  }
  if (line.includes('kafka.example')) {
    const topics = { orders: {}, ...(line.includes('orders.dlq') && { 'orders.dlq': {} }) }
    const { address } = await served({ topics: line.includes(' restore ') ? {} : topics })
    // An empty topic would give `read` nothing to print.
    if (line.startsWith('kafkats read'))
      await succeeds(Append, '-b', `127.0.0.1:${address.port}`, '-t', 'orders', '--value=paid')
    return line
      .replace(/kafka\.example:\d+/, `127.0.0.1:${address.port}`)
      .replace('mirror backup', 'mirror new')
  }
  if (!line.includes('tcp:')) return line
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1')
  atEndOfTest(() => void server.close())
  await once(server, 'listening')
  return line.replace(/tcp:\S+/, `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`)
}

test.each(files)('the examples of %s run', async (file) => {
  const module = (await import(pathToFileURL(join(COMMANDS, file)).href)) as {
    readonly default: typeof Command
  }
  const { examples, args, flags, baseFlags, strict } = module.default
  for (const example of examples) {
    const line = (typeof example === 'string' ? example : example.command).replaceAll(
      '<%= config.bin %>',
      'kafkats',
    )
    expect(line).not.toMatch(/fixtures|\/tmp/)
    if (!line.includes('kafkats')) continue
    if (NOT_RUN.test(line)) {
      await Parser.parse(shellWords(line).slice(2), {
        args,
        strict,
        flags: { ...baseFlags, ...flags },
      })
      continue
    }
    // Only a process of its own knows the other commands.
    const command = (await runnable(line)) + (/^(help|completion)/.test(file) ? ' | cat' : '')
    const page = exampleDir(command)
    const output = await page.run(command)
    expect([command, page.exitStatus, output]).toEqual([command, 0, output])
    expect(output, command).not.toBe('')
  }
})

test('the jobs on the first page of the help run in an empty directory', async () => {
  const page = new PageDir()
  for (const [, line] of JOBS) {
    const output = await page.run(await runnable(`kafkats ${line}`))
    expect([line, page.exitStatus, output]).toEqual([line, 0, output])
  }
})
