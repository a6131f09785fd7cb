import { dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  type FileSystem,
  ForwardingFileSystem,
  isLogDir,
  NewPartitions,
} from '../../../storage/index.ts'
import { refuseNewForeignDir } from './foreign-dir.ts'
import { inputError, type Inputs } from './inputs.ts'

/**
 * Checks the partition directories that a copy will create, and returns the object that creates
 * them. Throws InvalidArgumentError for a directory that is in a log directory or would replace an
 * input, and the errors of {@link NewPartitions}.
 * @param options.flag the flag that named the directories, for the hint
 */
export function newCopyDestinations(
  fs: FileSystem,
  dirs: readonly string[],
  inputs: Inputs,
  {
    flag,
    locksAll = false,
  }: { readonly flag?: string | undefined; readonly locksAll?: boolean } = {},
): NewPartitions {
  const seen = new RememberedPaths(fs)
  return new NewPartitions(fs, dirs, {
    locksAll,
    checkPlace: (dir) => refuseDestination(seen, dir, flag),
    checkRemoval: (path, hint) => {
      if (inputs.dependOn(path)) throw inputError(path, hint)
    },
  })
}

/**
 * A file system that caches whether a path exists, because thousands of partitions have the same
 * directories above them.
 */
class RememberedPaths extends ForwardingFileSystem {
  readonly #exists = new Map<string, boolean>()

  override exists(path: string): boolean {
    const exists = this.#exists.get(path) ?? super.exists(path)
    this.#exists.set(path, exists)
    return exists
  }
}

function refuseDestination(fs: FileSystem, dir: string, option: string | undefined): void {
  const logDir = dirname(resolve(dir))
  if (!isLogDir(fs, logDir)) return refuseNewForeignDir(fs, dir, option)
  throw new InvalidArgumentError(
    `${dir} would be in the log directory ${logDir}, on which a broker may be running`,
    {
      file: dir,
      hint: 'name a directory elsewhere, and add the partition with "kafkats adopt" when the broker is stopped',
    },
  )
}
