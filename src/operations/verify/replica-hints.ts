import { dirname, resolve } from 'node:path'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { Finding } from '../../sources/finding.ts'
import { FROM_ANY_REPLICA } from '../../sources/hints.ts'
import type { Source } from '../../sources/locate/source.ts'

/** Puts the other replicas of a partition into the hint to repair it from one, if their log directories are checked too. */
export function replicaHints(source: Source): (finding: Finding) => Finding {
  let flags: ReadonlyMap<string, string> | undefined
  return (finding) => {
    const { file, hint } = finding
    if (hint?.includes(FROM_ANY_REPLICA) !== true) return finding
    flags ??= flagsByDirectory(source)
    const from = flags.get(resolve(file)) ?? flags.get(dirname(resolve(file)))
    return from === undefined
      ? finding
      : { ...finding, hint: hint.replace(FROM_ANY_REPLICA, () => from) }
  }
}

function flagsByDirectory(source: Source): Map<string, string> {
  const flags = new Map<string, string>()
  for (const cluster of source.clusters) {
    for (const { name, replicas } of cluster.replicas(source.topic)) {
      const usable = replicas.filter(({ path, isOfOtherTopic }) => path.hasLog && !isOfOtherTopic)
      // A log directory that has lost the partition has no replica of it.
      for (const root of cluster.roots) {
        const others = usable
          .filter(({ path }) => dirname(path.dir) !== root.dir)
          .map(({ path }) => `--from ${shellQuoted(path.shown)}`)
        if (others.length > 0) flags.set(resolve(source.shown(root.shown), name), others.join(' '))
      }
    }
  }
  return flags
}
