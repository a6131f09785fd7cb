import { formatBytes, formatCount, formatDuration, plural, sentence } from './format.ts'
import { paint, type Style } from './color.ts'
import { isAtLeast } from '../operations/finding.ts'
import { wrap, wrapHint } from './wrap.ts'
import { basename } from 'node:path'
import { namesText } from '../internal-topics/placement/notes.ts'
import { escapeLine } from '../text/escape.ts'

/** A finding as far as it is printed. */
export interface PrintedFinding {
  readonly code: string
  readonly severity: 'fatal' | 'error' | 'warning' | 'info'
  readonly file: string
  readonly position?: number
  readonly offset?: bigint
  readonly message: string
  readonly hint?: string
  /** It stands for so many others. */
  readonly repeated?: number
}

export interface PrintedVerification {
  readonly partitions: number
  readonly segments: number
  readonly bytes: number
  readonly batches: number
  readonly records: number
  readonly seconds: number
  readonly findings: readonly PrintedFinding[]
}

/** From the worst. */
const STYLES: Readonly<Record<PrintedFinding['severity'], Style>> = {
  fatal: 'red',
  error: 'red',
  warning: 'yellow',
  info: 'cyan',
}

/** So many findings of one kind are shown of a file; the others are counted. */
const MAX_OF_KIND = 5

/**
 * Findings grouped by file, those with the worst first; notes of one kind folded into one; the verdict of each partition, if there
 * are several; what was checked, and the verdict over all.
 */
export function findingsText(
  result: PrintedVerification,
  options: {
    readonly color?: boolean
    readonly width?: number
    /** The lowest severity to list; verdicts are about all. */
    readonly least?: PrintedFinding['severity']
    /** A whole log directory was checked: say whether a broker starts on it, which needs the metadata log too. */
    readonly root?: { readonly hasMetadata: boolean } | undefined
  } = {},
): string {
  const { color = false, width = 80, least = 'info' } = options
  const listed = result.findings.filter(({ severity }) => isAtLeast(severity, least))
  const repeated = repeatedNotes(listed)
  const byFile = new Map<string, PrintedFinding[]>()
  for (const finding of listed) {
    if (finding.severity === 'info' && repeated.has(finding.code)) continue
    const group = byFile.get(finding.file)
    if (group === undefined) byFile.set(finding.file, [finding])
    else group.push(finding)
  }
  let text = ''
  for (const [file, findings] of worstFirst(byFile))
    text += `${fileText(file, findings, color, width)}\n`
  for (const [code, notes] of repeated) text += noteText(code, notes, color, width)
  if (repeated.size > 0) text += '\n'
  const partitions = result.partitions > 1 ? partitionVerdicts(result, color) : ''
  const start = options.root === undefined ? '' : startVerdict(result.findings, options.root)
  const after = [start, ...caveats(result.findings)].filter((each) => each !== '')
  return `${text}${partitions}${summaryLine(result, width)}\n${verdict(result.findings, color)}\n${after.map((each) => `${wrap(each, width)}\n`).join('')}`
}

/** Otherwise in the order they came. */
function worstFirst(
  byFile: ReadonlyMap<string, readonly PrintedFinding[]>,
): readonly (readonly [string, readonly PrintedFinding[]])[] {
  const severities = Object.keys(STYLES)
  const rank = (findings: readonly PrintedFinding[]): number =>
    severities.findIndex((each) => findings.some(({ severity }) => severity === each))
  return [...byFile]
    .map((entry) => ({ entry, rank: rank(entry[1]) }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ entry }) => entry)
}

/** Notes of a kind that there are several of, by code. */
function repeatedNotes(
  findings: readonly PrintedFinding[],
): ReadonlyMap<string, readonly PrintedFinding[]> {
  const byCode = new Map<string, PrintedFinding[]>()
  for (const finding of findings) {
    if (finding.severity !== 'info') continue
    const group = byCode.get(finding.code)
    if (group === undefined) byCode.set(finding.code, [finding])
    else group.push(finding)
  }
  return new Map([...byCode].filter(([, notes]) => notes.length > 1))
}

function noteText(
  code: string,
  notes: readonly PrintedFinding[],
  color: boolean,
  width: number,
): string {
  const [first] = notes
  if (first === undefined) return ''
  const head = `${paint(STYLES.info, 'info', color)} ${code}, ${formatCount(notes.length)} times\n`
  return head + indent(wrap(`${first.message}, first in ${first.file}`, width - 4))
}

/** A line for each partition with errors or warnings, and one for the others. */
function partitionVerdicts(result: PrintedVerification, color: boolean): string {
  const byFolder = new Map<string, PrintedFinding[]>()
  for (const finding of result.findings) {
    if (finding.severity === 'info') continue
    const folder = folderOf(finding)
    const group = byFolder.get(folder)
    if (group === undefined) byFolder.set(folder, [finding])
    else group.push(finding)
  }
  if (byFolder.size === 0) return ''
  const lines = [...byFolder].map(
    ([folder, findings]) => `${escapeLine(folder)}: ${verdict(findings, color)}\n`,
  )
  const others =
    byFolder.size < result.partitions ? `${paint('green', 'Intact', color)}: all others\n` : ''
  return `${lines.join('')}${others}\n`
}

