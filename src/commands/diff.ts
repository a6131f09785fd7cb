import { Args } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { errorToJson } from '../cli/errors.ts'
import { runWalk, startProgress } from '../cli/progress.ts'
import { InvalidArgumentError } from '../errors.ts'
import {
  needLog,
  resolvePath,
  type PartitionPath,
  type ResolvedPath,
} from '../operations/locate/resolve-path.ts'
import { logBytesIn } from '../operations/summary/log-bytes.ts'
import {
  diffReplicas,
  type PartitionDiff,
  type ReplicaDiff,
} from '../operations/summary/replica-diff.ts'
import { type ReplicaPair, replicaPairs } from '../operations/summary/replica-pairs.ts'
import { diffText, rootDiffText } from '../render/summary/diff.ts'
import { diskFileSystem } from '../storage/index.ts'
import { remoteOffsetNotes } from '../operations/locate/left-out.ts'
import type { PartitionError } from '../operations/error-json.ts'

type DiffResult = ReplicaDiff | readonly (PartitionDiff | PartitionError)[]

export default class Diff extends ReadingCommand<DiffResult> {
  static override summary = 'Compare two replicas of a partition, or two log directories.'
  static override description = `Compares the batches of two partition directories byte for byte, including their \
leader epochs. Segment boundaries do not matter, and offsets below the log start offset are ignored.

The last common offset is the last one up to which both replicas agree. Damage is listed and skipped, and what the \
other replica holds at those offsets counts as its own. The exit status is 4 if the replicas differ, and 3 if one \
of them is damaged.

Given two log directories, the command compares the partitions that have the same name and prints a line for each \
that differs. With --json each item has "partition", and has "onlyIn" instead of a result if one directory lacks \
the partition. The command is read-only.`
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
  static override args = {
    a: Args.string({
      description: 'A partition directory, or a log directory.',
      required: true,
      ignoreStdin: true,
    }),
    b: Args.string({
      description: 'Another replica of it, or another log directory.',
      required: true,
      ignoreStdin: true,
    }),
  }

  override async run(): Promise<DiffResult> {
    const { args } = await this.parse(Diff)
    const [a, b] = [resolvePath(args.a), resolvePath(args.b)]
    if (a.kind === 'data-root' && b.kind === 'data-root') {
      return this.#compareRoots(replicaPairs(a, b), [args.a, args.b])
    }
    const pair = { a: replicaAt(args.a, a), b: replicaAt(args.b, b) }
    this.noteDamage([args.a, args.b])
    for (const text of remoteOffsetNotes([args.a, args.b])) this.note(text)
    const progress = await startProgress({ text: 'Comparing', totalBytes: bytesOf(pair) })
    let result: ReplicaDiff
    try {
      result = await runWalk(diffReplicas(diskFileSystem, pair.a, pair.b), progress)
    } finally {
      progress.stop()
    }
    if (result.damage.length > 0) this.setExitStatus(EXIT.corrupt)
    else if (!result.same) this.setExitStatus(EXIT.different)
    this.print(diffText(result))
    return result
  }

  async #compareRoots(
    pairs: readonly ReplicaPair[],
    paths: readonly string[],
  ): Promise<readonly (PartitionDiff | PartitionError)[]> {
    this.noteDamage(paths)
    for (const text of remoteOffsetNotes(paths)) this.note(text)
    const totalBytes = pairs.reduce((sum, pair) => sum + bytesOf(pair), 0)
    const progress = await startProgress({ text: 'Comparing', totalBytes })
    const results: PartitionDiff[] = []
    const failed: PartitionError[] = []
    let doneBytes = 0
    try {
      for (const pair of pairs) {
        const { name: partition, a, b } = pair
        if (a === undefined || b === undefined) {
          results.push({ partition, onlyIn: b === undefined ? 'a' : 'b' })
          continue
        }
        try {
          const walk = diffReplicas(diskFileSystem, a, b)
          results.push({ partition, ...(await runWalk(walk, progress, doneBytes)) })
        } catch (error) {
          if (!this.jsonEnabled()) this.reportError(error)
          this.setExitStatus(this.exitStatusOf(error))
          failed.push({ partition, error: errorToJson(error) })
        }
        doneBytes += bytesOf(pair)
      }
    } finally {
      progress.stop()
    }
    if (results.some((each) => 'damage' in each && each.damage.length > 0)) {
      this.setExitStatus(EXIT.corrupt)
    } else if (results.some((each) => !('same' in each) || !each.same)) {
      this.setExitStatus(EXIT.different)
    }
    const { width, color } = this
    this.print(rootDiffText(results, { width, color }))
    return [...results, ...failed]
  }
}

function bytesOf({ a, b }: Pick<ReplicaPair, 'a' | 'b'>): number {
  return [a, b].reduce((sum, each) => sum + (each === undefined ? 0 : logBytesIn(each.dir)), 0)
}

function replicaAt(path: string, found: ResolvedPath): PartitionPath {
  if (found.kind === 'partition') return needLog(found)
  throw new InvalidArgumentError(`${path} is not a partition directory`, {
    file: path,
    hint: 'name two partition directories, such as …/orders-0, or two log directories',
  })
}
