import { Args, Flags } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import {
  type ClusterConnectionOptions,
  connectionFlags,
  connectionOf,
} from '../cli/flags/cluster.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { withOperationProgress } from '../cli/progress.ts'
import type { Source } from '../sources/locate/source.ts'
import type { PartitionDiff, ReplicaDiff } from '../operations/diff/replica-diff.ts'
import {
  divergedInCluster,
  divergedInPair,
  type DivergedPair,
} from '../operations/diff/diverged-pairs.ts'
import { diffOf, narrowToReplica } from '../operations/diff/two-paths.ts'
import { clusterDiffOf, type PartitionStates } from '../operations/diff/cluster.ts'
import type { MirrorPartitionDiff } from '../operations/diff/mirror.ts'
import { mirrorDiffText } from '../render/summary/mirror-diff.ts'
import { clusterDiffText } from '../render/summary/cluster-diff.ts'
import { diffText, matchHintText, logDirDiffText } from '../render/summary/diff.ts'
import type { PartitionError } from '../sources/error-json.ts'
import { repairCommand } from '../sources/hints.ts'
import { damageInResult } from '../sources/omission.ts'

type PairResult = ReplicaDiff | readonly (PartitionDiff | PartitionError)[]

interface ClusterResult {
  readonly partitions: readonly (PartitionStates | PartitionError)[]
}

interface MirrorResult {
  readonly partitions: readonly (MirrorPartitionDiff | PartitionError)[]
  /** The partitions that the mirror once had, and whose logs are gone. They are a difference. */
  readonly missing: readonly string[]
  /** The cluster's partitions that the mirror has never copied. They are no difference. */
  readonly uncopied: readonly string[]
}

const DAMAGED = 'at least one of the compared logs is damaged'

