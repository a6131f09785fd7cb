import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { BIN } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

/** The exit status of `import < FILE`, after another program has read `skipped` of that file. */
async function importRedirected(argv: string[], text: string, skipped = ''): Promise<unknown> {
  const path = join(temporaryDir(), 'rows')
  writeFileSync(path, skipped + text)
  const fd = openSync(path, 'r')
  readSync(fd, Buffer.alloc(skipped.length))
  const child = spawn(process.execPath, [BIN, 'import', ...argv], {
    stdio: [fd, 'ignore', 'ignore'],
  })
  closeSync(fd)
  return (await once(child, 'close'))[0]
}

test.each(['', '{"value":"skipped"}\n'])(
  'a file on stdin reaches a cluster whole or not at all, from behind %j',
  async (skipped) => {
    const broker = await served({ topics: { orders: { partitions: 1 } } })
    const to = ['-b', addressOf(broker), '--topic', 'orders']
    const rows = '{"value":"a"}\n{"value":"b"}\n'
    expect(await importRedirected(to, `${rows}no JSON\n`, skipped)).toBe(1)
    expect(await importRedirected(to, rows, skipped)).toBe(0)
    expect((await runCommand(Read, [...to, '--template', '%s'])).stdout).toBe('ab')
  },
)
