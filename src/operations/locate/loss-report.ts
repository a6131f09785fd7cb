import { groupBy } from '../../collections/group-by.ts'
import { highest } from '../../collections/highest.ts'
import type { KafkatsError } from '../../errors.ts'
import { ifReadable } from '../../internal-topics/placement/directories.ts'
import type { TopicPartition } from '../../storage/index.ts'
import { type Absence, absenceText, lossError, reportedPart } from './absence.ts'
import type { ClusterPaths } from './cluster-paths.ts'
import { lostPartitions } from './lost-partitions.ts'
import { MissingOffsets } from './missing-offsets.ts'
import { currentPartitions, type PartitionPath } from './resolve-path.ts'

type Named = Parameters<typeof lostPartitions>[0] & { readonly allReplicas: boolean }

/** The proven losses in what a command was asked for. They do not stop its work, and are reported after its result. */
export class LossReport {
  readonly errors: KafkatsError[] = []
  readonly #onNote: (text: string) => void

  /** @param onNote takes what is only possibly lost */
  constructor(onNote: (text: string) => void) {
    this.#onNote = onNote
  }

  /** Asks about a log, by default about all of it. Whoever reads a directory reports that it cannot be listed. */
  check(
    partition: PartitionPath,
    ask = (missing: MissingOffsets): readonly (Absence | undefined)[] => missing.within(),
  ): void {
    const absences = ifReadable(() => ask(new MissingOffsets(partition))) ?? []
    for (const absence of absences.flatMap((each) => reportedPart(each))) {
      if (absence.fate === 'lost') this.errors.push(lossError(partition, absence))
      else this.#onNote(absenceText(absence, partition.shown))
    }
  }

  /** Turns the errors into notes, for a command whose work succeeds in spite of a loss. */
  tolerate(): void {
    for (const { message } of this.errors.splice(0)) this.#onNote(message)
  }
}

/** An error for each wanted partition whose whole log is lost, as far as the replica that is read instead lacks its offsets. */
export function lostLogErrors(
  source: Named,
  isWanted: (partition: TopicPartition) => boolean,
): KafkatsError[] {
  const { fs, named, allReplicas } = source
  // Each node's own metadata log is read only if a replica is absent.
  const whole = source.clusters.filter(hasAllReplicas)
  const clusters = source.clusters.filter((each) => !whole.includes(each))
  const others = named.filter(
    (found) => !whole.some(({ roots }) => roots.some((it) => it === found)),
  )
  return lostPartitions({ fs, named: others, clusters })
    .filter(({ path }) => isWanted(path))
    .flatMap(({ path, firstOffset, lastOffset }) => {
      const cluster = clusters.find(({ roots }) => roots.some(({ dir }) => dir === path.root))
      const replicas = allReplicas ? undefined : cluster?.replicas(path.topic)
      const best = replicas?.find(({ name }) => name === path.name)?.best
      const range = { from: highest(firstOffset, best?.logEndOffset), to: lastOffset + 1n }
      if (range.from >= range.to) return []
      return lossError(path, { ...range, where: 'end', fate: 'lost', evidence: 'directory' })
    })
}

function hasAllReplicas({ roots, layout }: ClusterPaths): boolean {
  const byNode = groupBy(roots, ({ node }) => node.nodeId ?? -1)
  return [...byNode].every(([id, own]) => {
    const logs = own.flatMap(currentPartitions).filter(({ hasLog }) => hasLog)
    const names = new Set(logs.map(({ name }) => name))
    return layout.topicNames.every((topic) =>
      [...(layout.topic(topic)?.partitions ?? [])].every(
        ([partition, { replicas }]) => !replicas.includes(id) || names.has(`${topic}-${partition}`),
      ),
    )
  })
}
