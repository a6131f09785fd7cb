import { checksumImplementation } from '../base/bytes/checksum.ts'

/** Which commands start with the code that V8 compiled in an earlier run. */
export interface CodeStatus {
  /** The commands whose stored code fits this build, this Node and its flags. */
  readonly commands: readonly string[]
  /** Whether the other commands will store theirs. */
  readonly canStore: boolean
}

/**
 * The line that `bin/run.js` prints, which code computes checksums on this machine, where the pages are that help and errors name,
 * and which commands start with stored code.
 *
 * @param root directory of the package, with a slash at its end
 */
export function verboseVersion(
  { name, version }: { name: string; version: string },
  root: string,
  code: CodeStatus,
): string {
  return [
    `${name}/${version} ${process.platform}-${process.arch} node-${process.version}`,
    `CRC-32C: ${checksumImplementation()}`,
    `docs: ${root}docs`,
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