/** Findings whose file is the partition directory, whatever its name. */
const OF_PARTITION = /^P[2346]-/

/** The directory of a file; findings about a partition directory name it themselves. */
function folderOf({ file: path, code }: PrintedFinding): string {
  const [, folder = '', name = ''] = /^(.*)[/\\]([^/\\]+)$/.exec(path) ?? []
  return folder === '' || OF_PARTITION.test(code) || /-(\d+|delete|stray|future)$/.test(name)
    ? path
    : folder
}

function fileText(
  file: string,
  findings: readonly PrintedFinding[],
  color: boolean,
  width: number,
): string {
  let text = `${paint('bold', escapeLine(file), color)}\n`
  const hinted = new Set<string>()
  const shown = new Map<string, number>()
  const more = new Map<string, number>()
  for (const { severity, code, position, offset, message, hint, repeated = 1 } of findings) {
    const kind = `${paint(STYLES[severity], severity, color)} ${code}`
    const count = shown.get(kind) ?? 0
    if (count === MAX_OF_KIND) {
      more.set(kind, (more.get(kind) ?? 0) + repeated)
      continue
    }
    shown.set(kind, count + 1)
    const place = [
      position === undefined ? undefined : `byte ${position}`,
      offset === undefined ? undefined : `offset ${offset}`,
    ].filter((part) => part !== undefined)
    text += place.length === 0 ? `  ${kind}\n` : `  ${kind} at ${place.join(', ')}\n`
    text += indent(wrap(message, width - 4))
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
  const parts = [
    plural(result.partitions, 'partition'),
    plural(result.segments, 'segment'),
    plural(result.batches, 'batch', 'batches'),
    plural(result.records, 'record'),
    formatBytes(result.bytes),
  ]
  return wrap(`${parts.join(', ')} in ${formatDuration(result.seconds * 1000)}`, width)
}

/** Empty if the verdict says it already, or if something could not be read. */
function startVerdict(
  findings: readonly PrintedFinding[],
  { hasMetadata }: { readonly hasMetadata: boolean },
): string {
  if (findings.some(({ severity, code }) => severity === 'fatal' || code === UNREADABLE)) {
    return ''
  }
  const isLossy = findings.some(({ severity }) => severity === 'error')
  if (isLossy) return 'A broker can start on this log directory, but it may lose records.'
  return hasMetadata
    ? 'A broker can start on this log directory.'
    : 'A broker can start on this log directory if its metadata log is in another one.'
}

/** What the verdict does not cover, and what a broker does that is no matter of damage, one sentence each. */
function caveats(findings: readonly PrintedFinding[]): readonly string[] {
  const withCode = (code: string): readonly PrintedFinding[] =>
    findings.filter((finding) => finding.code === code)
  const named = (code: string, text: (names: string) => string): string => {
    const names = withCode(code).map(({ file }) => basename(file))
    return names.length === 0 ? '' : text(namesText(names))
  }
  return [
    named('K26-partition-lost', (names) => `All records of ${names} are lost here.`),
    named(
      'K25-partition-not-there',
      (names) => `There is no directory for ${names}; a broker creates what is missing.`,
    ),
    named(
      'K29-remote-not-checked',
      (names) => `The offsets of ${names} that are only in remote storage were not checked.`,
    ),
    withCode('K30-other-directory').length === 0
      ? ''
      : 'The node has partitions in other log directories, which were not checked.',
    ...withCode('K28-expired').map(({ message }) => sentence(message)),
  ]
}

/** What findings amount to, by how many there are of each severity. */
export function verdictOf(counts: Readonly<Record<PrintedFinding['severity'], number>>): {
  readonly words: string
  readonly severity: PrintedFinding['severity']
  /** Such as `2 errors, 1 note`; empty without a finding. */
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

/** What cannot be read is not known to be damaged. */
const UNREADABLE = 'N5-unreadable'

function verdict(findings: readonly PrintedFinding[], color: boolean): string {
  const of = (severity: PrintedFinding['severity']): number =>
    findings
      .filter((finding) => finding.severity === severity)
      .reduce((sum, { repeated = 1 }) => sum + repeated, 0)
  const { words, severity, counted } = verdictOf({
    fatal: of('fatal'),
    error: of('error'),
    warning: of('warning'),
    info: of('info'),
  })
  const style = severity === 'info' ? 'green' : STYLES[severity]
  const isUnread =
    severity === 'error' &&
    findings.every((each) => each.severity !== severity || each.code === UNREADABLE)
  return `${paint(style, isUnread ? 'Not fully checked' : words, color)}${counted === '' ? '' : ` (${counted})`}`
}
