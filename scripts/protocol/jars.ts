import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseSchema, type Schema } from './schema.ts'
import { selectMessages } from './selection.ts'

/** The release of Kafka whose schemas the codecs are generated from. */
export const PROTOCOL_RELEASE = '4.4.0'

const SETUP = fileURLToPath(new URL('../../test/interop/oracle/setup.sh', import.meta.url))
const JARS =
  /^kafka-(clients|(?:group|share|transaction)-coordinator|metadata|raft|storage)-(\d[\d.]*)\.jar$/

/** The directory of the jars of {@link PROTOCOL_RELEASE}, which the setup of the tests' oracle fetches. */
export function libsDir(): string {
  const env = { ...process.env, KAFKA_VERSION: PROTOCOL_RELEASE }
  const classPath = execFileSync('bash', [SETUP], { encoding: 'utf8', env })
  return classPath.trim().replace(/\/\*:.*$/, '')
}

export interface Schemas {
  /** Of all messages, by name. */
  readonly all: ReadonlyMap<string, Schema>
  /** Those that get a codec, in the order of selection.ts. */
  readonly selected: readonly Schema[]
  /** Of Kafka. */
  readonly version: string
}

/** The schemas in the jars of `libs`. Needs a JDK, whose `jar` opens them. */
export function readSchemas(libs: string): Schemas {
  const all = new Map<string, Schema>()
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-schemas-'))
  let version = ''
  try {
    for (const jar of readdirSync(libs)) {
      const match = JARS.exec(jar)
      if (match === null) continue
      version = match[2] ?? ''
      execFileSync('jar', ['xf', join(libs, jar), 'common/message', 'common/metadata', 'message'], {
        cwd: dir,
      })
    }
    const files = readdirSync(dir, { recursive: true, encoding: 'utf8' })
    for (const file of files.filter((name) => name.endsWith('.json'))) {
      const schema = parseSchema(readFileSync(join(dir, file), 'utf8'))
      if (schema !== undefined) all.set(schema.name, schema)
    }
  } finally {
    rmSync(dir, { recursive: true })
  }
  return { all, selected: selectMessages(all), version }
}
