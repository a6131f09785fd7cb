import { diskFileSystem, type OpenFile } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../cleanup.ts'

const OF_NAMES = ['open', 'rename', 'remove', 'link', 'copy'] as const
const OF_DIRS = ['makeDirectory', 'removeDirectory'] as const
const OF_BYTES = ['write', 'writev', 'truncate'] as const

/**
 * Calls a function after each operation that changes a file below a directory, until the test
 * ends. The writer stands still meanwhile, as it does for a reader that is faster than its disk.
 */
export function watchDisk(
  dir: string,
  onChange: (operation: string) => void,
  { withDirs = false } = {},
): void {
  const original = { ...diskFileSystem }
  let isLooking = false
  const changed = (name: string, path: string): void => {
    if (isLooking || !path.startsWith(dir)) return
    isLooking = true
    try {
      onChange(`${name} ${path.slice(dir.length)}`)
    } finally {
      isLooking = false
    }
  }
  const watch = (file: OpenFile): void => {
    for (const name of OF_BYTES) {
      const call = file[name].bind(file) as (...args: unknown[]) => void
      file[name] = (...args: unknown[]) => {
        call(...args)
        changed(name, file.path)
      }
    }
  }
  for (const name of [...OF_NAMES, ...(withDirs ? OF_DIRS : [])]) {
    const call = original[name].bind(original) as (...args: string[]) => OpenFile | undefined
    const watched = (path: string, other: string): OpenFile | undefined => {
      if (name === 'open' && other === 'read') return call(path, other)
      const existed = original.exists(path)
      const file = call(path, other)
      if (file !== undefined) watch(file)
      if (existed !== ['open', 'makeDirectory'].includes(name)) changed(name, path)
      return file
    }
    Object.assign(diskFileSystem, { [name]: watched })
  }
  atEndOfTest(() => void Object.assign(diskFileSystem, original))
}
