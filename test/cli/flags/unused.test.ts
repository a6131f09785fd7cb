import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

async function run(text: string, status = 0): Promise<{ stdout: string; stderr: string }> {
  const dir = join(FIXTURES, 'broker-4.1.0', 'keyed-0')
  const directory = temporaryDir()
  const address = /CLUSTER|URL/.test(text) ? `127.0.0.1:${(await served()).address.port}` : ''
  const places: Record<string, string> = {
    DIR: dir,
    LOG: join(dir, '00000000000000000000.log'),
    NEW: join(directory, 'new-0'),
    CLUSTER: address,
    URL: `http://${address}`,
  }
  const [name, ...argv] = text.split(' ').map((word) => places[word] ?? word)
  const command = (await import(`../../../src/commands/${name}.ts`)) as {
    default: Parameters<typeof runCommand>[0]
  }
  const { stdout, stderr, exitStatus } = await runCommand(command.default, argv, {
    stdin: '{"value":"a"}\n',
  })
  expect(exitStatus, stderr).toBe(status)
  if (status !== 0) expect(readdirSync(directory)).toEqual([])
  return { stdout: stdout.replaceAll(directory, ''), stderr }
}

test.each([
  ['append NEW LOG --input batches --as follower', '--encoding hex'],
  ['copy DIR NEW', '--fsync never'],
  ['copy DIR --topic t --bootstrap-server CLUSTER', '--broker-is-stopped'],
  ['dump LOG --print-data-log', '--encoding utf8'],
  ['dump LOG', '--kafka-version 3.9'],
  ['export DIR', '--force'],
  ['export DIR --format parquet -o NEW --value-as utf8', '--encoding hex'],
  ['import --topic t --bootstrap-server CLUSTER', '--fsync never'],
  ['import NEW', '--time-of-day text'],
  ['read DIR', '--ignore-case'],
  ['read DIR --decoder none', '--schema-registry URL'],
  ['recover DIR --salvage NEW', '--verbose'],
  ['segments DIR', '--remote-key id=key.pem'],
  ['topics --bootstrap-server CLUSTER', '--no-sign-request'],
  ['verify DIR --format ndjson', '--verbose'],
])('%s notes %s, which changes nothing', async (line, flag) => {
  const [plain, flagged] = [await run(line), await run(`${line} ${flag}`)]
  expect(plain.stderr).not.toContain('no effect')
  expect(flagged.stderr).toContain(`${flag.split(' ')[0]} has no effect`)
  expect(flagged.stdout === plain.stdout).toBe(true)
})

test.each([
  ['copy DIR NEW', '--batch-size 100'],
  ['copy DIR --topic t --bootstrap-server CLUSTER', '--fsync batch'],
  ['dump LOG --print-data-log', '--encoding hex'],
  ['dump LOG --print-data-log --format kafka', '--value-encoding base64'],
  ['dump LOG --print-data-log --format ndjson', '--skip-record-metadata'],
  ['import --topic t --bootstrap-server CLUSTER', '--fsync batch'],
])('%s refuses %s, because it would not give what that asks for', async (line, flag) => {
  const { stdout, stderr } = await run(`${line} ${flag}`, 2)
  expect(stderr).toContain(`${flag.split(' ')[0]} would have no effect`)
  expect(stdout).toBe('')
})
