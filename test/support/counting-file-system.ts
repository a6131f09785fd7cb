import { diskFileSystem } from '../../src/storage/files/disk.ts'
import type { FileSystem, OpenFile, OpenMode } from '../../src/storage/files/file-system.ts'

/** The disk, and how much was read of it: work that does not depend on how busy the machine is. */
export class CountingFileSystem {
  /** Both count reads of open files. */
  bytesRead = 0
  reads = 0
  /** The calls that take a path, in order. */
  readonly calls: { readonly name: string; readonly path: string }[] = []

  /** How often a directory was listed. */
  get listings(): number {
    return this.calls.filter(({ name }) => name === 'list' || name === 'entries').length
  }

  /** The file system to hand over. */
  get fs(): FileSystem {
    const open = (path: string, mode: OpenMode): OpenFile =>
      this.#counted(diskFileSystem.open(path, mode))
    return new Proxy(diskFileSystem, {
      get: (target, name) => {
        const value: unknown = name === 'open' ? open : Reflect.get(target, name)
        if (typeof value !== 'function') return value
        return (path: string, ...rest: unknown[]): unknown => {
          this.calls.push({ name: String(name), path })
          return Reflect.apply(value, target, [path, ...rest])
        }
      },
    })
  }

  #counted(file: OpenFile): OpenFile {
    const read = (...args: Parameters<OpenFile['read']>): number => {
      const bytes = file.read(...args)
      this.bytesRead += bytes
      this.reads++
      return bytes
    }
    return new Proxy(file, {
      get: (target, name) => {
        if (name === 'read') return read
        const value: unknown = Reflect.get(target, name)
        return typeof value === 'function' ? (value.bind(target) as unknown) : value
      },
    })
  }
}
