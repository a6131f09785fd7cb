/**
 * Renders the result of a command that changes one partition, such as `recover`, `reindex` or
 * `truncate`. The same text serves for a dry run and for the plan before a confirmation. It says
 * first what happens to the records, and leaves the changed files and their sizes to `--verbose`.
 */
import { basename } from 'node:path'
import {
  type ChangedFile,
  hasWork,
  type RepairFinding,
  type RepairResult,
} from '../../operations/repair/result.ts'
import type { OffsetRange } from '../../operations/offset-range.ts'
import { DELETED_SUFFIX, LOG_SUFFIX, offsetOfFileName } from '../../storage/index.ts'
import {
  formatBytes,
  formatCount,
  formatLogOffsets,
  formatOffsets,
  plural,
  sentence,
} from '../format.ts'
import { wrap } from '../wrap.ts'
import { escapeLine } from '../../base/text/escape.ts'

const CHANGES: Readonly<Record<ChangedFile['change'], string>> = {
  created: 'new',
  removed: 'removed',
  cut: 'truncated',
  grown: 'grown',
  rewritten: 'rewritten',
}

/** Matches the start of the finding with which recovery reports that it has truncated a segment. */
const CUT = /^truncated at byte \d+: /

/** The options for the text of a repair. */
export interface RepairTextOptions {
  /** Whether all files and findings are listed. */
  readonly isVerbose?: boolean
  /**
   * Whether the text is a plan that precedes a request for confirmation. It then does not say that
   * nothing was touched.
   */
  readonly isQuestion?: boolean
  /** The width at which long lines are wrapped, 80 by default. */
  readonly width?: number
}

/**
 * Returns the whole text for a command on one partition.
 *
 * @param effects clauses on what the command does to the records, beyond what every
 * `RepairResult` tells
 */
export function repairText(
  result: RepairResult,
  options: RepairTextOptions = {},
  effects: readonly string[] = [],
): string {
  return `${partitionText(result, options, effects)}${closingText([result], options)}`
}

export function linesText(lines: readonly string[], { width = 80 }: RepairTextOptions): string {
  return lines.map((line) => `${wrap(line, width)}\n`).join('')
}

/**
 * Returns what happens to the records of a partition, the findings that explain it, and the path of
 * the backup. What holds for all partitions of a command is left to {@link closingText}.
 */
export function partitionText(
  result: RepairResult,
  { isVerbose = false, width = 80 }: RepairTextOptions,
  effects: readonly string[] = [],
): string {
  const { partition, backup, dryRun, lacking = [] } = result
  const [first, ...others] = effectsOf(result, effects)
  const head = first ?? `${noEffectText(result)}; ${offsetsText(result, false)}`
  const lines = [
    `${escapeLine(partition)}: ${wrap(`${head}.`, width)}`,
    ...others.map((each) => wrap(sentence(each), width)),
    ...(isVerbose ? detailLines(result, width) : shortFindings(result, width)),
  ]
  if (first !== undefined) lines.push(sentence(offsetsText(result)))
  if (lacking.length > 0 && dryRun === true && hasWork(result))
    lines.push('This repair needs --accept-loss.')
  if (backup !== null) lines.push(escapeLine(`A backup of what was removed is in ${backup}`))
  return `${lines.join('\n')}\n`
}

/** Returns `would be`, `was` or `were`, to follow a count of things that a repair changes. */
export function passiveVerb(
  count: number | bigint,
  { dryRun }: Pick<RepairResult, 'dryRun'>,
): string {
  return dryRun === true ? 'would be' : Number(count) === 1 ? 'was' : 'were'
}

/** Returns the clause on the size for `retain` and `compact`, which are run to free space. */
export function sizeEffects({ bytesRemoved, dryRun }: RepairResult): string[] {
  const verb = dryRun === true ? 'would shrink' : 'has shrunk'
  return bytesRemoved === 0 ? [] : [`the log ${verb} by ${formatBytes(bytesRemoved)}`]
}

function offsetCount(ranges: readonly OffsetRange[]): bigint {
  return ranges.reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1n, 0n)
}

/**
 * Returns a clause for each thing that happens to records. `lost` are the offsets that were lost
 * already, and whose loss the repair accepts. `lacking` are those that no source of
 * `recover --from` could supply.
 */
