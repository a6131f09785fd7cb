import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import type { CompressionType } from '../../../src/records/compression.ts'
import { part } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { BIN } from '../../support/run-bin.ts'

const VALUE_BYTES = 64 * 1024 * 1024
const MAX_KIB = 256 * 1024

/** A small segment with one value of 64 MiB. */
function partition(compressionType: CompressionType, value: Buffer): string {
  const dir = join(temporaryDir(), 'orders-0')
  const builder = new BatchBuilder({ compressionType })
  builder.append(1n, { key: null, value })
  mkdirSync(dir)
  writeFileSync(join(dir, '00000000000000000000.log'), builder.build() ?? '')
  return dir
}

/** Characters that text has to escape, and what takes many times its size when it is parsed. */
const VALUES = {
  lines: () => Buffer.alloc(VALUE_BYTES, '\n'),
  'JSON text': () => Buffer.from(`{"a": "${'\\n'.repeat(VALUE_BYTES / 2 - 5)}"}`),
  'JSON list': () => Buffer.from(`[${'1,'.repeat(VALUE_BYTES / 2 - 2)} 1]`),
}

const COMMANDS = [
  ['lines', 'gzip', 'read', []],
  ['lines', 'gzip', 'read', ['--format', 'ndjson']],
  ['lines', 'gzip', 'read', ['--value-decoder', 'string']],
  ['lines', 'gzip', 'read', ['--value-decoder', 'string', '--format', 'ndjson']],
  ['lines', 'gzip', 'dump', ['--print-data-log']],
  ['lines', 'gzip', 'dump', ['--format', 'kafka', '--print-data-log']],
  ['lines', 'gzip', 'export', ['--format', 'csv']],
  ['lines', 'gzip', 'export', ['--format', 'ndjson']],
  ['lines', 'gzip', 'export', ['--output', 'records.parquet']],
  ['lines', 'snappy', 'redact', ['--output', 'copy']],
  ['lines', 'zstd', 'redact', ['--output', 'copy']],
  ['JSON text', 'gzip', 'read', ['--value-decoder', 'json']],
  ['JSON text', 'gzip', 'read', ['--value-decoder', 'json', '--format', 'ndjson']],
  ['JSON list', 'gzip', 'read', ['--value-decoder', 'json', '--format', 'ndjson']],
  ['JSON list', 'gzip', 'export', ['--value-decoder', 'json', '--format', 'csv']],
] as const

/** On Linux `maxRSS` begins with what the process held that started this one. */
const mostKib = `function mostKib(file) {
  const fs = require('node:fs')
  const status = '/proc/self/status'
  const own = fs.existsSync(status) && /VmHWM:\\s+(\\d+)/.exec(fs.readFileSync(status, 'utf8'))
  fs.writeFileSync(file, String(own ? own[1] : process.resourceUsage().maxRSS))
}`

it.each(part(COMMANDS, 8))(
  'of a large value (%s, %s) %s %j takes at most four times the memory',
  async (content, codec, name, flags) => {
    const dir = partition(codec, VALUES[content]())
    const directory = temporaryDir()
    const usage = join(directory, 'usage')
    const hook = join(directory, 'hook.cjs')
    writeFileSync(hook, `${mostKib};process.on('exit', () => mostKib(${JSON.stringify(usage)}))`)
    const child = spawn(process.execPath, ['--require', hook, BIN, name, dir, ...flags], {
      cwd: directory,
      stdio: 'ignore',
    })
    const [status] = (await once(child, 'exit')) as [number | null]
    expect(status).toBe(0)
    expect(Number(readFileSync(usage, 'utf8'))).toBeLessThan(MAX_KIB)
  },
)
