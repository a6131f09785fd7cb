import { dirname, resolve } from 'node:path'
import type { Source } from '../../sources/locate/source.ts'

/** Finds the other replicas for a partition directory or one of its files, among the log directories that are checked. */
export function otherReplicas(source: Source): (file: string) => readonly string[] {
  let found: ReadonlyMap<string, readonly string[]> | undefined
  return (file) => {
    found ??= replicasByDirectory(source)
    return found.get(resolve(file)) ?? found.get(dirname(resolve(file))) ?? []
  }
}

function replicasByDirectory(source: Source): Map<string, readonly string[]> {
  const found = new Map<string, readonly string[]>()
  for (const cluster of source.clusters) {
    for (const { name, replicas } of cluster.replicas(source.topic)) {
      const usable = replicas.filter(({ path, isOfOtherTopic }) => path.hasLog && !isOfOtherTopic)
      // A log directory that has lost the partition has no replica of it.
      for (const root of cluster.roots) {
        const others = usable
          .filter(({ path }) => dirname(path.dir) !== root.dir)
          .map(({ path }) => path.shown)
        if (others.length > 0) found.set(resolve(source.shown(root.shown), name), others)
      }
    }
  }
  return found
}
