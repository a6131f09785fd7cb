import { checksumImplementation } from '../base/bytes/checksum.ts'

/**
 * The line that `bin/run.js` prints, which code computes checksums on this machine, and where the pages are that help and errors name.
 * @param root directory of the package, with a slash at its end
 */
export function verboseVersion(
  { name, version }: { name: string; version: string },
  root: string,
): string {
  const system = `${process.platform}-${process.arch} node-${process.version}`
  return `${name}/${version} ${system}\nCRC-32C: ${checksumImplementation()}\ndocs: ${root}docs\n`
}
