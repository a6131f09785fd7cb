import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { parseJsonExact } from '../../src/base/text/exact-json.ts'
import Append from '../../src/commands/append.ts'
import Read from '../../src/commands/read.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { EXHAUSTIVE, SEED } from '../support/part.ts'
import { runCommand } from '../support/run-command.ts'

const HERE = fileURLToPath(new URL('serializers', import.meta.url))
const SETUP = [join(HERE, '../clients/setup-python.sh'), '', join(HERE, 'requirements.txt')]
const python = execFileSync('bash', SETUP, { encoding: 'utf8' }).trim()
const SCHEMAS = EXHAUSTIVE ? 500 : 15

async function append(lines: string[], ...words: string[]): Promise<string> {
  const { stderr, exitStatus } = await runCommand(Append, words, { stdin: lines.join('\n') })
  expect(exitStatus, stderr).toBe(0)
  return stderr
}

async function read(...words: string[]): Promise<string[]> {
  return (await runCommand(Read, [...words, '--format=ndjson'])).stdout.trimEnd().split('\n')
}

const valueOf = (line: string) => (parseJsonExact(line) as { value: unknown }).value

test.each([
  ['avro', '7.avsc'],
  ['protobuf', '7.proto'],
])(
  "kafkats and Python's library of %s read each other's random records",
  async (format, file) => {
    const logDir = temporaryDir()
    const words = ['-B', join(HERE, 'judge.py'), format, logDir, `${SEED}`, `${SCHEMAS}`]
    const judge = (...more: string[]) =>
      execFileSync(python, [...words, ...more], { encoding: 'utf8', stdio: 'pipe' })
    judge()
    let count = 0
    for (let number = 0; number < SCHEMAS; number++) {
      const at = (name: string) => join(logDir, `${number}`, name)
      const schema = `--value-schema=${at(file)}`
      const records = JSON.parse(readFileSync(at('records.json'), 'utf8')) as Record<
        'hex' | 'printed' | 'native',
        string
      >[]
      await append(
        records.map(({ hex }) => hex),
        at('theirs-0'),
        '--value-encoding=hex',
      )
      const lines = await read(at('theirs-0'), schema, `--value-decoder=${format}`)
      expect(lines.map(valueOf), `schema ${number}`).toEqual(
        records.map(({ printed }) => parseJsonExact(printed)),
      )

      const flags = [at('ours-0'), schema, '--input=ndjson']
      // A note with a line would be a guess.
      expect(await append(lines, ...flags)).not.toContain('Note: line')
      await append(
        records.map(({ native }) => native),
        ...flags,
        '--native-json',
      )
      const written = await read(at('ours-0'), '--encoding=hex')
      writeFileSync(at('written.json'), JSON.stringify(written.map(valueOf)))
      count += 2 * records.length
    }
    expect(judge('check')).toBe(`${count}\n`)
  },
  1_800_000,
)
