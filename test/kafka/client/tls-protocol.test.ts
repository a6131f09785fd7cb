import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import Serve from '../../../src/commands/serve.ts'
import Topics from '../../../src/commands/topics.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'
import { served } from '../../support/server/served.ts'

function saved(content: string): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, content)
  return file
}

const LOGIN = ['--sasl-user', 'ada', '--sasl-password-file', saved('ada')]

it.each(['SASL_SSL', 'ssl'])('nothing is sent to %s:// without TLS', async (protocol) => {
  let connections = 0
  const address = `${protocol}://127.0.0.1:${await listenForTest(createServer(() => connections++))}`
  const file = ['--command-config', saved('security.protocol=SASL_PLAINTEXT\n')]
  const dir = join(temporaryDir(), 'new')
  for (const run of [
    await runCommand(Topics, ['-b', address, ...LOGIN]),
    await runCommand(Read, ['-b', address, '--topic', 't', ...LOGIN, ...file]),
    await runCommand(Mirror, [dir, '-b', address, '--once', '--keep', '1d', ...LOGIN]),
    await runCommand(Serve, [dir, '--bootstrap-controller', address, '--node-id', '2', ...LOGIN]),
  ]) {
    expect(run.stderr).toContain(
      `begins with ${protocol}://, but the connection would not be encrypted`,
    )
    expect(run.exitStatus).toBe(2)
  }
  expect(connections).toBe(0)
})

it('TLS may come from a flag or from the file', async () => {
  const { cert, key, certFile } = makeCertificate(temporaryDir())
  const broker = await served({ tls: { cert, key } })
  const file = saved(`security.protocol=SSL\nssl.ca.location=${certFile}\n`)
  for (const flags of [
    ['--tls-ca', certFile],
    ['--command-config', file],
  ]) {
    const run = await runCommand(Topics, [
      '-b',
      `SSL://${broker.bootstrapServers.join()}`,
      ...flags,
    ])
    expect(run.exitStatus, run.output).toBe(0)
  }
})
