/** Finds the package `kerberos`. Users install it themselves, because it may need a compiler. */
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { InvalidConfigError } from '../../../base/errors.ts'
import { MODULE_URL, nodeRequire } from '../../../base/platform/packaged-files.ts'
import { errorCodeOf } from '../../../base/platform/system-errors.ts'
import { isWindows } from '../../../base/platform/system.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'

/** npm's default prefix for global packages. In the archive, it is the archive's own directory. */
const NODE_PREFIX = join(dirname(process.execPath), isWindows() ? '' : '..')

/**
 * Returns the package's entry file. Node's search covers a project, a global installation and
 * NODE_PATH. The global packages of the running Node come next, for a clone and the archive.
 * @throws InvalidConfigError if the package is not installed
 */
export function findKerberosPackage(): string {
  const global = join(NODE_PREFIX, isWindows() ? '' : 'lib', 'node_modules/kerberos')
  for (const name of ['kerberos', global]) {
    try {
      return nodeRequire.resolve(name)
    } catch (error) {
      if (errorCodeOf(error) !== 'MODULE_NOT_FOUND') throw error
    }
  }
  throw new InvalidConfigError(
    'a login with GSSAPI (Kerberos) needs the npm package kerberos, which is not installed',
    { hint: installationHint() },
  )
}

/** Returns the command that installs the package where this installation of kafkats finds it. */
export function installationHint(): string {
  const [, prefix = NODE_PREFIX] =
    /^(.*)\/lib\/node_modules\/kafkats\//.exec(fileURLToPath(MODULE_URL)) ?? []
  return `install it with this command:\n  npm install --global --prefix ${shellQuoted(prefix)} --allow-scripts=kerberos kerberos`
}
