import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { skipProxyOnLoopback } from '../support/loopback.ts'
import { avro, servedRegistry } from '../support/server/registry.ts'
import { served } from '../support/server/served.ts'
import { difference, PageDir, ROOT, shownCommands } from '../support/shown-commands.ts'

skipProxyOnLoopback()

const PAGE = 'docs/mirror.md'
const EXAMPLE = /(kafka|new)\.example:9092/

/** As in pages.test.ts, with brokers in the place of the examples'. */
it('every command prints what the page shows', async () => {
  const broker = await served({ dir: join(ROOT, 'fixtures/broker-4.1.0'), readOnly: true })
  const target = await served()
  const [registry, newRegistry] = [await servedRegistry(), await servedRegistry()]
  await registry.ask('POST /subjects/payments-value/versions', avro('Payment'))
  const dir = new PageDir()
  let text = readFileSync(join(ROOT, PAGE), 'utf8')
  for (const { command, output, source } of shownCommands(PAGE)) {
    const [example = '', name] = EXAMPLE.exec(command) ?? []
    const address = (name === 'new' ? target : broker).bootstrapServers.join()
    const { schemaRegistryUrl = '' } = (name === 'new' ? newRegistry : registry).broker
    const line = command.replace(EXAMPLE, address).replace(/http:\S+/, schemaRegistryUrl)
    const printed = (await dir.run(line)).replace(address, example)
    expect(dir.exitStatus, command).toBe(0)
    const problem = difference(output, printed)
    const writes = process.env['WRITE_DOCS'] === '1' && !output.includes('…')
    if (!writes) expect.soft(problem, `$ ${command}`).toBeUndefined()
    else if (problem !== undefined)
      text = text.replace(`${source}${output}`, () => `${source}${printed}`)
  }
  if (process.env['WRITE_DOCS'] === '1') writeFileSync(join(ROOT, PAGE), text)
})
