import { dataRootAt, rootDamageNotes } from '../../operations/locate/cluster-metadata.ts'
import type { DataRootPath } from '../../operations/locate/resolve-path.ts'
import { BaseCommand } from './base-command.ts'

/** A command that looks at a log directory and its metadata. */
export abstract class RootCommand<T> extends BaseCommand<T> {
  /** The log directory at a path. Notes which files are damaged and done without. Throws InvalidArgumentError for another path. */
  protected rootAt(path: string): DataRootPath {
    const root = dataRootAt(path)
    for (const text of rootDamageNotes(root)) this.note(text)
    return root
  }
}
