/**
 * Runs Windows batch files for cli/child-command.ts. On Windows, npm, mvn and gradlew are batch
 * files, which only cmd.exe can run.
 *
 * cross-spawn 7.0.6 is not used for them. It escapes arguments for one pass of cmd.exe, but npm.cmd
 * makes a second pass, in which a quote in an argument lets the rest run as a command.
 */
import { existsSync } from 'node:fs'
import { delimiter, extname, resolve } from 'node:path'
import { InvalidArgumentError } from '../base/errors.ts'
import { windowsQuoted } from '../base/text/shell-quoted.ts'

const BATCH_EXTENSIONS = ['.bat', '.cmd']
const EXTENSIONS = ['.com', '.exe', ...BATCH_EXTENSIONS]
/**
 * The replacement for a percent sign, for which cmd.exe has no escape. The sign is followed by an
 * empty substring of the variable `cd`, which keeps it from beginning a variable's name.
 */
const PERCENT = '%%cd:~,%'

/**
 * Returns the path of the batch file that cmd.exe would run for `command`, or undefined if cmd.exe
 * would find an executable or nothing.
 */
export function findBatchFile(command: string): string | undefined {
  const searched = /[\\/]/.test(command) ? [] : (process.env['PATH'] ?? '').split(delimiter)
  const names = hasExtension(command, EXTENSIONS)
    ? [command]
    : EXTENSIONS.map((each) => command + each)
  const found = ['.', ...searched]
    .flatMap((dir) => names.map((name) => resolve(dir.replaceAll('"', ''), name)))
    .find((path) => existsSync(path))
  return found !== undefined && hasExtension(found, BATCH_EXTENSIONS) ? found : undefined
}

function hasExtension(path: string, extensions: readonly string[]): boolean {
  return extensions.includes(extname(path).toLowerCase())
}

/**
 * Returns the arguments for cmd.exe that run a batch file and pass `args` to it as literal text.
 * They must be given to cmd.exe verbatim, without further quoting.
 * @throws InvalidArgumentError if an argument has a line break, at which cmd.exe would drop the
 * rest
 */
export function cmdArguments(file: string, args: readonly string[]): string[] {
  if (args.some((word) => /[\r\n]/.test(word)))
    throw new InvalidArgumentError(
      `${file} is a batch file, which takes no argument with a line break`,
    )
  // A batch file sees the quotes when it compares an argument, so plain words are left unquoted.
  const words = [file, ...args].map((word) =>
    /^[\w@+:./\\-]+$/.test(word) ? word : windowsQuoted(word).replaceAll('%', PERCENT),
  )
  // The switches override settings in the Windows registry: /d disables AutoRun commands, /e:on
  // enables the substrings that `PERCENT` needs, and /v:off disables the expansion of !NAME!.
  return ['/d', '/e:on', '/v:off', '/s', '/c', `"${words.join(' ')}"`]
}
