/**
 * Renders the result of the `verify` command. A finding is one problem or note, with a code, a
 * severity, a file and often a hint that says what to do. Findings of severity `info` are called
 * notes.
 */
import { formatBytes, formatCount, formatDuration, plural, sentence } from './format.ts'
import { paint, type Style } from './color.ts'
import {
  isAtLeast,
  isProvenError,
  isUnchecked,
  type Finding,
  type Severity,
} from '../sources/finding.ts'
import { consequencesAmong } from './consequent-findings.ts'
import { type FoldedFinding, withFoldedWarnings } from './folded-warnings.ts'
import { caveatsText, countFindings, notesText } from './verify-notes.ts'
import { wrap, wrapHint } from './wrap.ts'
import { basename } from 'node:path'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { escapeLine } from '../base/text/escape.ts'
import { FREE_SPACE_HINT } from '../operations/verify/full-disk.ts'
import type { VerifiedLogDir } from '../operations/verify/source.ts'

export interface PrintedVerification {
  readonly partitions: number
  readonly segments: number
  readonly bytes: number
  readonly batches: number
  readonly records: number
  readonly seconds: number
  readonly findings: readonly Finding[]
}

/**
 * The colour of each severity. The keys are ordered from the worst, and {@link worstFirst} relies
 * on that.
 */
const STYLES: Readonly<Record<Severity, Style>> = {
  fatal: 'red',
  error: 'red',
  warning: 'yellow',
  info: 'cyan',
}

/** This finding comes first, whichever severities are listed, because it decides what can be done about the others. */
const FULL_DISK = 'K45-disk-full'

/**
 * The maximum number of findings of one kind that are listed for one file without `verbose`. The
 * others are only counted.
 */
const MAX_OF_KIND = 5

/**
 * Returns the whole report: the findings grouped by file, the worst first; a summary of the notes;
 * a verdict for each partition, if there are several; the totals of what was checked; and the
 * overall verdict.
 */
export function findingsText(
  result: PrintedVerification,
  options: {
    readonly color?: boolean
    readonly width?: number
    /** The lowest severity to list. The verdicts still cover all findings. */
    readonly least?: Severity
    /** Lists every finding with its file and hint, and counts the notes in the verdict. */
    readonly verbose?: boolean
    /** The partition directories whose logs end with damage. */
    readonly damagedEnds?: readonly string[]
    /** The path that was checked, if it is only one. */
    readonly base?: string | undefined
    /**
     * The log directory, if a whole one was checked. The text then says whether a broker can start
     * on it, which needs the metadata log too.
     */
    readonly logDir?: VerifiedLogDir | undefined
    /**
     * Whether the metadata log was available, if partitions were checked without their whole log
     * directory.
     */
    readonly knowsTopics?: boolean | undefined
  } = {},
): string {
  const { color = false, width = 80, least = 'info', verbose = false, base } = options
  const listed = result.findings.filter(
    ({ severity, code }) => isAtLeast(severity, least) && code !== FULL_DISK,
  )
  // Without `verbose`, notes are only summarized, warnings that follow from other damage are
  // hidden, and repeated warnings are folded into one.
  const isSummarized = ({ severity }: Finding): boolean => severity === 'info' && !verbose
  const hidden = consequencesAmong(verbose ? [] : listed, options.damagedEnds ?? [])
  // A full disk leaves the same warnings in many partitions, and none can be repaired yet.
  const isFull = !verbose && result.findings.some(({ code }) => code === FULL_DISK)
  for (const each of isFull ? listed : []) if (waitsForSpace(each)) hidden.add(each)
  const inFull = listed.filter((finding) => !isSummarized(finding) && !hidden.has(finding))
  const folded = verbose ? inFull : withFoldedWarnings(inFull, findingDirOf)
  const most = verbose ? Infinity : MAX_OF_KIND
  let text = ''
  for (const { code, message, hint = '' } of result.findings)
    if (code === FULL_DISK)
      text += `${wrap(sentence(message), width)}\n${wrapHint(hint, width)}\n\n`
  text += filesText(folded, { color, width, most })
  const leftOut = [
    ...(folded.length < inFull.length ? ['--verbose lists each warning.'] : []),
    ...(hidden.size > 0 ? [consequencesText(countFindings([...hidden]), isFull)] : []),
  ]
  if (leftOut.length > 0) text += `${paint('dim', wrap(leftOut.join(' '), width), color)}\n\n`
  const hasMetadata = options.logDir?.hasMetadata ?? options.knowsTopics ?? false
  text +=
    least === 'info'
      ? notesText(listed.filter(isSummarized), { color, width, base, hasMetadata })
      : caveatsText(result.findings, width)
  const partitions = result.partitions > 1 && !isFull ? partitionVerdicts(result, color) : ''
  const start = options.logDir === undefined ? '' : startVerdict(result.findings, options.logDir)
  const after = [start, kraftVerdict(options.logDir), lostPartitions(result.findings)].filter(
    (each) => each !== '',
  )
  const counted = result.findings.filter((finding) => !isSummarized(finding))
  return `${text}${partitions}${summaryLine(result, width)}\n${verdict(counted, color)}\n${after.map((each) => `${wrap(each, width)}\n`).join('')}`
}

