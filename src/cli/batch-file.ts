/**
 * On Windows npm, mvn and gradlew are batch files, which only cmd.exe runs. cross-spawn 7.0.6 is not used for them: it escapes
 * for one pass of cmd.exe, but npm.cmd makes a second, in which a quote in an argument lets the rest run as a command.
 */
import { existsSync } from 'node:fs'
import { delimiter, extname, resolve } from 'node:path'
import { InvalidArgumentError } from '../base/errors.ts'
import { windowsQuoted } from '../base/text/shell-quoted.ts'

const BATCH_EXTENSIONS = ['.bat', '.cmd']
const EXTENSIONS = ['.com', '.exe', ...BATCH_EXTENSIONS]
/** cmd.exe has no escape for a percent sign. An empty part of a variable after it keeps it from beginning a name. */
const PERCENT = '%%cd:~,%'

/** The path of the batch file that cmd.exe would run for a command; undefined if it would find a program, or nothing. */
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
 * The verbatim arguments with which cmd.exe runs a batch file, and leaves its arguments as text.
 * @throws InvalidArgumentError for a line break, at which cmd.exe would drop the rest
 */
export function cmdArguments(file: string, args: readonly string[]): string[] {
  if (args.some((word) => /[\r\n]/.test(word)))
    throw new InvalidArgumentError(
      `${file} is a batch file, which takes no argument with a line break`,
    )
  // A batch file sees the quotes when it compares an argument, so plain words get none.
  const words = [file, ...args].map((word) =>
    /^[\w@+:./\\-]+$/.test(word) ? word : windowsQuoted(word).replaceAll('%', PERCENT),
  )
  // The registry could otherwise run a command first, turn off parts of variables, or turn on !NAME!.
  return ['/d', '/e:on', '/v:off', '/s', '/c', `"${words.join(' ')}"`]
}
