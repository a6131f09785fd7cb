import { randomBytes } from 'node:crypto'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { diskFileSystem, leaveToDirOwner, SALT_SECRET_NAME } from '../../storage/index.ts'
import { StorageIoError } from '../../base/errors.ts'
import { isSystemError } from '../../base/platform/system-errors.ts'

const SECRET_BYTES = 32

/**
 * Reads or creates the secret from which the SCRAM salts of user names without a stored verifier
 * are derived. It is kept in the log directory, because a salt that changed at a restart would
 * reveal that the name has no verifier. If the log directory cannot be written, the secret lasts
 * only as long as the process.
 */
export function saltSecret(logDir: string, { readOnly }: { readonly readOnly: boolean }): Buffer {
  const path = join(logDir, SALT_SECRET_NAME)
  const kept = diskFileSystem.stat(path)
  if (kept?.isFile === true && kept.size === SECRET_BYTES) {
    return diskFileSystem.readFile(path, SECRET_BYTES)
  }
  const secret = randomBytes(SECRET_BYTES)
  if (readOnly) return secret
  try {
    rmSync(path, { force: true })
    writeFileSync(path, secret, { flag: 'wx', mode: 0o600, flush: true })
    leaveToDirOwner(path)
    diskFileSystem.syncDirectory(logDir)
  } catch (error) {
    // A full disk does not keep a broker from starting.
    if (!isSystemError(error) && !(error instanceof StorageIoError)) throw error
  }
  return secret
}