function effectsOf(result: RepairResult, own: readonly string[]): string[] {
  const { removed, recordsRemoved = 0, lost = [], refilled = [], lacking = [], dryRun } = result
  const { logStartOffset, logEndOffset, logEndOffsetBefore } = result
  const counted = (count: number | bigint, noun: string): string =>
    `${plural(count, noun)} ${passiveVerb(count, result)}`
  const effects: string[] = []
  if (removed !== undefined) {
    const { records, firstOffset, lastOffset } = removed
    const count = `${records === null ? 'up to ' : ''}${counted(records ?? offsetCount([removed]), 'record')}`
    effects.push(`${count} removed, at ${formatOffsets(firstOffset, lastOffset)}`)
  }
  effects.push(...own)
  if (recordsRemoved > 0) {
    const records = counted(recordsRemoved, 'valid record')
    // If the log used to end below its start offset, the records were removed for that reason, and
    // not because of damage.
    const isBelowStart = logEndOffsetBefore < logStartOffset
    const why = isBelowStart ? `the log begins at ${logStartOffset} now` : 'they followed damage'
    if (dryRun === true)
      effects.push(`${records} lost`, '--from REPLICA or --salvage DIR saves them')
    else effects.push(`${records} removed, because ${why}`)
  }
  if (lost.length > 0) effects.push(`${counted(offsetCount(lost), 'lost offset')} given up`)
  if (refilled.length > 0) effects.push(`${counted(offsetCount(refilled), 'offset')} copied back`)
  if (lacking.length > 0)
    effects.push(`${plural(offsetCount(lacking), 'offset')} cannot be repaired from these sources`)
  // Recovery cuts damaged batches whose records no checksum confirms, so nothing above counts them.
  if (effects.length === 0 && result.bytesRemoved > 0 && logEndOffset < logEndOffsetBefore)
    effects.push(`${counted(logEndOffsetBefore - logEndOffset, 'offset')} removed from the end`)
  return effects
}

function noEffectText({ filesChanged, bytesRemoved, dryRun }: RepairResult): string {
  if (bytesRemoved > 0) return `no valid record ${dryRun === true ? 'would be' : 'was'} lost`
  if (filesChanged.length === 0) return `nothing ${dryRun === true ? 'would' : 'had to'} change`
  const verb = dryRun === true ? 'would change' : 'changed'
  return `no record ${verb}, only ${plural(filesChanged.length, 'file')}`
}

function offsetsText(result: RepairResult, isPlan = result.dryRun === true): string {
  const { logStartOffset, logEndOffset, logEndOffsetBefore, recordsRemoved = 0 } = result
  const [is, has] = isPlan ? ['would be', 'would have'] : ['is', 'has']
  const range = formatLogOffsets(logStartOffset, logEndOffset)
  const last = logEndOffsetBefore - 1n
  const before = last < logStartOffset && recordsRemoved === 0 ? 'was empty' : `last was ${last}`
  const was = logEndOffset === logEndOffsetBefore ? '' : ` (${before})`
  return `the log ${logEndOffset > logStartOffset ? has : is} ${range}${was}`
}

/** Returns the lines of `--verbose`: all findings, and the changed files with their sizes. */
function detailLines(result: RepairResult, width: number): string[] {
  const { dryRun, bytesRemoved, segments } = result
  const lines = findingsOf(result).map(({ file, message, bytes = 0 }) =>
    indented(`${basename(file)}: ${message}${bytes === 0 ? '' : ` (${bytes} bytes)`}`, width),
  )
  const files = withDeletedTogether(result.filesChanged, (old) => ({
    sizeBefore: sumOf(old.map(({ sizeBefore }) => sizeBefore)),
    sizeAfter: sumOf(old.map(({ sizeAfter }) => sizeAfter)),
  }))
  if (files.length === 0) return lines
  const bytes = `${bytesRemoved} bytes of the log ${passiveVerb(bytesRemoved, result)} removed`
  return [
    ...lines,
    '',
    dryRun === true ? 'Files that would change:' : 'Files changed:',
    ...fileLines(files).map(escapeLine),
    '',
    ...(bytesRemoved > 0 ? [`${bytes}, which leaves ${plural(segments, 'segment')}.`] : []),
  ]
}

function findingsOf({ findings }: RepairResult): readonly RepairFinding[] {
  return withDeletedTogether(findings, (old) => ({
    bytes: sumOf(old.map(({ bytes = 0 }) => bytes)) ?? 0,
    message: 'they were already deleted from the log',
  }))
}

/**
 * Returns the findings in short. Files with the same finding are merged into one line. Of many
 * lines about whole segments only the first two and the last are shown, whereas all other findings
 * are.
 */
