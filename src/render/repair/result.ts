/**
 * Renders the result of a command that changes one partition, such as `recover`, `reindex` or
 * `truncate`. The same text serves for a dry run and for the plan before a confirmation.
 */
import { basename } from 'node:path'
import {
  type ChangedFile,
  hasWork,
  type RemovedRecords,
  type RepairFinding,
  type RepairResult,
} from '../../operations/repair/result.ts'
import { DELETED_SUFFIX, parseFileName } from '../../storage/index.ts'
import { formatCount, formatLogOffsets, formatOffsets, plural } from '../format.ts'
import { wrap } from '../wrap.ts'
import { escapeLine } from '../../base/text/escape.ts'

const CHANGES: Readonly<Record<ChangedFile['change'], string>> = {
  created: 'new',
  removed: 'removed',
  cut: 'truncated',
  grown: 'grown',
  rewritten: 'rewritten',
}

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
  /**
   * Returns whether a piece of advice has not been printed yet, so that the results of several
   * partitions give it only once.
   */
  readonly isNew?: (advice: string) => boolean
}

/**
 * Returns the text for one partition: its offsets, the findings, the changed files, and what was or
 * would be lost.
 */
export function repairText(
  result: RepairResult,
  { isVerbose = false, isQuestion = false, width = 80, isNew = () => true }: RepairTextOptions = {},
): string {
  const { dryRun } = result
  const once = (advice: string): string[] => (isNew(advice) ? [advice] : [])
  const findings = withDeletedTogether(result.findings, (old) => ({
    bytes: sumOf(old.map(({ bytes = 0 }) => bytes)) ?? 0,
    message: 'they were already deleted from the log',
  }))
  const filesChanged = withDeletedTogether(result.filesChanged, (old) => ({
    sizeBefore: sumOf(old.map(({ sizeBefore }) => sizeBefore)),
    sizeAfter: sumOf(old.map(({ sizeAfter }) => sizeAfter)),
  }))
  const lines = [escapeLine(headLine(result))]
  if (result.removed !== undefined) lines.push(wrap(removedText(result.removed, dryRun), width))
  lines.push(
    ...(isVerbose
      ? findings.map((each) => findingText(each, width))
      : shortFindings(findings, width)),
  )
  if (isVerbose && filesChanged.length > 0) {
    lines.push('', dryRun === true ? 'Files that would change:' : 'Files changed:')
    lines.push(...fileLines(filesChanged).map(escapeLine), '')
  } else if (filesChanged.length > 0) {
    const files = plural(result.filesChanged.length, 'file')
    const count = `${files} ${dryRun === true ? 'would change' : 'changed'}`
    lines.push(`${[count, ...once('--verbose lists the files')].join('; ')}.`)
  }
  const closing = [...closingLines(result, isQuestion, once), ...uncheckedLines(result)]
  return `${[...lines, ...closing.map(escapeLine)].join('\n').trimEnd()}\n`
}

function removedText({ firstOffset, lastOffset, records }: RemovedRecords, dryRun = false): string {
  const count =
    records === null
      ? `Up to ${plural(lastOffset - firstOffset + 1n, 'record')}`
      : plural(records, 'record')
  const verb = dryRun
    ? 'would be'
    : Number(records ?? lastOffset - firstOffset + 1n) === 1
      ? 'was'
      : 'were'
  return `${count} ${verb} removed, at ${formatOffsets(firstOffset, lastOffset)}.`
}

/**
 * Returns the findings in short. Files with the same finding are merged into one line. Of many
 * lines about whole segments only the first two and the last are shown, whereas all other findings
 * are.
 */
