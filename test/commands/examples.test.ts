import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { part } from '../support/part.ts'
import { exampleFolder, ROOT } from '../support/shown-commands.ts'

const COMMANDS = join(ROOT, 'src/commands')

/** They need a cluster, a listener or a shell that stays, or go on until they are stopped. Their tests are elsewhere. */
const ELSEWHERE =
  /^kafkats (serve|completion|autocomplete|bench|help)|^source|^fpath|kafka\.example|tcp:/

const files = readdirSync(COMMANDS, { recursive: true, encoding: 'utf8' }).filter((name) =>
  name.endsWith('.ts'),
)

test.each(part(files, 5))('the examples of %s run as written', async (file) => {
  const module = (await import(pathToFileURL(join(COMMANDS, file)).href)) as {
    readonly default: { readonly examples: readonly { readonly command: string }[] }
  }
  for (const example of module.default.examples) {
    const command = example.command.replaceAll('<%= config.bin %>', 'kafkats')
    expect(command).not.toMatch(/fixtures|\/tmp/)
    if (ELSEWHERE.test(command)) continue
    const page = exampleFolder(command)
    const output = await page.run(command)
    // The settings of the indexes are not known, so there is something to do.
    const status = command === 'kafkats recover data/orders-0 --dry-run' ? 3 : 0
    expect([command, page.exitStatus, output]).toEqual([command, status, output])
    expect(output, command).not.toBe('')
  }
})
