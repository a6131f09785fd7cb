import { nodeAt, type NodePaths, rootDamageNotes } from '../../operations/locate/nodes.ts'
import { BaseCommand } from './base-command.ts'

/** A command that looks at the log directories of a node and at its metadata. */
export abstract class RootCommand<T> extends BaseCommand<T> {
  /** The log directories at paths. Notes which files are damaged and done without. Throws InvalidArgumentError for other paths. */
  protected nodeAt(paths: readonly string[]): NodePaths {
    const named = nodeAt(paths)
    for (const text of named.roots.flatMap(rootDamageNotes)) this.note(text)
    return named
  }
}