function shortFindings(findings: readonly RepairFinding[], width: number): string[] {
  const merged = [...Map.groupBy(findings, ({ message }) => message).values()].flatMap(
    ([first, ...others]) => {
      if (first === undefined) return []
      const isOne = others.length === 0
      const file = isOne
        ? first.file
        : `${plural(others.length + 1, 'file')}, the first being ${basename(first.file)}`
      const message = isOne ? first.message : first.message.replace(/^it /, 'each ')
      const bytes = sumOf([first, ...others].map((each) => each.bytes ?? 0)) ?? 0
      const isOfSegment = parseFileName(basename(first.file))?.baseOffset !== undefined
      return {
        ...first,
        file,
        message,
        bytes,
        isElidable: isOfSegment && first.position === undefined,
      }
    },
  )
  // A single line is not left out, because "and 1 more" would take as much room.
  const hidden = new Set(merged.filter(({ isElidable }) => isElidable).slice(2, -1))
  const [firstHidden] = hidden
  return merged.flatMap((finding) => {
    if (hidden.size < 2 || !hidden.has(finding)) return findingText(finding, width)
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

function headLine(result: RepairResult): string {
  const { partition, logStartOffset, logEndOffset, logEndOffsetBefore, segments } = result
  const { recordsRemoved = 0 } = result
  const range = formatLogOffsets(logStartOffset, logEndOffset)
  const last = logEndOffsetBefore - 1n
  const before = last < logStartOffset && recordsRemoved === 0 ? 'was empty' : `last was ${last}`
  const was = logEndOffset === logEndOffsetBefore ? '' : ` (${before})`
  return `${partition}: ${range}${was}, ${plural(segments, 'segment')}`
}

function findingText({ file, bytes, message }: RepairFinding, width: number): string {
  const size = bytes === undefined || bytes === 0 ? '' : ` (${bytes} bytes)`
  const line = escapeLine(`  ${basename(file)}: ${message}${size}`)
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

function uncheckedLines({ uncheckedBelow }: RepairResult): string[] {
  if (uncheckedBelow === undefined) return []
  return [
    `Offsets below ${uncheckedBelow} were not checked, as a broker trusts what is below the`,
    'recovery point. "--recovery-point 0" checks them, too.',
  ]
}

/**
 * Returns the conclusion of a repair's text. `lost` are the offsets that were lost already, and
 * whose loss the repair accepts. `lacking` are the lost offsets that no source of `recover --from`
 * could supply.
 *
 * @param once returns a piece of advice in a list, which is empty if that advice was printed before
 */
function closingLines(
  {
    filesChanged,
    backup,
    dryRun,
    bytesRemoved,
    recordsRemoved = 0,
    logStartOffset,
    logEndOffsetBefore,
    lacking = [],
    lost = [],
    isStillDamaged,
    uncheckedBelow,
  }: RepairResult,
  isQuestion: boolean,
  once: (advice: string) => string[],
): string[] {
  const records = plural(recordsRemoved, 'valid record')
  if (filesChanged.length === 0 && lost.length === 0) {
    if (lacking.length > 0) return ['Nothing can be repaired from these sources.']
    return [dryRun === true ? 'Nothing would change.' : 'Nothing had to change.']
  }
  const lines: string[] = []
  if (lacking.length > 0 && dryRun === true) lines.push('This repair needs --accept-loss.')
  if (lost.length > 0) {
    const count = lost.reduce((sum, each) => sum + each.lastOffset - each.firstOffset + 1n, 0n)
    const verb = dryRun === true ? 'would be' : count === 1n ? 'was' : 'were'
    lines.push(`${plural(count, 'lost offset')} ${verb} given up.`)
  }
  // The repair makes only the routine changes of a broker's start. The log is called healthy only
  // if all its batches were checked.
  if (lacking.length + lost.length === 0 && isStillDamaged !== true && !hasWork({ filesChanged }))
    lines.push(
      ...(uncheckedBelow === undefined
        ? [
            [
              'This is not damage.',
              ...once('A broker does the same when it recovers a healthy log.'),
            ].join(' '),
          ]
        : once('A broker makes the same changes whenever it recovers a log.')),
    )
  if (dryRun === true) {
    const sentences = isQuestion ? [] : once('Nothing was touched.')
    if (bytesRemoved > 0) sentences.push(`${bytesRemoved} bytes of the log would be removed.`)
    if (sentences.length > 0) lines.push(sentences.join(' '))
    if (recordsRemoved > 0) {
      lines.push(`${records} would be lost; --from REPLICA or --salvage DIR saves them.`)
    }
  } else {
    // If the log used to end below its start offset, the records were removed for that reason, and
    // not because of damage.
    const isBelowStart = logEndOffsetBefore < logStartOffset
    const why = isBelowStart ? `the log begins at ${logStartOffset} now` : 'they followed damage'
    if (recordsRemoved > 0)
      lines.push(`${records} ${recordsRemoved === 1 ? 'was' : 'were'} removed, because ${why}.`)
    if (backup !== null) {
      lines.push(`A backup of what was removed is in ${backup}`)
      lines.push(...once('To undo this, run "kafkats restore" with that directory.'))
    }
  }
  return lines
}
