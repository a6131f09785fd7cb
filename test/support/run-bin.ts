import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { devBundle } from '../../scripts/dev-bundle.js'
import { type CommandRun, UNWRAPPED_COLUMNS } from './run-command.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

// The bundle is made before the first test of a file, because a test may start a process under limits that bundling exceeds.
process.env['KAFKATS_DEV_BUNDLE'] ??= devBundle()

/** The command line, for Node to run. */
export const BIN = join(ROOT, 'bin/dev.js')

/** Runs the whole command line in its own process. Only for what needs a process. */
export async function runBin(
  argv: readonly string[],
  options: {
    readonly input?: string | Uint8Array
    readonly env?: Readonly<Record<string, string>>
    readonly cwd?: string
    /** Width to lay out for; lines do not break unless it is given. */
    readonly columns?: number
  } = {},
): Promise<CommandRun> {
  const child = spawn(process.execPath, [BIN, ...argv], {
    cwd: options.cwd ?? ROOT,
    env: {
      ...process.env,
      NODE_ENV: 'production',
      NO_COLOR: '1',
      OCLIF_COLUMNS: String(options.columns ?? UNWRAPPED_COLUMNS),
      ...options.env,
    },
  })
  const out: Buffer[] = []
  const err: Buffer[] = []
  const both: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => void [out, both].map((list) => list.push(chunk)))
  child.stderr.on('data', (chunk: Buffer) => void [err, both].map((list) => list.push(chunk)))
  // A command that takes no input may end before the input is written.
  child.stdin.on('error', () => undefined)
  child.stdin.end(options.input ?? '')
  const [status] = (await once(child, 'close')) as [number | null]
  const stdoutBytes = Buffer.concat(out)
  return {
    stdout: stdoutBytes.toString(),
    stderr: Buffer.concat(err).toString(),
    output: Buffer.concat(both).toString(),
    stdoutBytes,
    exitStatus: status ?? -1,
  }
}
