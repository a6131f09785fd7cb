import { Args, Flags, type Interfaces } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import {
  type ClusterConnectionOptions,
  connectionInsteadOf,
  loginWordsOf,
  summaryFlags,
} from '../cli/flags/cluster.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { type Progress, walkToEnd } from '../sources/operation.ts'
import {
  knowsTopics,
  verifiedLogDir,
  type VerifyResult,
  verifySource,
} from '../operations/verify/source.ts'
import type { ClusterVerdict } from '../operations/verify/cluster/run.ts'
import { findingsText } from '../render/verify-text.ts'
import { stringify } from '../render/json.ts'
import { Output } from '../cli/output.ts'
import { startProgress } from '../cli/progress.ts'
import { isAtLeast, isUnchecked, type Finding } from '../sources/finding.ts'
import { replacedByDirectoryTest } from '../operations/verify/named-paths.ts'
import { damageInResult } from '../sources/omission.ts'

export default class Verify extends ReadingCommand<VerifyResult | ClusterVerdict> {
  static override summary = 'Check logs, indexes and checkpoints, or a running cluster.'
  static override description = `Reads each log once, and checks its indexes, snapshots, leader epochs and the log \
directory's checkpoints against it. It continues after damage, so that it can report what is lost. The command is \
read-only.

A fatal finding keeps a broker from starting. An error means that records are lost or contradict each other. A \
warning is something that recovery would rebuild or truncate. An info is a note on a valid state, which can still \
matter, such as records that retention is about to delete. The exit status is 3 if a finding is at least as severe as \
--fail-on, and otherwise 1 if a file cannot be read. docs/verify.md lists all findings.

--bootstrap-server checks a running cluster instead: its brokers, log directories, leaders, in-sync replicas, \
transactions and groups. It sends only requests that read. What the user may not ask is named as not checked, and \
gives status 1. With --deep, it also fetches every replica up to the high watermark, checks each batch's checksum, and \
compares the replicas. Tiered storage is not read.`
  static override examples = [
    {
      description: 'Check one partition.',
      command: '<%= config.bin %> verify data/payments-0',
    },
    {
      description: 'Check a whole log directory, decode every record, and print JSON.',
      command: '<%= config.bin %> verify data --deep --json',
    },
    {
      description: 'Print one finding per line, and exit with 3 for warnings too.',
      command: '<%= config.bin %> verify data/payments-0 --format ndjson --fail-on warning',
    },
    {
      description: 'Check a running cluster.',
      command: '<%= config.bin %> verify --bootstrap-server kafka.example:9092',
    },
  ]
  static override enableJsonFlag = true
  static override strict = false
  static override args = {
    path: Args.string({
      description:
        'One or more partition directories, files in them, or log directories; - is standard input.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    deep: Flags.boolean({
      summary: 'Decode every record too; in a running cluster, read every replica.',
    }),
    'fail-on': Flags.option({
      summary: 'Exit with status 3 for findings of this severity or worse.',
      options: ['error', 'warning'] as const,
      default: 'error' as const,
    })(),
    'min-severity': Flags.option({
      summary: 'Print only findings of this severity or worse; the exit status is not affected.',
      options: ['fatal', 'error', 'warning', 'info'] as const,
      default: 'info' as const,
    })(),
    verbose: Flags.boolean({
      summary:
        'Print each note and each warning in full, also those that follow from other damage.',
    }),
    quiet: Flags.boolean({
      char: 'q',
      summary: 'Print no findings and no verdict; the exit status tells the result.',
      exclusive: ['json', 'format', 'verbose'],
    }),
    format: Flags.option({
      summary: 'Print text, or one JSON finding per line.',
      options: ['text', 'ndjson'] as const,
      default: 'text' as const,
      exclusive: ['json'],
    })(),
    threads: Flags.integer({
      summary:
        'Use N threads [default: what the cores and the free memory allow for 2 GiB or more, or 64 MiB with --deep; otherwise 1].',
      helpValue: 'N',
      min: 1,
      max: 256,
      exclusive: ['bootstrap-server'],
    }),
    ...topicFlags,
    ...summaryFlags,
  }

