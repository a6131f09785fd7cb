import { checksumImplementation } from '../base/bytes/checksum.ts'

/**
 * The state of V8's code cache, in which a command stores its compiled code so that it starts
 * faster the next time.
 */
export interface CodeStatus {
  /** The commands whose stored code fits this build, this Node and its flags. */
  readonly commands: readonly string[]
  /** Whether the other commands can store their code. */
  readonly canStore: boolean
}

/**
 * Returns the verbose version text: the version line that `bin/run.js` prints, the CRC-32C
 * implementation in use, the directory of the documentation, and the commands that start with
 * cached code.
 *
 * @param packageDir the directory of the package, with a slash at its end
 */
export function verboseVersion(
  { name, version }: { name: string; version: string },
  packageDir: string,
  code: CodeStatus,
): string {
  return [
    `${name}/${version} ${process.platform}-${process.arch} node-${process.version}`,
    `CRC-32C: ${checksumImplementation()}`,
    `docs: ${packageDir}docs`,
    `compiled code: ${codeText(code)}\n`,
  ].join('\n')
}

function codeText({ commands, canStore }: CodeStatus): string {
  if (commands.length > 3) return `in use for ${commands.length} commands`
  if (commands.length > 0) return `in use for ${commands.join(', ')}`
  return canStore
    ? 'not in use yet; each command stores its own'
    : 'not in use, and commands cannot store it'
}
