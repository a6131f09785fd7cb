import { execFile, execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Read from '../../src/commands/read.ts'
import { startBroker } from '../../src/server/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { skipProxyOnLoopback } from '../support/loopback.ts'
import { runCommand } from '../support/run-command.ts'

skipProxyOnLoopback()

const HERE = fileURLToPath(new URL('serializers', import.meta.url))
const SETUP = [join(HERE, '../clients/setup-python.sh'), '', join(HERE, 'requirements.txt')]
const python = execFileSync('bash', SETUP, { encoding: 'utf8' }).trim()

test.each([
  ['avro', ['--value-subject=orders-value@1', '--value-subject=orders-value@2']],
  ['protobuf', ['--value-subject=orders-value', '--value-subject=orders-value#Value']],
  ['json-schema', ['--value-subject=orders-value']],
])(
  "Confluent's deserializer of %s reads what was read and appended again",
  async (kind, schemas) => {
    const broker = await startBroker({ schemaRegistry: { compatibility: 'NONE' } })
    onTestFinished(() => broker.close())
    const url = broker.schemaRegistryUrl ?? ''
    const run = async (script: string, ...words: string[]): Promise<string> =>
      (await promisify(execFile)(python, ['-B', join(HERE, script), url, kind, ...words])).stdout
    const lines = async (...words: string[]): Promise<string[]> =>
      (await runCommand(Read, [...words, '--format', 'ndjson'])).stdout.trimEnd().split('\n')
    const valuesOf = async (dir: string): Promise<string[]> =>
      (await lines(dir, '--encoding', 'base64')).map(
        (line) => (JSON.parse(line) as { value: string }).value,
      )
    const from = join(temporaryDir(), 'orders-0')
    const to = join(temporaryDir(), 'orders-0')
    await runCommand(Append, [from, '--input', 'ndjson'], {
      stdin: await run('write.py', '--valid-names'),
    })

    const decoded = await lines(from, '--value-decoder', kind, '--schema-registry', url)
    for (const [index, schema] of schemas.entries()) {
      const words = [to, '--input', 'ndjson', schema, '--schema-registry', url]
      const { stderr, exitStatus } = await runCommand(Append, words, {
        stdin: decoded[index] ?? '',
      })
      expect(exitStatus, stderr).toBe(0)
    }
    const theirs = (await valuesOf(from)).slice(0, schemas.length)
    const ours = await valuesOf(to)
    // Python puts blanks into JSON.
    if (kind !== 'json-schema') expect(ours).toEqual(theirs)
    const pairs = ours.map((value, index) => `${theirs[index]},${value}`)
    expect(await run('compare.py', ...pairs)).toBe(`${schemas.length}\n`)
  },
)