  async run(): Promise<VerifyResult | ClusterVerdict> {
    const { argv, flags } = await this.parse(Verify)
    const connection = connectionInsteadOf(argv, flags)
    const source = await this.open(argv, flags, {
      byNameOnly: replacedByDirectoryTest(argv.map(String)),
      takesFreeLogs: 'apart',
      ...(flags.quiet && { onNote: undefined, runWalk: (walk) => walkToEnd(walk) }),
    })
    if (connection !== undefined) return this.#ofCluster(connection, flags)
    const paths = source.paths.map((path) => source.toDisplayText(path))
    const findings: Finding[] = []
    const damagedEnds: string[] = []
    const onDamagedEnd = (dir: string): void => void damagedEnds.push(source.toDisplayText(dir))
    const output = new Output('data')
    const isNdjson = flags.format === 'ndjson'
    const { deep, threads, verbose, quiet, 'fail-on': failOn, 'min-severity': minSeverity } = flags
    const readerGone = new AbortController()
    const takeFinding = (finding: Finding): Promise<void> | undefined => {
      this.#raiseExitStatus(finding, failOn)
      if (!isNdjson) findings.push(finding)
      else if (isAtLeast(finding.severity, minSeverity))
        return output.write(`${stringify(finding)}\n`)
      return undefined
    }
    const progress = quiet ? undefined : await startProgress({ text: 'Verifying' })
    const onProgress = ({ doneBytes, totalBytes }: Progress): void => {
      progress?.update(doneBytes, totalBytes)
      if (output.closed) readerGone.abort()
    }
    let result: Omit<VerifyResult, 'findings'>
    try {
      const { signal } = readerGone
      result = await verifySource(
        source,
        { deep, threads, failOn, onProgress, onDamagedEnd, signal },
        takeFinding,
      )
    } catch (error) {
      if (!readerGone.signal.aborted) throw error
      result = NOTHING
    } finally {
      progress?.stop()
      await output.end()
    }
    const { color, width } = this
    if (!isNdjson && !quiet) {
      if (failOn === 'warning' && findings.some(({ severity }) => severity === 'warning'))
        this.omissions.add(
          damageInResult('the warnings count as errors because of --fail-on warning'),
        )
      const base = paths.length === 1 ? paths[0] : undefined
      const logDir = verifiedLogDir(source)
      const hasGaps = findings.some(({ code }) => code === 'N2-offset-gap')
      this.print(
        findingsText(
          { ...result, findings },
          {
            color,
            width,
            least: minSeverity,
            verbose,
            damagedEnds,
            base,
            logDir,
            knowsTopics: logDir === undefined && hasGaps && knowsTopics(source),
          },
        ),
      )
    }
    return {
      ...result,
      findings: findings.filter(({ severity }) => isAtLeast(severity, minSeverity)),
    }
  }

  async #ofCluster(
    connection: ClusterConnectionOptions,
    flags: Interfaces.InferredFlags<typeof Verify.flags>,
  ): Promise<ClusterVerdict> {
    const [{ verifyCluster }, { clusterVerdictText }] = await Promise.all([
      import('../operations/verify/cluster/run.ts'),
      import('../render/verify-cluster.ts'),
    ])
    const { topic, partition, deep, verbose, quiet } = flags
    const { 'fail-on': failOn, 'min-severity': least } = flags
    const isNdjson = flags.format === 'ndjson'
    const isListed = ({ severity }: Finding): boolean => isAtLeast(severity, least)
    const onNote = quiet ? undefined : connection.onNote
    const progress = await startProgress({ text: 'Verifying', isHidden: quiet || !deep })
    const result = await verifyCluster(
      { ...connection, onNote },
      {
        ...{ topic, partition, deep, failOn, onNote },
        loginFlags: loginWordsOf(flags),
        onProgress: ({ doneBytes, totalBytes }) => progress.update(doneBytes, totalBytes),
        onFinding: (finding) => {
          this.#raiseExitStatus(finding, failOn)
          if (isNdjson && isListed(finding)) this.print(stringify(finding))
        },
      },
    ).finally(() => progress.stop())
    const { color, width } = this
    if (!isNdjson && !quiet)
      this.print(clusterVerdictText(result, { color, width, least, verbose }))
    return { ...result, findings: result.findings.filter(isListed) }
  }

  #raiseExitStatus(finding: Finding, failOn: 'error' | 'warning'): void {
    if (isAtLeast(finding.severity, failOn))
      this.setExitStatus(isUnchecked(finding) ? EXIT.failed : EXIT.corrupt)
  }
}

/**
 * The placeholder result of a verification that was stopped because the reader of stdout has
 * exited.
 */
const NOTHING: VerifyResult = {
  ok: false,
  partitions: 0,
  segments: 0,
  bytes: 0,
  batches: 0,
  records: 0,
  seconds: 0,
  findings: [],
}
