import { Args, Flags } from '@oclif/core'
import { adoptEach } from '../cli/adopt.ts'
import { BaseCommand } from '../cli/base/base-command.ts'
import { errorToJson } from '../cli/errors.ts'
import { configFlag } from '../cli/flags/common.ts'
import { parseConfig } from '../cli/flags/parse.ts'
import { withConsent } from '../cli/question.ts'
import { partitionsIn, requireDataRoot } from '../operations/locate/data-root.ts'
import { resolvePath } from '../operations/locate/resolve-path.ts'
import { adoptionText } from '../render/adoption.ts'
import { plural } from '../render/format.ts'
import type { AdoptedPartition, Adoption } from '../server/index.ts'
import { DELETE_FOLDER_SUFFIX, STRAY_FOLDER_SUFFIX } from '../storage/index.ts'
import { shellQuoted } from '../text/shell-quoted.ts'
import type { PartitionError } from '../operations/error-json.ts'

/** An adoption as it is printed: among the partitions are those that could not be adopted. */
interface PrintedAdoption extends Omit<Adoption, 'partitions'> {
  readonly partitions: readonly (AdoptedPartition | PartitionError)[]
}

export default class Adopt extends BaseCommand<PrintedAdoption> {
  static override enableJsonFlag = true
  static override strict = false
  static override summary = 'Copy partitions from another cluster into a log directory.'
  static override description = `Copies partitions into the log directory ROOT and registers them as topics, so that \
"kafkats serve" and a single-node Kafka accept them. PATH is a partition directory or a log directory, and is only \
read. ROOT is created if it is missing, and no broker may be running on it. Use this to convert the log directory \
of a Kafka with ZooKeeper, or of one node of a cluster; its consumer groups are kept.

Directories that end in -stray or -delete are adopted if you name them, which brings back a topic that was deleted \
by mistake. For a topic with tiered storage, only the local segments are copied.

Topic configs are taken from the metadata log of PATH. If that is missing or damaged, only compaction is \
recognized; give the other configs with --config, or set them later. Retention is turned off for all adopted \
topics, because it would delete old records at once.

A partition that was not shut down cleanly is recovered in the copy. If that would remove valid records, nothing is \
adopted unless you give --accept-loss. A partition that a broker could not load is left out, and the exit status is \
3.`
  static override examples = [
    {
      description: 'Convert a log directory of Kafka 1.1 with ZooKeeper for Kafka 4.4.',
      command: '<%= config.bin %> adopt old --into new',
    },
    {
      description: 'Adopt one partition from a backup.',
      command:
        '<%= config.bin %> adopt data/payments-0 --into new --config max.message.bytes=2000000',
    },
  ]
  static override args = {
    path: Args.string({
      description: 'Partition directories, or log directories.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    into: Flags.string({
      summary: 'Copy the partitions into this log directory.',
      helpValue: 'ROOT',
      required: true,
    }),
    config: configFlag({ summary: 'Set a config of the adopted topics; can be repeated.' }),
    link: Flags.boolean({ summary: 'Hard-link closed segments instead of copying them.' }),
    'release-version': Flags.string({
      summary: 'Format a new log directory for this release of Kafka [default: 4.4].',
      helpValue: 'RELEASE',
    }),
    'accept-loss': Flags.boolean({
      summary: 'Adopt damaged partitions even if valid records after the damage are lost.',
      helpGroup: 'SAFETY',
    }),
  }

  override async run(): Promise<PrintedAdoption> {
    const { argv, flags } = await this.parse(Adopt)
    const paths = argv as string[]
    const dirs = paths.flatMap((path) => partitionsIn(path))
    for (const text of paths.flatMap(asideNotes)) this.note(text)
    this.noteLeftOut(paths)
    requireDataRoot(flags.into)
    const run = await withConsent(
      flags['accept-loss'],
      'Adopt the partitions without these records?',
      (acceptLoss) =>
        adoptEach(
          dirs,
          flags.into,
          {
            config: parseConfig(flags.config ?? []),
            link: flags.link,
            releaseVersion: flags['release-version'],
            acceptLoss,
            onNote: (text) => this.note(text),
          },
          this.interruption,
        ),
    )
    const { adoption, refused } = run
    if (adoption.partitions.length > 0) {
      this.print(adoptionText(adoption, this.width))
      this.print(`"kafkats serve ${shellQuoted(adoption.root)}" serves them.`)
    }
    const failed = refused.map(({ partition, error, status }) => {
      if (this.jsonEnabled()) this.setExitStatus(status)
      else this.reportError(error, status)
      return { partition, error: errorToJson(error) }
    })
    return { ...adoption, partitions: [...adoption.partitions, ...failed] }
  }
}

const ASIDE = [
  [STRAY_FOLDER_SUFFIX, 'has renamed as stray'],
  [DELETE_FOLDER_SUFFIX, 'is about to delete'],
] as const

/** Sentences on the directories of a log directory that are adopted only if they are named. */
function asideNotes(root: string): readonly string[] {
  const found = resolvePath(root)
  if (found.kind !== 'data-root') return []
  return ASIDE.flatMap(([suffix, what]) => {
    const { length } = found.partitions.filter(({ name }) => name.endsWith(suffix))
    if (length === 0) return []
    const count = plural(length, 'directory', 'directories')
    return `${count} that a broker ${what} in ${root} ${length === 1 ? 'is' : 'are'} left out; to adopt them, give the path ${root}/*${suffix}`
  })
}
