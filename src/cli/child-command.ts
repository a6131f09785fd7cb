/**
 * Runs the user's program for `kafkats serve DIR -- COMMAND`, as a child process beside the broker.
 */
import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { constants } from 'node:os'
import { InvalidArgumentError } from '../base/errors.ts'
import { messageOf } from '../base/platform/system-errors.ts'
import { isWindows } from '../base/platform/system.ts'
import { cmdArguments, findBatchFile } from './windows-batch-file.ts'
import { STOP_SIGNALS } from './signals.ts'

/**
 * The exit statuses that shells use for a command that does not exist (127), and for one that
 * cannot be started (126).
 */
const NOT_FOUND = 127
const NOT_STARTED = 126
/** A shell reports this value plus the signal's number for a command that a signal has ended. */
const SIGNALED = 128

/**
 * Splits a command line at the first `--` into our own arguments and the child's command, which is
 * undefined if there is no `--`.
 * @throws InvalidArgumentError if nothing follows the `--`
 */
export function splitAtDashes(argv: readonly string[]): {
  readonly own: string[]
  readonly command: readonly string[] | undefined
} {
  const at = argv.indexOf('--')
  if (at === -1) return { own: [...argv], command: undefined }
  const command = argv.slice(at + 1)
  if (command.length === 0) throw new InvalidArgumentError('there is no command after --')
  return { own: argv.slice(0, at), command }
}

/**
 * Runs a command with this process's standard streams and the additional variables of `env`, and
 * forwards stop signals to it. Resolves to its exit status as a shell reports it, which is 128 plus
 * the signal's number if a signal ended it.
 *
 * @param onError receives the reason if the command could not be started
 */
export function runChild(
  [command = '', ...args]: readonly string[],
  env: Readonly<Record<string, string>>,
  onError: (reason: string) => void,
): Promise<number> {
  return new Promise((done) => {
    const child = start(command, args, {
      stdio: 'inherit',
      env: { ...environmentOfUser(), ...env },
    })
    const pass = (signal: NodeJS.Signals): void => {
      // On Windows every signal comes from the console, which sends it to the child too, and kill()
      // would end the child at once.
      if (isWindows()) return
      // A terminal sends Ctrl-C to the child itself. A second SIGINT from us would make test
      // runners give up at once.
      if (signal !== 'SIGINT' || !process.stdin.isTTY) child.kill(signal)
    }
    for (const signal of STOP_SIGNALS) process.on(signal, pass)
    const finish = (status: number): void => {
      for (const signal of STOP_SIGNALS) process.off(signal, pass)
      done(status)
    }
    child.once('error', (error: NodeJS.ErrnoException) => {
      onError(messageOf(error))
      finish(error.code === 'ENOENT' ? NOT_FOUND : NOT_STARTED)
    })
    child.once('exit', (status, signal) => {
      finish(status ?? SIGNALED + (signal === null ? 0 : constants.signals[signal]))
    })
  })
}

/**
 * Returns the environment as the user had it. The launcher of a release archive
 * (scripts/archive/launcher.sh) appends a directory to LD_LIBRARY_PATH that is meant only for its
 * own Node, so that directory is removed again.
 */
function environmentOfUser(): NodeJS.ProcessEnv {
  const { KAFKATS_LIBRARY_PATH: packed, ...env } = process.env
  if (packed === undefined) return env
  const dirs = env['LD_LIBRARY_PATH']?.split(':').filter((dir) => dir !== packed) ?? []
  return { ...env, LD_LIBRARY_PATH: dirs.length > 0 ? dirs.join(':') : undefined }
}

function start(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
  const batchFile = isWindows() ? findBatchFile(command) : undefined
  if (batchFile === undefined) return spawn(command, args, options)
  const cmd = process.env['ComSpec'] ?? 'cmd.exe'
  return spawn(cmd, cmdArguments(batchFile, args), { ...options, windowsVerbatimArguments: true })
}