/** Lists findings under their files, the worst file first, with an empty line after each file. */
export function filesText(
  findings: readonly FoldedFinding[],
  options: Parameters<typeof fileText>[2],
): string {
  return worstFirst(Map.groupBy(findings, ({ file }) => file))
    .map(([file, own]) => `${fileText(file, own, options)}\n`)
    .join('')
}

/** Whether a finding is a torn tail, or an index or snapshot to rebuild, on a full disk. */
function waitsForSpace({ severity, code, hint }: Finding): boolean {
  return severity === 'warning' && hint === FREE_SPACE_HINT && /^(L1-|[IS]\d|K9-)/.test(code)
}

function consequencesText(count: number, isDiskFull: boolean): string {
  if (isDiskFull)
    return `--verbose also shows ${plural(count, 'warning')}. Free space, and then verify again.`
  const warnings = plural(count, 'warning that only follows', 'warnings that only follow')
  return `--verbose also shows ${warnings} from this damage.`
}

/** Sorts the files by their worst finding. Files of the same severity keep their order. */
function worstFirst(
  byFile: ReadonlyMap<string, readonly FoldedFinding[]>,
): readonly (readonly [string, readonly FoldedFinding[]])[] {
  const severities = Object.keys(STYLES)
  const rank = (findings: readonly Finding[]): number =>
    severities.findIndex((each) => findings.some(({ severity }) => severity === each))
  return [...byFile]
    .map((entry) => ({ entry, rank: rank(entry[1]) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ entry }) => entry)
}

/** A line for each partition with errors or warnings, and one for the others. */
function partitionVerdicts(result: PrintedVerification, color: boolean): string {
  const byDir = new Map<string, Finding[]>()
  for (const finding of result.findings) {
    if (finding.severity === 'info') continue
    const dir = findingDirOf(finding)
    const group = byDir.get(dir)
    if (group === undefined) byDir.set(dir, [finding])
    else group.push(finding)
  }
  if (byDir.size === 0) return ''
  const lines = [...byDir].map(
    ([dir, findings]) => `${escapeLine(dir)}: ${verdict(findings, color)}\n`,
  )
  const others =
    byDir.size < result.partitions ? `${paint('green', 'Intact', color)}: all others\n` : ''
  return `${lines.join('')}${others}\n`
}

/** Matches the codes of findings whose `file` is the partition directory, whatever its name. */
const OF_PARTITION = /^P[2346]-/

/**
 * Returns the directory that a finding belongs to: its `file` if that is a partition directory, and
 * otherwise the parent of its `file`.
 */
function findingDirOf({ file: path, code }: Finding): string {
  const [, dir = '', name = ''] = /^(.*)[/\\]([^/\\]+)$/.exec(path) ?? []
  return dir === '' || OF_PARTITION.test(code) || /-(\d+|delete|stray|future)$/.test(name)
    ? path
    : dir
}

function fileText(
  file: string,
  findings: readonly FoldedFinding[],
  {
    color,
    width,
    most,
  }: { readonly color: boolean; readonly width: number; readonly most: number },
): string {
  let text = `${paint('bold', escapeLine(file), color)}\n`
  const hinted = new Set<string>()
  const printedCounts = new Map<string, number>()
  const more = new Map<string, number>()
  for (const finding of findings) {
    const { severity, code, position, offset, message, hint, foldedCount, repeated = 1 } = finding
    const kind = `${paint(STYLES[severity], severity, color)} ${code}`
    const count = printedCounts.get(kind) ?? 0
    if (count === most) {
      more.set(kind, (more.get(kind) ?? 0) + (foldedCount ?? repeated))
      continue
    }
    printedCounts.set(kind, count + 1)
    const place = [
      position === undefined ? undefined : `byte ${position}`,
      offset === undefined ? undefined : `offset ${offset}`,
    ].filter((part) => part !== undefined)
    const times = foldedCount === undefined ? '' : `, ${formatCount(foldedCount)} times`
    const at = place.length === 0 ? '' : `${times === '' ? '' : ', first'} at ${place.join(', ')}`
    text += `  ${kind}${times}${at}\n`
    for (const line of finding.lines ?? [message]) text += indent(wrap(line, width - 4))
    if (hint !== undefined && !hinted.has(hint)) text += indent(wrapHint(hint, width - 4))
    if (hint !== undefined) hinted.add(hint)
  }
  for (const [kind, count] of more) text += `  ${kind}, ${formatCount(count)} more in this file\n`
  return text
}

function indent(text: string): string {
  return text
    .split('\n')
    .map((line) => `    ${line}\n`)
    .join('')
}

