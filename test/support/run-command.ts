import { Config, settings, type Command } from '@oclif/core'
import { Readable } from 'node:stream'
import { loadOptions } from '../../src/cli/run-cli.ts'

/** The result of a command. */
export interface CommandRun {
  readonly stdout: string
  readonly stderr: string
  /** stdout and stderr, in the order in which they were written. */
  readonly output: string
  /** stdout as bytes, for output that is not text. */
  readonly stdoutBytes: Buffer
  readonly exitStatus: number
}

/** `_run` is what the static `run` of a command calls, once it has loaded the configuration again. */
type CommandClass = (new (argv: string[], config: Config) => { _run(): Promise<unknown> }) & {
  id: string | undefined
}

let loaded: Promise<Config> | undefined

/** `Config.load`, once, because it reads the disk. It searches no commands: they are passed as classes. */
function config(): Promise<Config> {
  settings.enableAutoTranspile = false
  loaded ??= Config.load(loadOptions({ commands: './test/support/no-commands' }))
  return loaded
}

/** So many columns that no line breaks. At 80 columns the breaks depend on the lengths of paths. */
export const UNWRAPPED_COLUMNS = 10_000

/**
 * Runs a command class in this process, and catches stdout, stderr and the exit status. Lines do not break unless
 * `columns` is given. Only one command can run at a time, because the streams belong to the process.
 */
export async function runCommand(
  commandClass: abstract new (...args: never[]) => Command,
  argv: readonly string[] = [],
  options: {
    /** An iterable gives the input in pieces, as a pipe does. */
    readonly stdin?: string | Uint8Array | AsyncIterable<Buffer>
    /** Standard input and standard error are a terminal, where a command may ask. */
    readonly terminal?: boolean
    /** Width to lay out for. Only for tests of the layout itself. */
    readonly columns?: number | 'unset'
    /** Is called, after the command has written to stdout, with what it wrote. */
    readonly onStdout?: (text: string) => void
  } = {},
): Promise<CommandRun> {
  const loadedConfig = await config()
  const out: Buffer[] = []
  const err: Buffer[] = []
  const both: Buffer[] = []
  const releaseStdout = catchWrites(process.stdout, [out, both], options.onStdout)
  const { terminal: isTTY = false } = options
  const releaseStderr = catchWrites(process.stderr, [err, both], undefined, isTTY)
  const exitCode = process.exitCode
  const log = console.log
  const { columns } = settings
  settings.columns =
    options.columns === 'unset' ? undefined : (options.columns ?? UNWRAPPED_COLUMNS)
  process.exitCode = undefined
  // vitest's console does not go through process.stdout.
  console.log = (text = '') => process.stdout.write(`${String(text)}\n`)
  const releaseStdin = replaceProperty(
    process,
    'stdin',
    Object.assign(Readable.from(piecesOf(options.stdin)), {
      isTTY,
    }),
  )
  let exitStatus: number
  try {
    const Class = commandClass as unknown as CommandClass
    // The compiler puts an underscore before the name of a class that refers to itself.
    Class.id ??= commandClass.name.replace(/^_/, '').toLowerCase()
    await new Class([...argv], loadedConfig)._run()
    exitStatus = Number(process.exitCode ?? 0)
  } catch (error) {
    const status = (error as { oclif?: { exit?: number } }).oclif?.exit
    if (status === undefined) throw error
    exitStatus = status
  } finally {
    process.exitCode = exitCode
    settings.columns = columns
    console.log = log
    releaseStdout()
    releaseStderr()
    releaseStdin()
  }
  const stdoutBytes = Buffer.concat(out)
  return {
    stdout: stdoutBytes.toString(),
    stderr: Buffer.concat(err).toString(),
    output: Buffer.concat(both).toString(),
    stdoutBytes,
    exitStatus,
  }
}

/**
 * Adds what is written to `stream` to each of `lists` until the function it returns is called. Meanwhile the stream is a
 * terminal if `isTTY` says so, wherever the tests run.
 */
function catchWrites(
  stream: NodeJS.WriteStream,
  lists: readonly Buffer[][],
  onWrite?: (text: string) => void,
  isTTY = false,
): () => void {
  const write = (
    chunk: string | Uint8Array,
    encoding?: BufferEncoding | ((error?: Error) => void),
    callback?: (error?: Error) => void,
  ): boolean => {
    const bytes =
      typeof chunk === 'string'
        ? Buffer.from(chunk, typeof encoding === 'string' ? encoding : 'utf8')
        : Buffer.from(chunk)
    for (const list of lists) list.push(bytes)
    if (onWrite !== undefined) setImmediate(() => onWrite(bytes.toString()))
    const done = typeof encoding === 'function' ? encoding : callback
    if (done !== undefined) process.nextTick(done)
    return true
  }
  const restore = [replaceProperty(stream, 'write', write), replaceProperty(stream, 'isTTY', isTTY)]
  return () => {
    for (const each of restore) each()
  }
}

/** Replaces a property of an object until the function it returns is called. */
export function replaceProperty(object: object, name: string, value: unknown): () => void {
  const own = Object.getOwnPropertyDescriptor(object, name)
  Object.defineProperty(object, name, { configurable: true, writable: true, value })
  return () => {
    if (own === undefined) Reflect.deleteProperty(object, name)
    else Object.defineProperty(object, name, own)
  }
}

/** The words of a command line as a shell takes them, if no word has a quote in it. */
export function shellWords(line: string): readonly string[] {
  return (line.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replace(/^'(.*)'$/, '$1'))
}

function piecesOf(
  input: string | Uint8Array | AsyncIterable<Buffer> | undefined,
): Iterable<Buffer> | AsyncIterable<Buffer> {
  if (typeof input === 'string' || input instanceof Uint8Array) return [Buffer.from(input)]
  return input ?? []
}
