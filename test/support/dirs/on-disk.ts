import { Source } from '../../../src/sources/locate/source.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'

export function sourceAt(paths: readonly string[]): Source {
  return new Source(diskFileSystem, paths)
}