function summaryLine(result: PrintedVerification, width: number): string {
  const { partitions, segments, batches, records, bytes } = result
  // Files that were named individually belong to no partition, and "0 segments" would suggest that
  // nothing was checked.
  const areFiles = partitions === 0 && bytes > 0
  const counted = (count: number, one: string, many?: string): string[] =>
    areFiles && count === 0 ? [] : [plural(count, one, many)]
  const parts = [
    ...counted(partitions, 'partition'),
    ...counted(segments, 'segment'),
    ...counted(batches, 'batch', 'batches'),
    ...counted(records, 'record'),
    `${formatBytes(bytes)}${areFiles ? ' checked' : ''}`,
  ]
  return wrap(`${parts.join(', ')} in ${formatDuration(result.seconds * 1000)}`, width)
}

/**
 * Returns the sentence that says whether a broker can start. It is empty if the verdict says so
 * already, if something could not be read, if a disk is full, or if the answer depends on the
 * node's role or release.
 */
function startVerdict(
  findings: readonly Finding[],
  { hasMetadata, nodeCount = 1, zooKeeper }: VerifiedLogDir,
): string {
  if (findings.some((each) => each.severity === 'fatal' || isUnchecked(each))) {
    return ''
  }
  const has = (...codes: Finding['code'][]): boolean =>
    findings.some(({ code }) => codes.includes(code))
  if (has('K31-metadata-history', 'K32-voters-behind'))
    return 'Do not start these nodes: their metadata logs disagree.'
  if (
    has(
      'K33-metadata-refused',
      'K35-config-too-old',
      'K37-no-broker-id',
      'K38-maybe-duplicate',
      'K42-newer-kafka',
      FULL_DISK,
    )
  )
    return ''
  const isLossy = findings.some(({ severity }) => severity === 'error')
  if (nodeCount > 1) {
    return `Each of these ${nodeCount} nodes can start on its own log directories${zooKeeper === undefined ? '' : ', the brokers of ZooKeeper only with ZooKeeper'}${isLossy ? ', but records may be lost' : ''}.`
  }
  const starts = `A broker ${zooKeeper === undefined ? '' : 'with ZooKeeper '}can start on this log directory`
  if (isLossy) return `${starts}, but it may lose records.`
  return hasMetadata || zooKeeper !== undefined
    ? `${starts}.`
    : `${starts} if its metadata log is in another one.`
}

/**
 * Returns the warning about a log directory that is, or may be, from a broker with ZooKeeper. It is
 * empty for a KRaft node.
 */
function kraftVerdict(logDir: VerifiedLogDir | undefined): string {
  if (logDir?.zooKeeper === undefined) return ''
  const { isCertain, warning } = logDir.zooKeeper
  return isCertain
    ? sentence(warning)
    : `No file tells whether the broker used ZooKeeper. If it did, then ${warning}. If it used KRaft, it does not start without its meta.properties: verify all its log directories together.`
}

/** Returns the sentence that names the lost partitions, or an empty string if there are none. */
function lostPartitions(findings: readonly Finding[]): string {
  const names = findings
    .filter(({ code }) => code === 'K26-partition-lost')
    .map(({ file }) => basename(file))
  return names.length === 0 ? '' : `All records of ${namesText(names)} are lost here.`
}

/** Returns the verdict for the given number of findings of each severity. */
export function verdictOf(counts: Readonly<Record<Severity, number>>): {
  readonly words: string
  readonly severity: Severity
  /**
   * The counts as text, such as `2 errors, 1 note`, or an empty string if there are no findings.
   */
  readonly counted: string
} {
  const { fatal, error, warning, info } = counts
  const counted = [
    fatal > 0 ? `${formatCount(fatal)} fatal` : undefined,
    error > 0 ? plural(error, 'error') : undefined,
    warning > 0 ? plural(warning, 'warning') : undefined,
    info > 0 ? plural(info, 'note') : undefined,
  ]
    .filter((part) => part !== undefined)
    .join(', ')
  if (fatal > 0)
    return { words: 'A broker cannot start on this log directory', severity: 'fatal', counted }
  if (error > 0) return { words: 'Damaged', severity: 'error', counted }
  if (warning > 0) return { words: 'Needs recovery', severity: 'warning', counted }
  return { words: 'Intact', severity: 'info', counted }
}

/** The verdict for an output that lists no notes, such as `Intact` or `Damaged (2 errors)`. */
export function shortVerdict(counts: Readonly<Record<Severity, number>>): string {
  const { words, counted } = verdictOf({ ...counts, info: 0 })
  return counted === '' ? words : `${words} (${counted})`
}

function verdict(findings: readonly Finding[], color: boolean): string {
  const countOf = (severity: Severity): number =>
    countFindings(findings.filter((finding) => finding.severity === severity))
  const { words, severity, counted } = verdictOf({
    fatal: countOf('fatal'),
    error: countOf('error'),
    warning: countOf('warning'),
    info: countOf('info'),
  })
  const style = severity === 'info' ? 'green' : STYLES[severity]
  // If all errors are about files that could not be read, no damage is known.
  const isUnread = severity === 'error' && !findings.some(isProvenError)
  return `${paint(style, isUnread ? 'Not fully checked' : words, color)}${counted === '' ? '' : ` (${counted})`}`
}