function shortFindings(result: RepairResult, width: number): string[] {
  const { partition, logEndOffset, findings } = result
  // The segments that a cut removes as a whole are left out, because their records are counted.
  const followsCut = ({ file, position, bytes }: RepairFinding): boolean =>
    position === undefined &&
    bytes !== undefined &&
    file.endsWith(LOG_SUFFIX) &&
    (offsetOfFileName(basename(file)) ?? -1n) >= logEndOffset
  const isCut = findings.some(({ message }) => CUT.test(message))
  const listed = findingsOf(result).filter((each) => !(isCut && followsCut(each)))
  const merged = [...Map.groupBy(listed, ({ message }) => message).values()].flatMap(
    ([first, ...others]) => {
      if (first === undefined) return []
      const { file, message, position } = first
      const name = basename(file)
      let text = file === partition ? message : `${name}: ${message}`
      if (others.length > 0)
        text = `${plural(others.length + 1, 'file')}, the first being ${name}: ${message.replace(/^it /, 'each ')}`
      else if (CUT.test(message))
        text = message.replace(CUT, `the log ${passiveVerb(1, result)} cut: `)
      return { text, isElidable: offsetOfFileName(name) !== undefined && position === undefined }
    },
  )
  // A single line is not left out, because "and 1 more" would take as much room.
  const hidden = new Set(merged.filter(({ isElidable }) => isElidable).slice(2, -1))
  const [firstHidden] = hidden
  return merged.flatMap((finding) => {
    if (hidden.size < 2 || !hidden.has(finding)) return indented(finding.text, width)
    return finding === firstHidden ? `  and ${formatCount(hidden.size)} more` : []
  })
}

/**
 * Merges the entries about `.deleted` files into one. Compaction can leave hundreds of such files,
 * and a repair treats them all alike.
 *
 * @param totals returns the fields in which the merged entry differs from the first of those files
 */
function withDeletedTogether<T extends { readonly file: string }>(
  all: readonly T[],
  totals: (old: readonly T[]) => Partial<T>,
): readonly T[] {
  const old = all.filter(({ file }) => file.endsWith(DELETED_SUFFIX))
  const [first] = old
  if (first === undefined || old.length === 1) return all
  const others = all.filter(({ file }) => !file.endsWith(DELETED_SUFFIX))
  return [...others, { ...first, ...totals(old), file: `${old.length} files *${DELETED_SUFFIX}` }]
}

/** Returns the sum of the sizes, or null if all of them are null. */
function sumOf(sizes: readonly (number | null)[]): number | null {
  return sizes.reduce((sum, size) => (size === null ? sum : (sum ?? 0) + size), null)
}

function indented(text: string, width: number): string {
  const line = escapeLine(`  ${text}`)
  return line.length <= width ? line : wrap(line, width - 4).replaceAll('\n', '\n    ')
}

function fileLines(files: readonly ChangedFile[]): string[] {
  const names = files.map(({ file }) => basename(file))
  const width = Math.max(...names.map((name) => name.length))
  return files.map(({ change, sizeBefore, sizeAfter }, i) => {
    const name = (names[i] ?? '').padEnd(width)
    const sizes = [sizeBefore, sizeAfter].filter((size) => size !== null)
    const same = sizes.length === 2 && sizes[0] === sizes[1]
    return `  ${name}  ${CHANGES[change].padEnd(9)}  ${(same ? sizes.slice(1) : sizes).join(' -> ')} bytes`
  })
}

/** Returns what is said once for all partitions of a command, after their own texts. */
export function closingText(results: readonly RepairResult[], options: RepairTextOptions): string {
  const { isQuestion = false, isVerbose = false } = options
  const backups = results.filter(({ backup }) => backup !== null).length
  const isPlan = results.some((it) => it.dryRun && (it.filesChanged.length > 0 || hasWork(it)))
  const unchecked = results.flatMap(({ uncheckedBelow }) => uncheckedBelow ?? [])
  const checked =
    results.length === 1
      ? `Offsets below ${unchecked.join()} were not checked`
      : `Only the end was checked in ${plural(unchecked.length, 'log')}`
  const isRoutine =
    (isVerbose || results.length === 1) &&
    results.some(({ filesChanged }) => filesChanged.length > 0) &&
    results.every((it) => !hasWork(it) && !it.isStillDamaged && (it.lacking ?? []).length === 0)
  const lines = [
    // A log is called healthy only if all its batches were checked.
    isRoutine &&
      `${unchecked.length === 0 ? 'This is not damage. ' : ''}A broker changes the same files when it recovers a log.`,
    backups > 0 &&
      `To undo this, run "kafkats restore" with ${backups === 1 ? 'that' : 'each'} directory.`,
    unchecked.length > 0 && `${checked}; "kafkats verify" checks all.`,
    isPlan &&
      !isQuestion &&
      `Nothing was touched.${isVerbose ? '' : ' --verbose lists the files that would change.'}`,
  ].filter((line) => line !== false)
  return linesText(lines, options)
}
