import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import Append from '../../src/commands/append.ts'
import Import from '../../src/commands/import.ts'
import Read from '../../src/commands/read.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { type CommandRun, runCommand } from './run-command.ts'

const EXTENSIONS = { avro: 'avsc', protobuf: 'proto', 'json-schema': 'json' }

export type SchemaFormat = keyof typeof EXTENSIONS

export function avroRecord(types: Record<string, unknown>, name = 'Order'): object {
  return {
    type: 'record',
    name,
    fields: Object.entries(types).map(([name, type]) => ({ name, type })),
  }
}

export function logical(type: string, logicalType: string, more: object = {}): object {
  return { type, logicalType, ...more }
}

/** @param records each is KEY:VALUE in hex */
export async function appendHex(dir: string, ...records: string[]): Promise<void> {
  await runCommand(Append, [dir, '-K', ':', '--encoding=hex'], { stdin: records.join('\n') })
}

/** A new partition whose values have one schema, with the id 7. */
export class SchemaLog {
  readonly root = temporaryDir()
  readonly dir = join(this.root, 'orders-0')
  readonly schema: string
  /** The flags with which `read` and `export` decode its values. */
  readonly decoding: readonly string[]

  constructor(format: SchemaFormat, schema: unknown) {
    const text = format === 'protobuf' ? String(schema) : JSON.stringify(schema)
    this.schema = this.file(`7.${EXTENSIONS[format]}`, text)
    this.decoding = ['--value-decoder', format, '--value-schema', this.schema]
  }

  file(name: string, text: string): string {
    writeFileSync(join(this.root, name), text)
    return join(this.root, name)
  }

  append(stdin: string | Uint8Array, ...flags: string[]): Promise<CommandRun> {
    return runCommand(Append, [this.dir, '--value-schema', this.schema, ...flags], { stdin })
  }

  appendValues(...values: string[]): Promise<CommandRun> {
    return this.append(values.map((json) => `{"value":${json}}\n`).join(''), '--input', 'ndjson')
  }

  import(...words: string[]): Promise<CommandRun> {
    return runCommand(Import, [this.dir, '--value-schema', this.schema, ...words])
  }

  async read(...flags: string[]): Promise<string> {
    const { stdout, stderr } = await runCommand(Read, [this.dir, ...this.decoding, ...flags])
    expect(stderr).toBe('')
    return stdout
  }

  /** The bytes of each value after the id of its schema, in hex. */
  async stored(): Promise<string[]> {
    const { stdout } = await runCommand(Read, [this.dir, '--format=ndjson', '--encoding=hex'])
    return [...stdout.matchAll(/"value":"0000000007(\w*)"/g)].map(([, hex = '']) => hex)
  }

  /** The JSON of each value, as it is printed. */
  async values(): Promise<string[]> {
    const lines = (await this.read('--format', 'ndjson')).split('\n').slice(0, -1)
    return lines.map((line) => /"value":(.*),"headers":/s.exec(line)?.[1] ?? '')
  }
}
