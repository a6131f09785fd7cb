import { type ChildProcess, spawn, type SpawnOptions } from 'node:child_process'
import { constants } from 'node:os'
import { InvalidArgumentError } from '../base/errors.ts'
import { messageOf } from '../base/platform/system-errors.ts'
import { isWindows } from '../base/platform/system.ts'
import { cmdArguments, findBatchFile } from './batch-file.ts'
import { STOP_SIGNALS } from './signals.ts'

/** What shells answer for a command that is not there, and for one that cannot be started. */
const NOT_FOUND = 127
const NOT_STARTED = 126
/** Added to the number of the signal that ended a command. */
const SIGNALED = 128

/** What belongs to a command of ours, and the command after `--`. @throws InvalidArgumentError if nothing follows */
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
 * Runs a command with this process's streams and more environment, and passes signals on to it. Resolves to its exit status as a
 * shell reports it: 128 and the signal's number if one ended it.
 *
 * @param onError receives why it could not be started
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
      // On Windows every signal comes from the console, which tells the command too, and kill() would end it at once.
      if (isWindows()) return
      // Ctrl-C in a terminal reaches the command without us; twice would make test runners give up at once.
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

/** The launcher of an archive appends a directory to the library path, which is meant for its own Node alone. */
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