export default class Diff extends ReadingCommand<PairResult | ClusterResult | MirrorResult> {
  static override summary = 'Compare replicas, log directories, or a mirror and its cluster.'
  static override description = `Compares the batches of two partition directories byte for byte, including their \
leader epochs. Segment boundaries do not matter, and offsets below the log start offset are ignored.

The last common offset is the last one up to which both replicas agree. Damage is listed and skipped, and what the \
other replica holds at those offsets counts as its own. The exit status is 4 if the replicas differ, and 3 if one of \
them has damaged bytes. Lost offsets, such as those of a missing segment, are reported as an error. The status is then \
still 4 if the replicas differ, and 3 if they are the same.

Given two log directories, the command compares the partitions that have the same name and prints a line for each \
that differs. Beside a partition, a log directory stands for its replica. If one of them is a mirror, the internal \
topics that it does not copy are left out, unless --topic names one.

Given more than two log directories of a cluster, or their parent, it shows which replica of each partition is best, \
and which are behind, diverged, damaged or missing. For each it counts the records of other replicas that electing it \
would lose. Here, different compaction or retention is no difference. Partitions whose replicas agree are listed only \
with --topic or --json, and the metadata log only if --topic names it.

With --bootstrap-server, it compares a mirror with the leaders of its running cluster, over the offsets that both \
should have. Records that have arrived since, or that retention or compaction has removed on one side, are counted and \
are no difference. The command is read-only.`
  static override examples = [
    {
      description: 'Compare a partition with its backup.',
      command: '<%= config.bin %> diff data/orders-0 backup/orders-0',
    },
    {
      description: 'Compare all partitions of a broker with their backups.',
      command: '<%= config.bin %> diff data backup',
    },
    {
      description: 'Print the same as JSON.',
      command: '<%= config.bin %> diff data/orders-0 backup/orders-0 --json',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    a: Args.string({
      description: 'A partition directory, a log directory, or the parent of several.',
      required: true,
      ignoreStdin: true,
    }),
    b: Args.string({
      description: 'Another replica of it, or another log directory; more may follow.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    cluster: Flags.boolean({ summary: 'Compare as a cluster, even if only two paths are named.' }),
    ...topicFlags,
    'bootstrap-server': Flags.string({
      summary: 'Compare a mirror with this running cluster.',
      helpValue: 'HOST:PORT',
      helpGroup: 'CLUSTER',
      exclusive: ['cluster'],
    }),
    ...connectionFlags,
  }

  override async run(): Promise<PairResult | ClusterResult | MirrorResult> {
    const { argv, flags } = await this.parse(Diff)
    const source = await this.open(argv, flags, { allReplicas: true })
    const { 'bootstrap-server': bootstrap } = flags
    if (bootstrap !== undefined) return this.#compareMirror(source, connectionOf(bootstrap, flags))
    // Exactly two logs or log directories are compared as a pair. One path may stand for several,
    // if it is their parent.
    return flags.cluster || argv.length !== 2 || source.named.length !== 2
      ? this.#compareCluster(source)
      : this.#comparePair(source)
  }

  async #compareMirror(
    source: Source,
    connection: ClusterConnectionOptions,
  ): Promise<MirrorResult> {
    const { mirrorDiffOf } = await import('../operations/diff/mirror.ts')
    const found = await withOperationProgress('Comparing', (progress) =>
      mirrorDiffOf(source, connection, progress),
    )
    const { partitions, missing, uncopied, failures } = found
    if (partitions.some(({ damage }) => damage.length > 0))
      this.omissions.add(damageInResult('the mirror is damaged'))
    else if (missing.length > 0 || partitions.some(({ same }) => !same))
      this.setExitStatus(EXIT.different)
    this.print(mirrorDiffText(found, { width: this.tableWidth, color: this.color }))
    // All partitions of a hidden topic have the same error, which the text shows only once.
    const shown = this.jsonEnabled()
      ? failures
      : new Map(failures.map((each) => [String(each.error), each])).values()
    const failed = Array.from(shown, ({ partition, error }) =>
      this.partitionError(partition, error),
    )
    return { partitions: [...partitions, ...failed], missing, uncopied }
  }

  async #compareCluster(source: Source): Promise<ClusterResult> {
    const { partitions, failures } = await withOperationProgress('Comparing', (progress) =>
      clusterDiffOf(source, progress),
    )
    if (partitions.some(({ replicas }) => replicas.some(({ state }) => state === 'damaged')))
      this.omissions.add(damageInResult(DAMAGED))
    else if (partitions.some(({ same }) => !same)) this.setExitStatus(EXIT.different)
    const failed = failures.map(({ partition, error }) => this.partitionError(partition, error))
    if (!this.jsonEnabled()) {
      const { tableWidth: width, color } = this
      const showsAll = source.topic !== undefined || partitions.length === 1
      const repair = source.mounts === undefined ? repairCommand : undefined
      this.print(clusterDiffText(partitions, { width, color, showsAll, repairCommand: repair }))
      this.#printMatchHint(source, () => divergedInCluster(source, partitions))
    }
    return { partitions: [...partitions, ...failed] }
  }

  async #comparePair(source: Source): Promise<PairResult> {
    const pair = narrowToReplica(source)
    const found = await withOperationProgress('Comparing', (progress) => diffOf(pair, progress))
    const all = 'partitions' in found ? found.partitions : [found]
    if (all.some((each) => 'damage' in each && each.damage.length > 0))
      this.omissions.add(damageInResult(DAMAGED))
    else if (all.some((each) => !('same' in each) || !each.same)) this.setExitStatus(EXIT.different)
    if (!('partitions' in found)) {
      this.print(diffText(found))
      this.#printMatchHint(source, () => divergedInPair(source, pair.chosen, found))
      return found
    }
    const failed = found.failures.map(({ partition, error }) =>
      this.partitionError(partition, error),
    )
    const { tableWidth: width, color } = this
    this.print(logDirDiffText(found.partitions, { width, color }))
    this.#printMatchHint(source, () => divergedInPair(source, pair.chosen, found))
    return [...found.partitions, ...failed]
  }

  /**
   * Prints the `truncate --to-match` commands that would repair diverged replicas. They are left
   * out if the source was opened with flags for a bucket, because `truncate` lacks those flags.
   */
  #printMatchHint(source: Source, find: () => readonly DivergedPair[]): void {
    const pairs = this.jsonEnabled() || source.remoteFlags.length > 0 ? [] : find()
    if (pairs.length > 0)
      this.print(matchHintText(pairs, { width: this.tableWidth, repairCommand }))
  }
}
