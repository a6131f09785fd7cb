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
  static override summary = 'Copy partitions of another cluster into a log directory.'
  static override description = `Copies partition directories into ROOT, which is created if it is missing, and makes topics of \
them, so that "kafkats serve" and a single-node Kafka take them for their own: each topic has an id, each \
partition a leader epoch and checkpoints. PATH is a partition directory or a log directory; it is only read. A root of \
a Kafka with ZooKeeper, or of one node of a larger cluster, becomes a root of its own like this, with \
its consumer groups. Directories that end in -stray or -delete are adopted if they are named; that brings back a topic that was \
deleted by mistake. Of a topic with tiered storage only the local segments are copied.

Settings of topics are taken from the metadata log of PATH. If there is none, as with ZooKeeper, or it is damaged, only \
compaction is recognized; give the others with --config, or set them later. Retention is off for all \
adopted topics, because old records would be deleted at once.

A partition that was not closed is recovered in the copy. If valid records would go because they follow damage, \
nothing is adopted without --accept-loss. One that a broker could not load is left out, and the exit status is 3. \
ROOT must not be in use.`
  static override examples = [
    {
      description: 'A log directory of Kafka 1.1 with ZooKeeper, for Kafka 4.4.',
      command: '<%= config.bin %> adopt old --into new',
    },
    {
      description: 'One partition of a backup.',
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
      summary: 'Log directory that gets the partitions.',
      helpValue: 'ROOT',
      required: true,
    }),
    config: configFlag({ summary: 'Setting of the adopted topics, repeatable.' }),
    link: Flags.boolean({ summary: 'Hard-link closed segments instead of copying them.' }),
    'release-version': Flags.string({
      summary: 'Create a new root for this release of Kafka [default: 4.4].',
      helpValue: 'RELEASE',
    }),
    'accept-loss': Flags.boolean({
      summary: 'Adopt partitions without the valid records that follow damage.',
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
        adoptEach(dirs, flags.into, {
          config: parseConfig(flags.config ?? []),
          link: flags.link,
          releaseVersion: flags['release-version'],
          acceptLoss,
          onNote: (text) => this.note(text),
        }),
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
  [STRAY_FOLDER_SUFFIX, 'has set aside'],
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
    return `${count} that a broker ${what} in ${root} ${length === 1 ? 'is' : 'are'} left out; to adopt them, name ${root}/*${suffix}`
  })
}
