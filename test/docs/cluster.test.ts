import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { MiniController } from '../support/kafka/mini-controller.ts'
import { shownCommands } from '../support/shown-commands.ts'
import { BIN } from '../support/run-bin.ts'

const PAGE = 'docs/cluster.md'

test('a broker joins a cluster as the page shows, and leaves it', async () => {
  const [shown, ...others] = shownCommands(PAGE)
  expect(others).toEqual([])
  const controller = await MiniController.start()
  const { host, port } = controller.address
  const [, ...argv] = (shown?.command ?? '')
    .replace('127.0.0.1:9094', '127.0.0.1:0')
    .replace('127.0.0.1:9093', `${host}:${port}`)
    .split(' ')
    .map((word) => word.replace('/srv', temporaryDir()))
  const child = spawn(process.execPath, [BIN, ...argv])
  let said = ''
  child.stderr.on('data', (text) => (said += String(text)))
  const [listening] = (await once(child.stdout, 'data')) as [Buffer]
  child.kill('SIGTERM')
  expect(await once(child, 'exit')).toEqual([0, null])
  const withoutChance = (text: string): string =>
    text
      // On a machine with other work a step of the start may take long.
      .replaceAll(/^waiting .*\n/gm, '')
      .replace(/\/[^:\n]+broker-4/, '')
      .replace(/\d+ ms|\d\.\d s/, '')
      .replace(/:\d{4,5}\b/, '')
  expect(withoutChance(said + String(listening))).toBe(
    withoutChance(`${shown?.output.trimEnd() ?? ''}\n`),
  )
})
