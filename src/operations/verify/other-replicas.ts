import { dirname, resolve } from 'node:path'
import type { Source } from '../../sources/locate/source.ts'

/**
 * Returns a function that finds the other replicas of a partition, given its directory or one of
 * its files, among the log directories that `verify` checks. The hint of a finding can then name
 * them as sources for a repair.
 */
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
      // Every log directory gets an entry, because one that has lost the partition is not among its
      // replicas.
      for (const logDir of cluster.logDirs) {
        const others = usable
          .filter(({ path }) => dirname(path.dir) !== logDir.dir)
          .map(({ path }) => path.displayPath)
        if (others.length > 0)
          found.set(resolve(source.toDisplayText(logDir.displayPath), name), others)
      }
    }
  }
  return found
}
